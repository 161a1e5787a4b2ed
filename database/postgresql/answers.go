package postgresql

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/problem"
)

// answers sort the writer's connections that have a partner's name.
type answers struct {
	awaited   []string
	members   []answer // those of the partner, or of the members that could become it
	impostors []sender // strangers for which commits wait
	undecided []sender // commits wait for them, and the census is still under way
	strangers []sender // commits don't wait for them
}

type answer struct {
	sender
	origin
}

// whoAnswers sorts the connections, after a new census where one is due.
func (s *Server) whoAnswers(ctx context.Context, f facts) answers {
	e, all, c := s.expected(), f.senders(), s.census.last()
	if e.Partner.Address.IsValid() && !slices.Contains(e.Members, e.Partner) {
		e.Members = append(slices.Clone(e.Members), e.Partner)
	}
	if last := c; len(e.Members) > 0 && !c.covers(all) {
		c = s.census.ask(ctx, s, func(ctx context.Context) census { return s.takeCensus(ctx, last, all, e.Members) })
	}
	return c.sort(all, f.awaited(), e)
}

func (c census) sort(all []sender, awaited []string, e database.Expected) answers {
	out := answers{awaited: awaited}
	partner := e.Partner.Address.Addr().Unmap()
	for _, one := range all {
		o, decided := c.origins[one.id]
		switch {
		case len(e.Members) == 0: // there is nobody to ask
			o.member = one.from
		case !decided:
			o.member = c.memberAt(one.from, e.Members)
		}
		switch counts := out.awaits(one.name); {
		case o.member.IsValid() && (counts || !partner.IsValid() || o.member == partner):
			out.members = append(out.members, answer{one, o})
		case o.member.IsValid(): // it was the partner, and is about to change its name
		case counts && (decided || c.routes[partner].IsValid()):
			out.impostors = append(out.impostors, one)
		case counts:
			out.undecided = append(out.undecided, one)
		case decided:
			out.strangers = append(out.strangers, one)
		}
	}
	return out
}

func (a answers) awaits(who string) bool {
	return slices.ContainsFunc(a.awaited, func(one string) bool { return strings.EqualFold(one, who) })
}

// addresses are those of the members that have caught up.
func (a answers) addresses() (out []netip.Addr) {
	for _, m := range a.members {
		if m.streaming && !slices.Contains(out, m.member) {
			out = append(out, m.member)
		}
	}
	return out
}

// under is the member's connection that streams under a name.
func (a answers) under(who string) (answer, bool) {
	i := slices.IndexFunc(a.members, func(m answer) bool { return m.streaming && m.name == who })
	if i < 0 {
		return answer{}, false
	}
	return a.members[i], true
}

// shouldAwait are the names for which commits should wait. The first case is the most urgent.
func (a answers) shouldAwait() []string {
	if len(a.awaited) == 0 {
		return nil
	}
	first := a.awaited[0]
	partner, arrived := a.under(first)
	switch {
	case slices.ContainsFunc(a.impostors, func(one sender) bool { return strings.EqualFold(one.name, first) }):
		return []string{renamed(first)}
	case len(a.impostors) > 0:
		return []string{first}
	case arrived && partner.exposed: // the old name counts until its daemon has moved it, so no commit waits for that
		return []string{renamed(first), first}
	case arrived:
		return []string{first}
	}
	return a.awaited
}

func (one sender) String() string {
	if !one.from.IsValid() {
		return "a standby on this machine"
	}
	return "a standby at " + one.from.String()
}

const strangerRemedy = "stop it, or take application_name out of its primary_conninfo and reset its primary_slot_name"

func (a answers) problems() (out []database.Problem) {
	for _, one := range a.impostors {
		out = append(out, database.Problem{
			Code: problem.Stranger,
			Text: fmt.Sprintf("%v acknowledges commits under the partner's name, and is no member", one), Remedy: strangerRemedy,
			// A partner that streams gets those commits a moment later.
			Breaks: one.streaming && len(a.addresses()) == 0, Warns: true, Mendable: true,
		})
	}
	for _, one := range a.strangers {
		out = append(out, database.Problem{Code: problem.Stranger, Text: fmt.Sprintf("%v has a partner's name, and is no member; commits don't wait for it", one), Remedy: strangerRemedy})
	}
	if len(a.impostors) == 0 && !slices.Equal(a.shouldAwait(), a.awaited) {
		out = append(out, database.Problem{Code: problem.BeingMended, Text: "the partner is getting a name that its older backups don't have", Mendable: true})
	}
	return out
}

// unsure says why a commit may have ended that the partner lacks, or "".
func (s *Server) unsure(a answers, doubt wal.LSN) string {
	if slices.ContainsFunc(a.members, func(m answer) bool { return m.has >= doubt }) {
		s.dispelled.Store(uint64(doubt))
	}
	switch {
	case len(a.impostors) > 0:
		return fmt.Sprintf("%v acknowledges commits under the partner's name", a.impostors[0])
	case len(a.undecided) > 0:
		return fmt.Sprintf("%v acknowledges commits, and isn't known to be the partner yet", a.undecided[0])
	case doubt != 0 && s.dispelled.Load() != uint64(doubt):
		return "another standby may have acknowledged commits that the partner hasn't confirmed yet"
	}
	return ""
}

// rename has commits wait for the names that they should. No wait ends by that.
func (s *Server) rename(ctx context.Context, c *session, a answers) error {
	names := a.shouldAwait()
	if slices.Equal(names, a.awaited) {
		return nil
	}
	for _, one := range a.impostors {
		s.o.Log.Warn("a standby that is no member has the partner's name; the partner gets a new one", "address", one.from, "name", one.name)
	}
	if err := c.await(ctx, names...); err != nil || len(a.impostors) == 0 {
		return err
	}
	// Each connection reads the setting for itself, and its answers count until it has.
	var r pgsql.Row
	err := poll.Until(ctx, func() (done bool, err error) {
		r, err = c.Row(ctx, `SELECT pg_current_wal_flush_lsn() AS at WHERE NOT EXISTS (SELECT FROM pg_stat_replication
			WHERE sync_priority > 0 AND application_name <> `+pgsql.Quote(names[0])+")")
		return err != nil || r != nil, err
	})
	if err != nil {
		return err
	}
	n := s.data().Note()
	if n.Doubt, err = wal.ParseLSN(r["at"]); err != nil {
		return err
	}
	n.Since = max(n.Since, n.Doubt)
	return s.data().WriteNote(n)
}

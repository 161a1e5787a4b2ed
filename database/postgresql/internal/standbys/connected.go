package standbys

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/problem"
)

// Connected are the primary's connections with a partner's name, as [Census.Classify] sorts them.
type Connected struct {
	awaited   []string
	members   []memberSender // those of the partner, or of the members that could become it
	Impostors []Sender       // they are no members, and commits wait for them
	undecided []Sender       // commits wait for them, and the census is still under way
	outsiders []Sender       // they are no members, and commits don't wait for them
}

type memberSender struct {
	Sender
	origin
}

func (a Connected) awaits(who string) bool {
	return slices.ContainsFunc(a.awaited, func(one string) bool { return strings.EqualFold(one, who) })
}

// Addresses returns the addresses of the members that have caught up.
func (a Connected) Addresses() (out []netip.Addr) {
	for _, m := range a.members {
		if m.streaming && !slices.Contains(out, m.member) {
			out = append(out, m.member)
		}
	}
	return out
}

// under returns the member's connection that streams under a name.
func (a Connected) under(who string) (memberSender, bool) {
	i := slices.IndexFunc(a.members, func(m memberSender) bool { return m.streaming && m.Name == who })
	if i < 0 {
		return memberSender{}, false
	}
	return a.members[i], true
}

// Awaited returns the names for which commits wait now.
func (a Connected) Awaited() []string { return a.awaited }

// Streams reports whether a member streams under a name.
func (a Connected) Streams(who string) bool {
	_, streams := a.under(who)
	return streams
}

// ShouldAwait returns the names for which commits should wait. The most urgent case comes first.
func (a Connected) ShouldAwait() []string {
	if len(a.awaited) == 0 {
		return nil
	}
	first := a.awaited[0]
	partner, arrived := a.under(first)
	switch {
	case slices.ContainsFunc(a.Impostors, func(one Sender) bool { return strings.EqualFold(one.Name, first) }):
		return []string{renamed(first)}
	case len(a.Impostors) > 0:
		return []string{first}
	case arrived && partner.exposed:
		// The old name stays valid until the partner's daemon has changed it, so no commit stalls.
		return []string{renamed(first), first}
	case arrived:
		return []string{first}
	}
	return a.awaited
}

const outsiderRemedy = "stop that standby, or take application_name out of its primary_conninfo and reset its primary_slot_name"

// Problems reports standbys that are no members, and a partner that needs a new name.
func (a Connected) Problems() (out []database.Problem) {
	for _, one := range a.Impostors {
		out = append(out, database.Problem{
			Code: problem.Stranger,
			Text: fmt.Sprintf("%v acknowledges commits under the synchronous standby's name, but is not a member", one), Remedy: outsiderRemedy,
			// A partner that streams gets those commits a moment later.
			Breaks: one.streaming && len(a.Addresses()) == 0, Warns: true, Mendable: true,
		})
	}
	for _, one := range a.outsiders {
		out = append(out, database.Problem{Code: problem.Stranger, Text: fmt.Sprintf("%v uses a synchronous standby's application_name, but is not a member; commits don't wait for it", one), Remedy: outsiderRemedy})
	}
	if len(a.Impostors) == 0 && !slices.Equal(a.ShouldAwait(), a.awaited) {
		out = append(out, database.Problem{Code: problem.BeingMended, Text: "changing the synchronous standby's application_name, so that a server restored from its backup can't acknowledge commits", Mendable: true})
	}
	return out
}

// Doubt remembers whether a member has confirmed the WAL that an impostor may have acknowledged.
// The zero value is ready.
type Doubt struct{ dispelled atomic.Uint64 }

// Reason says why a commit may have ended that the partner lacks, or returns "". An impostor may
// have acknowledged commits up to the position doubt.
func (d *Doubt) Reason(a Connected, doubt wal.LSN) string {
	if slices.ContainsFunc(a.members, func(m memberSender) bool { return m.flushed >= doubt }) {
		d.dispelled.Store(uint64(doubt))
	}
	switch {
	case len(a.Impostors) > 0:
		return fmt.Sprintf("%v acknowledges commits under the synchronous standby's name", a.Impostors[0])
	case len(a.undecided) > 0:
		return fmt.Sprintf("%v acknowledges commits, and isn't known to be the synchronous standby yet", a.undecided[0])
	case doubt != 0 && d.dispelled.Load() != uint64(doubt):
		return "another standby may have acknowledged commits that the synchronous standby hasn't confirmed yet"
	}
	return ""
}

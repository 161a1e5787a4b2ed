package standbys

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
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

// withdrawn reports whether a name is a former one of the synchronous standby, as an evicted copy has.
func (a Connected) withdrawn(who string) bool {
	return len(a.awaited) > 0 && !a.awaits(who) && IncarnationOf(who) == IncarnationOf(a.awaited[0])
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
	standby, arrived := a.under(first)
	switch {
	case slices.ContainsFunc(a.Impostors, func(one Sender) bool { return strings.EqualFold(one.Name, first) }):
		return []string{renamed(first)}
	case len(a.Impostors) > 0:
		return []string{first}
	case arrived && standby.exposed:
		// The old name stays valid until the partner's daemon has changed it, so no commit stalls.
		return []string{renamed(first), first}
	case arrived:
		return []string{first}
	}
	return a.awaited
}

const outsiderRemedy = "stop that standby, or take application_name out of its primary_conninfo and reset its primary_slot_name"

// Problems reports standbys that are no members, and a partner that needs a new name.
func (a Connected) Problems() (out []dbstate.Problem) {
	for _, one := range a.Impostors {
		out = append(out, dbstate.Problem{
			Code: problem.ForeignReplica,
			Text: fmt.Sprintf("%v acknowledges commits under the synchronous standby's name, but is not a member", one), Remedy: outsiderRemedy, Warns: true,
		})
	}
	for _, one := range a.outsiders {
		out = append(out, dbstate.Problem{Code: problem.ForeignReplica, Text: fmt.Sprintf("%v uses a synchronous standby's application_name, but is not a member; commits don't wait for it", one), Remedy: outsiderRemedy})
	}
	if len(a.Impostors) == 0 && !slices.Equal(a.ShouldAwait(), a.awaited) {
		out = append(out, dbstate.Problem{Code: problem.BeingFixed, Text: "changing the synchronous standby's application_name, so that a server restored from its backup can't acknowledge commits", Fixable: true})
	}
	return out
}

// Acks reports who acknowledges commits besides the members.
func (a Connected) Acks() dbstate.Acks {
	acks := dbstate.Acks{Unidentified: len(a.undecided) > 0}
	if len(a.Impostors) > 0 {
		acks.Foreign = a.Impostors[0].String()
		// A member that streams receives those commits a moment later.
		acks.Impersonates = len(a.Addresses()) == 0 && slices.ContainsFunc(a.Impostors, func(one Sender) bool { return one.streaming })
	}
	return acks
}

// MemberHasFlushed reports whether a member has flushed the WAL up to a position.
func (a Connected) MemberHasFlushed(at wal.LSN) bool {
	return slices.ContainsFunc(a.members, func(m memberSender) bool { return m.flushed >= at })
}

package claim

import (
	"maps"
	"reflect"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// Most records bring a beat, or a change of a few groups among many. A machine that would decide
// nothing new for such a record may skip it. It catches up before its next step, so it never decides
// by an older record, and [Shared] knows when the skipped beats were seen.

// Routine reports whether a record differs from the one before only in beats, in groups, in which
// groups are down, in priorities, and in the numbers that nodes report of their database servers.
func Routine(was, is arbiter.Record) bool {
	sameNodes := maps.EqualFunc(was.Nodes, is.Nodes, func(a, b arbiter.Node) bool {
		if arbiter.SameRunIDs(a.Servers, b.Servers) {
			a.Servers = b.Servers
		}
		a.Renewals, a.Lags, a.Down, a.Ranks, a.ServersStale = b.Renewals, b.Lags, b.Down, b.Ranks, b.ServersStale
		return a == b
	})
	was.Index, was.Nodes, was.Groups = is.Index, is.Nodes, is.Groups
	return sameNodes && reflect.DeepEqual(was, is)
}

// MaySkip reports whether the machine needs no step for a [Routine] record. The caller then owes it
// a [Machine.CatchUp].
func (m *Machine) MaySkip(r arbiter.Record) bool {
	if m.cfg.Protection == arbiter.ProtectVRRP {
		return true
	}
	// The first match wins: every reason to look at the record comes before those to skip it.
	switch g := &m.group; {
	case !m.seen || m.cfg.Shared == nil || !sameGroups(r, m.rec) && r.Groups[m.cfg.Group] != *g:
		return false
	case m.fromName != m.cfg.Group || len(m.cfg.Left) > 0 || m.cfg.Database || g.Data.Known() || g.Next != "":
		return false
	case m.fenceAttempt.running || m.fenceAttempt.proof != nil:
		return false
	case m.proposing && !m.any(): // the answer brings the next step
		return true
	case g.Holder.IsZero() || !m.clear() || g.Addresses != m.cfg.Addresses:
		return false
	case m.mine(): // a beat makes a silent member's report count again
		return !m.servicesReported()
	default: // a backup wakes by itself when the holder may have fallen silent
		return m.now < m.silentAt() && r.Nodes[g.Holder.Node].IsDown(m.cfg.Group) == m.rec.Nodes[g.Holder.Node].IsDown(m.cfg.Group)
	}
}

// sameGroups reports whether two records share their groups. A record's maps are never changed.
func sameGroups(a, b arbiter.Record) bool {
	return reflect.ValueOf(a.Groups).UnsafePointer() == reflect.ValueOf(b.Groups).UnsafePointer()
}

// CatchUp shows a machine that skipped records the newest one. It decides nothing: a [Machine.Step]
// must follow at once.
func (m *Machine) CatchUp(now time.Duration, r arbiter.Record) { m.observe(now, r) }

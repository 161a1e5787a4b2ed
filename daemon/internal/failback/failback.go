// Package failback decides when a protected group with preempt moves to a member of higher priority.
//
// As in VRRP, the member that would take the group decides, because only it knows for how long it
// has been healthy. It then requests an ordinary switchover, so no guarantee depends on this package.
// [Facts] come from the ledger, and are the same on every node. [Timer] is the member's own.
package failback

import (
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
)

// Facts are what the ledger and the configuration say of one group.
type Facts struct {
	Config *snapshot.GroupConfig
	State  arbiter.Failback
	// Holder has the group up, and renews its lease. It is "" if no node does.
	Holder string
	// HandedOver is the previous holder, if a switchover that was no failback took the group from it.
	HandedOver string
	// Ranks has the members whose priority is known: they renew their leases, and have reported
	// their weights.
	Ranks       map[string]arbiter.Rank
	Maintenance bool
	Draining    bool  // a node has the drain lock, or waits for it
	Wall        int64 // the time of day, in Unix milliseconds
}

// FactsOf gathers the facts of a group, which the ledger must know by that name.
func FactsOf(cl *snapshot.Cluster, group string, c *snapshot.GroupConfig, wall time.Time) Facts {
	entry := cl.Record.Groups[group]
	f := Facts{
		Config: c, State: entry.Failback, Ranks: map[string]arbiter.Rank{},
		Maintenance: cl.Record.Maintenance.On, Wall: wall.UnixMilli(),
	}
	for name, n := range cl.Record.Nodes {
		f.Draining = f.Draining || n.Drain.State.Locked() || n.Drain.State != "" && cl.Renews(name)
	}
	for member, priority := range c.Priority {
		rank, reported := cl.Record.Nodes[member].Rank(group)
		if !reported {
			rank.Priority = priority
		}
		if (reported || !c.Weighted) && cl.Renews(member) && !cl.Record.Nodes[member].Fenced {
			f.Ranks[member] = rank
		}
	}
	if cl.Record.Up(group) && cl.Renews(entry.Holder.Node) {
		f.Holder = entry.Holder.Node
	}
	if entry.MovedTo != "" && !entry.Failback.Automatic {
		f.HandedOver = entry.Previous
	}
	return f
}

// Outranks reports whether a member is known to have a higher priority than another one.
func (f Facts) Outranks(member, other string) bool {
	rank, known := f.Ranks[other]
	return known && f.Ranks[member].Priority > rank.Priority
}

// Pinned reports whether an operator's switchover keeps the group on its holder. A pin doesn't keep
// it on a holder whose checks have failed since, because a weight is how many clusters fail over.
func (f Facts) Pinned() bool {
	pin := f.State.Pin
	return pin.Node != "" && pin.Node == f.Holder && f.Ranks[f.Holder].Failing <= pin.Failing
}

// Suspended reports whether a failed stop has ended all automatic moves.
func (f Facts) Suspended() bool { return f.State.Suspended.Node != "" }

// PinFor is the pin of an operator's switchover to a member. It is zero for the member that would
// keep the group anyway.
func (f Facts) PinFor(member string) arbiter.Pin {
	outranked := func(other string) bool {
		return f.Config.Priority[other] > f.Config.Priority[member] || f.Outranks(other, member)
	}
	if !f.Config.Preempt || !slices.ContainsFunc(f.Config.Members, outranked) {
		return arbiter.Pin{}
	}
	return arbiter.Pin{Node: member, Failing: f.Ranks[member].Failing}
}

// Healthier reports whether fewer checks fail on a member than on the holder.
func (f Facts) Healthier(member string) bool {
	return f.Ranks[member].Failing < f.Ranks[f.Holder].Failing
}

// WaitsForDrain reports whether a drain keeps the group from moving to a member. A move away from
// failing checks is a failover, which no drain delays.
func (f Facts) WaitsForDrain(member string) bool { return f.Draining && !f.Healthier(member) }

// isReturn reports whether the configuration alone prefers a member to the holder. Only such moves
// back off. That suffices, because a group can't bounce without them, and it lets a group leave a
// failing holder promptly.
func (f Facts) isReturn(member string) bool {
	return slices.Index(f.Config.Members, member) < slices.Index(f.Config.Members, f.Holder)
}

// The back-off. Each repeated move waits three times as long as the one before.
const (
	firstBackOff   = 10 * time.Second
	backOffFactor  = 3
	longestBackOff = time.Hour
	// urgentBackOff is the longest one while the holder's checks fail.
	urgentBackOff = time.Minute
	// memory is how long a move counts as recent.
	memory = 2 * time.Hour
)

// probation is for how long after a failback a failed check counts as a failed start.
const probation = 10 * time.Minute

// recentReturns is how many returns the next one repeats. A wrong clock only changes a back-off.
func (f Facts) recentReturns() int {
	if f.Wall-f.State.At > memory.Milliseconds() {
		return 0
	}
	return f.State.Returns
}

// wait is how long a member must outrank the holder in good health, after its failed attempts.
func (f Facts) wait(member string, failed int) time.Duration {
	delay, repeats, longest := f.Config.PreemptDelay[member], failed, longestBackOff
	if f.Config.Database && f.HandedOver == member { // its server may be about to stop
		delay = max(delay, firstBackOff)
	}
	if f.isReturn(member) {
		repeats = max(repeats, f.recentReturns())
	}
	if repeats <= 0 {
		return delay
	}
	if f.Healthier(member) {
		longest = urgentBackOff
	}
	wait := max(delay, firstBackOff)
	for ; repeats > 1 && wait < longest; repeats-- {
		wait *= backOffFactor
	}
	return max(delay, min(wait, longest))
}

// Wait is the delay of a member that has not failed, with any back-off.
func (f Facts) Wait(member string) time.Duration { return f.wait(member, 0) }

// BacksOff reports whether earlier returns make a member wait for longer than its delay.
func (f Facts) BacksOff(member string) bool {
	return f.isReturn(member) && f.recentReturns() > 0 && f.Wait(member) > f.Config.PreemptDelay[member]
}

// Request is what a member's [arbiter.Move] says of a failback to it.
func (f Facts) Request(member string) arbiter.FailbackRequest {
	r := arbiter.FailbackRequest{Serial: f.State.Serial + 1, Returns: f.State.Returns, At: f.State.At}
	if f.isReturn(member) {
		r.Returns, r.At = f.recentReturns()+1, f.Wall
	}
	return r
}

// Preferred is the member on which the group belongs, or "" if that is the holder. It is the best of
// those that outrank the holder now, or else the first choice of the configuration.
func (f Facts) Preferred() (best string) {
	due := func(member string) bool { return f.Ranks[member].Due != 0 }
	for _, m := range f.Config.Members {
		better := best == "" || due(m) && !due(best) || due(m) == due(best) && f.Outranks(m, best)
		if f.Outranks(m, f.Holder) && better && !slices.Contains(f.Config.Async, m) {
			best = m
		}
	}
	for _, m := range f.Config.Members {
		if best == "" && f.Config.Priority[m] > f.Config.Priority[f.Holder] && !slices.Contains(f.Config.Async, m) {
			best = m
		}
	}
	return best
}

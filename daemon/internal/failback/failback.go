// Package failback decides when a protected group with preempt moves to a member of higher priority.
//
// As in VRRP, the member that would take the group decides, because only it knows for how long it
// has been healthy. It then requests an ordinary switchover, so no guarantee depends on this package.
//
// A move away from failing checks is a failover: see [Facts.IsFailover]. Any other is a failback, which
// pins, maintenances, drains, missing clients and the back-off delay.
//
// [Facts] come from the ledger, and are the same on every node. [Timer] is the member's own.
package failback

import (
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/database/proof"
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
	Draining    bool // a node has the drain lock, or waits for it
	// AwaitsClients says that no client has come back since the group's database has moved.
	AwaitsClients bool
	// OldLedger says that the ledger has the version of release 0.5.0, which can't tell a failover
	// from a failback.
	OldLedger bool
	Wall      int64 // the time of day, in Unix milliseconds
}

// FactsOf gathers the facts of a group, which the ledger must know by that name.
func FactsOf(cl *snapshot.Cluster, group string, c *snapshot.GroupConfig, wall time.Time) Facts {
	entry := cl.Record.Groups[group]
	f := Facts{
		Config: c, State: entry.Failback, Ranks: map[string]arbiter.Rank{},
		Maintenance: cl.Record.Maintenance.On, OldLedger: !cl.Record.KnowsFailovers(), Wall: wall.UnixMilli(),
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
	if entry.Data.Known() {
		report, _ := cl.Record.Nodes[entry.Data.Primary].Server(group)
		primary, _ := proof.Parse(report.Facts)
		f.AwaitsClients = primary.Clients.State != ""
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

// Pinned reports whether an operator's switchover has chosen the holder.
func (f Facts) Pinned() bool { return f.State.Pin.Node != "" && f.State.Pin.Node == f.Holder }

// Suspended reports whether a failed stop has ended all automatic moves.
func (f Facts) Suspended() bool { return f.State.Suspended.Node != "" }

// PinFor is the pin of an operator's switchover to a member. It is zero for the member that would
// keep the group anyway. A forced one accepts the checks that fail there.
func (f Facts) PinFor(member string, forced bool) arbiter.Pin {
	outranked := func(other string) bool {
		return f.Config.Priority[other] > f.Config.Priority[member] || f.Outranks(other, member)
	}
	if !f.Config.Preempt || !slices.ContainsFunc(f.Config.Members, outranked) {
		return arbiter.Pin{}
	}
	pin := arbiter.Pin{Node: member}
	if forced {
		pin.Failing = f.Ranks[member].Failing
	}
	return pin
}

// IsFailover reports whether a move to a member would take the group from failing checks to a healthier
// member that outranks the holder. The checks that a forced switchover has accepted don't count.
func (f Facts) IsFailover(member string) bool {
	accepted := 0
	if f.Pinned() {
		accepted = f.State.Pin.Failing
	}
	return f.Ranks[f.Holder].Failing > accepted && f.isHealthier(member) && f.Outranks(member, f.Holder)
}

// isHealthier reports whether fewer checks fail on a member than on the holder, or lighter ones.
func (f Facts) isHealthier(member string) bool {
	weights := func(node string) int { return int(f.Ranks[node].Priority) - int(f.Config.Priority[node]) }
	return f.Ranks[member].Failing < f.Ranks[f.Holder].Failing || weights(member) > weights(f.Holder)
}

// Brake is what keeps the group from moving to a member, whatever that member does, or "". What lasts
// longest comes first.
func (f Facts) Brake(member string) api.FailbackState {
	switch failover := f.IsFailover(member); {
	case f.Suspended():
		return api.FailbackSuspended
	case failover && !(f.Maintenance && f.OldLedger): // an older ledger would refuse the request
		return ""
	case f.Pinned() && !failover:
		return api.FailbackPinned
	case f.Maintenance:
		return api.FailbackInMaintenance
	case f.Draining:
		return api.FailbackDraining
	case f.AwaitsClients:
		return api.FailbackAwaitsClients
	}
	return ""
}

// isReturn reports whether the configuration alone prefers a member to the holder. Only such moves
// are counted. That suffices, because a group can't bounce without them.
func (f Facts) isReturn(member string) bool {
	return slices.Index(f.Config.Members, member) < slices.Index(f.Config.Members, f.Holder)
}

// The back-off. Each repeated move waits three times as long as the one before.
const (
	firstBackOff   = 10 * time.Second
	backOffFactor  = 3
	longestBackOff = time.Hour
	// memory is how long a move counts as recent.
	memory = 2 * time.Hour
)

// The limit for members that fail in turn. After freeBounces failovers back to a preferred member, the
// next one needs a target that has stayed healthy for a while. That time grows like the back-off, so
// it stops growing once it exceeds the time between the flaps.
const (
	freeBounces       = 2
	longestSteadyTime = 10 * time.Minute
)

// longestRetry is the longest pause after a request for a failover that has failed.
const longestRetry = time.Minute

// backOff is the wait after so many repeats, which is at least one.
func backOff(first time.Duration, repeats int, longest time.Duration) time.Duration {
	wait := max(first, firstBackOff)
	for ; repeats > 1 && wait < longest; repeats-- {
		wait *= backOffFactor
	}
	return min(wait, longest)
}

// probation is for how long after a failback a failed check counts as a failed start.
const probation = 10 * time.Minute

// recentReturns is how many returns the next one repeats. A wrong clock only changes a back-off.
func (f Facts) recentReturns() int {
	if f.Wall-f.State.At > memory.Milliseconds() {
		return 0
	}
	return f.State.Returns
}

// recentBounces is how many of the recent returns were failovers. An older ledger doesn't tell.
func (f Facts) recentBounces() int {
	if f.OldLedger {
		return f.recentReturns()
	}
	return min(f.State.Bounces, f.recentReturns())
}

// steadyTime is how long a member must have been healthy before a failover to it.
func (f Facts) steadyTime(member string) time.Duration {
	if !f.isReturn(member) || f.recentBounces() < freeBounces {
		return 0
	}
	return backOff(0, f.recentBounces(), longestSteadyTime)
}

// wait is how long a member must outrank the holder in good health, after its failed attempts.
func (f Facts) wait(member string, failed int) time.Duration {
	delay, repeats := f.Config.PreemptDelay[member], failed
	if f.Config.Database && f.HandedOver == member { // its server may be about to stop
		delay = max(delay, firstBackOff)
	}
	if f.isReturn(member) {
		repeats = max(repeats, f.recentReturns())
	}
	if repeats <= 0 || f.IsFailover(member) {
		return delay
	}
	return max(delay, backOff(delay, repeats, longestBackOff))
}

// Wait is the delay of a member that has not failed, with any back-off.
func (f Facts) Wait(member string) time.Duration { return f.wait(member, 0) }

// BacksOff reports whether earlier returns may make a member wait for longer than its delay.
func (f Facts) BacksOff(member string) bool {
	if f.IsFailover(member) {
		return f.steadyTime(member) > f.Config.PreemptDelay[member]
	}
	return f.isReturn(member) && f.recentReturns() > 0 && f.Wait(member) > f.Config.PreemptDelay[member]
}

// Request is what a member's [arbiter.Move] says of an automatic move to it.
func (f Facts) Request(member string) arbiter.FailbackRequest {
	r := arbiter.FailbackRequest{Serial: f.State.Serial + 1, Returns: f.State.Returns, At: f.State.At}
	if f.isReturn(member) {
		r.Returns, r.At = f.recentReturns()+1, f.Wall
	}
	if f.OldLedger {
		return r
	}
	if r.Failover, r.Bounces = f.IsFailover(member), f.recentBounces(); r.Failover && f.isReturn(member) {
		r.Bounces++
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

package database

import "time"

// defaultDownAfter stands in for an [Options.DownAfter] of zero.
const defaultDownAfter = 4 * time.Second

// leastTolerance is the shortest [Keeper.tolerance].
const leastTolerance = 10 * time.Second

// tolerance takes the place of down_after where no partner is ready to do better: for a writer that
// starts or whose partner is behind, a replica that misses looks, a test of the disks, and warnings.
func (k *Keeper) tolerance() time.Duration { return max(k.o.DownAfter, leastTolerance) }

// endLimit takes the place of down_after while the server ends in order, which takes a large one
// minutes. A move would kill it, and its unit has tried one already.
const endLimit = 5 * time.Minute

// Fault says why this node should not have the group, or "".
func (k *Keeper) Fault() string {
	now := k.o.Clock()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.weigh(now)
	g, r, serves := k.standing, k.report, k.serves != 0
	writer, _ := g.member(g.Data.Writer)
	// Only a claim starts this server, and only a start shows whether the right data were put back.
	mustStart := !r.Up && !serves && g.undecided() && now-k.memory.down >= k.tolerance()
	switch {
	case r.At == 0 || g.Data.Writer == "" || g.Data.IsDetached():
		return ""
	case k.lacking.why != "" && !mustStart:
		return k.lacking.why
	case r.Stop.Ordered:
		return k.stopFault(now)
	case r.LockedOut && !serves:
		return loginRefused
	case k.yield.why != "":
		return k.yield.why
	case k.recovery.why != "" && writer.Node != g.Self && writer.Alive && g.Holds:
		return "the node gave up the primary role because " + k.recovery.why + ", and has not recovered yet"
	case r.Up || serves || k.onlyMissesLooks(now):
		return ""
	case writer.Node == g.Self && (g.undecided() || k.promoting):
		return ""
	}
	return gone.String()
}

// Ails reports whether this writer would leave the group to a partner that is ready. A node that is
// cut off from the ledger can't know that of its partner, so [Keeper.Fault] stays empty there.
func (k *Keeper) Ails() bool {
	now := k.o.Clock()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.noteAilment(now)
	fails := k.report.Stop.Done || k.vitals.ailment == gone || k.vitals.stalled(now) >= k.tolerance()
	return fails && k.standing.hasPartner() && !k.standing.Aside && !k.breached && k.missed == ""
}

// stopFault is the fault of a server that an operator has stopped. It is called with the lock.
func (k *Keeper) stopFault(now time.Duration) string {
	g, r := k.standing, k.report
	partner, paired := g.member(g.Data.Partner)
	succeeds := paired && partner.Alive && partner.Life == g.Data.Life
	switch {
	case k.serves == 0 || succeeds && r.Stop.Done:
		return "the database server was stopped"
	case succeeds && !r.Up && now-k.memory.down >= max(endLimit, k.o.DownAfter):
		return gone.String()
	}
	return ""
}

// onlyMissesLooks reports whether a server that doesn't answer may still be the one that did a
// moment ago. It is called with the lock.
func (k *Keeper) onlyMissesLooks(now time.Duration) bool {
	return !k.report.Up && !k.report.Stop.Ordered && k.vitals.answered.Up && now-k.memory.down < k.tolerance()
}

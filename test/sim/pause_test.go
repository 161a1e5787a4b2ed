package sim

import (
	"time"

	"github.com/solevip/solevip/database/proof"
)

// A hypervisor may pause a machine: its daemon, its server and its kernel stand still. If its clock
// does too, it resumes with the rest of its lease. Only a power fence gives G1 then (assumption 2 of
// docs/safety.md), but its database must acknowledge nothing that the new primary lacks.

// pausing is the state of a machine's last pause, in true instants.
type pausing struct {
	resumesAt     time.Duration
	overrunsUntil time.Duration // it may believe in a lease that the others have seen end
	clockStopped  bool          // its daemon must not run before the clock is set back
}

func (n *Node) isPaused() bool { return n.w.now < n.resumesAt }

func (n *Node) mayOverrun() bool { return n.w.now < n.overrunsUntil }

// overruns reports whether a stopped clock excuses that the node acts for a group that it has lost.
func (n *Node) overruns(group string) bool {
	return n.mayOverrun() && (n.w.plan.Protection == leased || n.w.isUnfenced(group)) && n.ledger.record.Groups[group].Holder.Node != n.name
}

// pause stops the machine. Its clock has caught up when it resumes.
func (n *Node) pause(long time.Duration) {
	if !n.canPause() {
		return
	}
	n.w.log("%s: machine paused for %v", n.name, long)
	n.resumesAt = n.w.now + long
	n.freeze(long)
	n.process.piles = false
	for _, d := range n.databases() {
		d.on(n).hangs = max(d.on(n).hangs, n.resumesAt)
	}
}

func (n *Node) canPause() bool { return n.process != nil && !n.process.paused }

// pauseWithClock stops the machine and its clock.
func (n *Node) pauseWithClock(long time.Duration) {
	if !n.canPause() {
		return
	}
	w, k, up, was := n.w, n.kernel, n.kernel.up, n.read()
	k.up = map[string]*address{} // out of the dead-man's reach
	n.clockStopped = true
	w.after(long, func() {
		if n.clockStopped = false; n.kernel != k {
			return
		}
		w.log("%s: resumes, and its clock has stood still", n.name)
		n.clock.offset -= n.read() - was
		n.overrunsUntil = w.now + w.plan.longest() + w.plan.Margin
		w.stir(proof.Fresh)
		w.settles = max(w.settles, n.overrunsUntil)
		for _, group := range w.groups {
			if a := up[group]; a != nil {
				k.bringUp(group, *a)
			}
		}
	})
	n.pause(long)
}

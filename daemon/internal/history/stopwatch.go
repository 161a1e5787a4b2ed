// Package history records for people what went wrong: how long each change of holder took, and
// which starts and stops failed. It also paces their publication in the ledger, with the node's
// findings. No rule reads any of it, and the package proposes nothing itself.
//
// Every node times each outage on its own clock, so the figures don't depend on synchronised
// clocks. During an outage each node shows what it has seen. The member that ends the outage
// publishes its figures once the addresses are up.
package history

import (
	"cmp"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
)

// sighting is a group as this node sees it at one moment.
type sighting struct {
	now   time.Duration
	group arbiter.Group
	up    bool        // by this node's kernel if it is the holder, or else by the holder's last beat
	pulse claim.Pulse // of the holder
	// suspectRuns says that the suspect is still its node's registered boot.
	suspectRuns bool
	// formerRuns says the same of the holder in the sighting before.
	formerRuns bool
	// unclean is why the node that lost the group last could not stop it, or "".
	unclean arbiter.Unclean
}

// Stopwatch times the outages of one group. The zero value is ready.
type Stopwatch struct {
	started bool
	last    sighting
	askedAt time.Duration // when a planned move was requested
	// After a holder was silent, its first beats may be old ones that still say "up". They don't
	// end an outage before this time.
	doubtUntil time.Duration
	outage     *outage // nil while the group is up
}

// Saw reports whether the group's entry in the ledger is the one that was observed last.
func (w *Stopwatch) Saw(entry arbiter.Group) bool { return entry == w.last.group }

// Outage returns the ongoing outage. It is zero while the group is up.
func (w *Stopwatch) Outage() snapshot.Outage {
	o := w.outage
	if o == nil {
		return snapshot.Outage{}
	}
	return snapshot.Outage{
		Ongoing: true, Since: o.since, Partial: o.change.Partial, From: o.change.From, Why: o.change.Why,
		Failures: int(o.change.Failures), Failure: o.change.Failure, FailedWith: o.failedWith,
	}
}

// outage is a change of holder in progress.
type outage struct {
	change                arbiter.Change
	began, taken, cleared time.Duration
	claimed               bool   // a take was seen
	since                 int64  // began by the wall clock, in Unix milliseconds
	failedWith            string // Failure without its node
}

// see notes a sighting. It returns a change when the group has just come up under a new epoch.
func (w *Stopwatch) see(is sighting, ttl time.Duration) *arbiter.Change {
	if !w.started {
		w.start(is)
	}
	was := w.last
	w.last = is
	if was.group.Next == "" {
		w.askedAt = is.now
	}
	silent := !was.group.Holder.IsZero() && is.now-was.pulse.At > ttl
	if silent {
		w.doubtUntil = is.now + ttl
	}
	if w.outage == nil {
		if is.up && !silent && is.group.Epoch == was.group.Epoch {
			return nil
		}
		w.begin(was, is, silent)
	}
	o := w.outage
	o.advance(was, is)
	switch {
	case is.up && o.claimed:
		w.outage, w.doubtUntil = nil, 0
		return o.end(is)
	case is.up && is.now >= w.doubtUntil: // the holder has kept it
		w.outage = nil
	}
	return nil
}

// start takes the first sighting. The group may have been down for any time by then.
func (w *Stopwatch) start(is sighting) {
	w.started, w.last, w.askedAt = true, is, is.now
	if g := is.group; !is.up {
		w.outage = &outage{began: is.now}
		w.outage.change.From, w.outage.change.Partial = cmp.Or(g.Suspect.Node, g.Holder.Node, g.Previous), g.Epoch > 0
		if g.Holder.IsZero() || !g.Suspect.IsZero() {
			w.outage.change.Why = is.cause(w.outage.change.From)
		}
	}
}

// begin starts an outage: now if the holder reported it, or else at the holder's last beat.
func (w *Stopwatch) begin(was, is sighting, silent bool) {
	o := &outage{began: is.now}
	o.change.From = was.group.Holder.Node
	switch {
	case silent || is.group.Holder != was.group.Holder && !is.released(o.change.From):
		o.began, o.change.Partial = was.pulse.At, was.pulse.At == was.pulse.Began
	case was.group.Next != "":
		o.change.DemoteMS = (is.now - w.askedAt).Milliseconds()
	}
	w.outage = o
}

// advance notes the stages that ended between two sightings.
func (o *outage) advance(was, is sighting) {
	taken := is.group.Epoch != was.group.Epoch
	switch holder := was.group.Holder; {
	case holder.IsZero() && taken && is.group.Holder.IsZero(): // one record has the take and the release
		o.fail(is.group.Previous, is)
	case holder.IsZero() || holder == is.group.Holder && !taken:
	case o.change.Why == "":
		o.change.Why = is.cause(holder.Node)
	default:
		o.fail(holder.Node, is)
	}
	if taken {
		o.claimed, o.taken = true, is.now
	}
	if taken || !was.group.Suspect.IsZero() {
		o.cleared = is.now
	}
	if o.change.Evidence == "" && o.change.Why != "" && is.group.Suspect.IsZero() {
		o.change.Evidence = is.group.Evidence
	}
}

func (o *outage) end(is sighting) *arbiter.Change {
	o.change.To, o.change.Epoch, o.change.Count = is.group.Holder.Node, is.group.Epoch, 1
	o.change.WaitMS = (o.taken - o.began).Milliseconds()
	o.change.FenceMS = (o.cleared - o.taken).Milliseconds()
	o.change.PromoteMS = (is.now - o.cleared).Milliseconds()
	return &o.change
}

// fail counts a holder that never brought the group up.
func (o *outage) fail(node string, is sighting) {
	o.change.Failures++
	o.failedWith = is.whyLeft(node)
	o.change.Failure = node + ": " + o.failedWith
}

// released reports whether a node gave the group up itself. After a failed demote hook it remains
// the suspect, and after a failed fence another node does.
func (s sighting) released(node string) bool {
	switch g := s.group; {
	case g.Unclean.Of(node) != "":
		return true
	case g.Suspect.IsZero():
		return g.Evidence == arbiter.Released
	case g.Suspect.Node != node:
		return g.Holder.IsZero() && s.formerRuns
	}
	return s.group.Holder.IsZero() && s.suspectRuns
}

// cause is why an outage began. A node's own reason for a release may not name that node.
func (s sighting) cause(node string) string {
	if to, _ := PlannedMove(s.group); node != "" && s.released(node) && to == "" && s.group.Why != "" {
		return node + " stepped down: " + s.whyLeft(node)
	}
	return s.whyLeft(node)
}

// whyLeft is why a node is no longer the holder, and what failed when it stopped the group.
func (s sighting) whyLeft(node string) string {
	g := s.group
	why, unclean := node+" was fenced or confirmed dead", s.unclean.Of(node)
	switch to, alsoFailed := PlannedMove(g); {
	case node == "":
		return "first start"
	case s.released(node) && to != "":
		why, unclean = "switchover to "+to, cmp.Or(unclean, alsoFailed)
	case s.released(node):
		why = cmp.Or(g.Why, node+" released the group")
	case !g.Holder.IsZero():
		why = node + " stopped responding"
	case g.Evidence == arbiter.NewBoot:
		why = node + " rebooted"
	case !g.Suspect.IsZero():
		why = node + " rebooted, or solevip restarted there"
	case g.Evidence == arbiter.PowerOffVerified:
		why = node + " was fenced (powered off)"
	case g.Evidence == arbiter.OperatorAttested:
		why = node + " was confirmed dead by an operator"
	}
	if unclean == "" || unclean == why {
		return why
	}
	return why + "; on " + node + ", " + unclean
}

// PlannedMove returns the target of a group's last release, or "". A ledger before version 3 has no
// field for it, so both results are then read from the text of the release's reason.
func PlannedMove(g arbiter.Group) (to, unclean string) {
	if g.MovedTo != "" {
		return g.MovedTo, ""
	}
	return problem.LegacyMove(g.Why)
}

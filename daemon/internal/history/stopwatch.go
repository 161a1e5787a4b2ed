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
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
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
	// lateRenewal says that the holder's last renewal may be much older than the pulse shows.
	lateRenewal bool
	fences      []arbiter.Fence
}

// Stopwatch times the outages of one group. The zero value is ready.
type Stopwatch struct {
	Addresses string // of the group; they identify it after a rename

	started bool
	last    sighting
	askedAt time.Duration // when a planned move was requested
	// After a holder was silent, its first beats may be old ones that still say "up". They don't
	// end an outage before this time.
	doubtUntil time.Duration
	outage     *outage // nil while the group is up
	leaving    leaving

	stall     stall         // as the holder reports it now
	upStall   stall         // as of the last sighting in which the addresses were up
	crashedAt time.Duration // when this node's primary crashed behind its addresses, or 0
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
		Ongoing: true, Since: o.Since, Partial: o.Partial, From: o.From, Why: o.Why,
		Failures: int(o.Failures), Failure: o.Failure, FailedWith: o.FailedWith,
	}
}

// outage is a change of holder in progress. Its fields are exported for [Saved].
type outage struct {
	arbiter.Change
	Began      time.Duration `json:"Began"`
	Taken      time.Duration `json:"Taken"`
	Cleared    time.Duration `json:"Cleared"`
	Claimed    bool          `json:"Claimed"`    // a take was seen
	Since      int64         `json:"Since"`      // Began by the wall clock, in Unix milliseconds
	FailedWith string        `json:"FailedWith"` // Failure without its node
	Stall      stall         `json:"Stall"`      // of the database, before the addresses went down
	Reset      bool          `json:"Reset"`      // a restore or an import of the ledger caused it
	// OldFences counts the failed fences of the lost holder that are older than the outage, or are
	// in Failures already.
	OldFences int `json:"OldFences"`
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
			w.upStall = w.stall
			return nil
		}
		w.begin(was, is, silent)
	}
	o := w.outage
	o.advance(was, is)
	switch {
	case is.up && o.Claimed:
		w.outage, w.doubtUntil, w.stall, w.upStall, w.crashedAt = nil, 0, stall{}, stall{}, 0
		return o.end(is)
	case is.up && is.now >= w.doubtUntil: // the holder has kept it
		w.outage = nil
	}
	return nil
}

// start takes the first sighting. The group may have been down for any time by then.
func (w *Stopwatch) start(is sighting) {
	w.started, w.last, w.askedAt, w.outage, w.upStall = true, is, is.now, nil, stall{}
	if g := is.group; !is.up {
		w.outage = &outage{Began: is.now}
		w.outage.From, w.outage.Partial = cmp.Or(g.Suspect.Node, g.Holder.Node, g.Previous), g.Epoch > 0
		if g.Holder.IsZero() || !g.Suspect.IsZero() {
			w.outage.explain(w.outage.From, is)
		}
	}
}

// begin starts an outage: now if the holder reported it, or else at the holder's last beat.
func (w *Stopwatch) begin(was, is sighting, silent bool) {
	o := &outage{Began: is.now, Stall: cmp.Or(w.upStall, w.stall)}
	o.From, o.Partial = was.group.Holder.Node, was.lateRenewal
	o.OldFences, _ = was.failedFences(was.group.Holder)
	switch {
	case silent || is.group.Holder != was.group.Holder && !is.released(o.From):
		o.Began = was.pulse.At
	case was.group.Next != "":
		o.DemoteMS = (is.now - w.askedAt).Milliseconds()
	}
	w.outage = o
}

// advance notes the stages that ended between two sightings.
func (o *outage) advance(was, is sighting) {
	taken := is.group.Epoch != was.group.Epoch && is.group.Reset == ""
	// A holder that leaves while the fence is still due has not caused the delay.
	fenceDue := !was.group.Suspect.IsZero() && was.group.Suspect == is.group.Suspect
	switch holder := was.group.Holder; {
	case fenceDue && o.Why != "":
	case holder.IsZero() && taken && is.group.Holder.IsZero(): // one record has the take and the release
		o.fail(1, is.group.Previous, is.whyLeft(is.group.Previous))
	case holder.IsZero() || holder == is.group.Holder && !taken:
	case o.Why == "":
		o.explain(holder.Node, is)
	case o.Kind != string(api.ChangeFailover) && is.group.Reset == "" && (is.group.Fault || !is.released(holder.Node)):
		// The new holder has failed, and may have had the group up without reporting it.
		if o.From == "" {
			o.Began, o.Since, o.Partial = was.pulse.At, 0, was.lateRenewal
		}
		o.From, o.Evidence = holder.Node, ""
		o.explain(holder.Node, is)
	default:
		o.fail(1, holder.Node, is.whyLeft(holder.Node))
	}
	if n, last := is.failedFences(cmp.Or(is.group.Suspect, was.group.Suspect)); n > o.OldFences {
		o.fail(n-o.OldFences, last.By.Node, fmt.Sprintf("fencing of %s failed: %v", last.Target.Node, last.Why()))
		o.OldFences = n
	}
	if taken && !(o.Claimed && fenceDue) {
		o.Claimed, o.Taken = true, is.now
	}
	if (taken || !was.group.Suspect.IsZero()) && is.group.Suspect.IsZero() {
		o.Cleared = is.now
	}
	if o.Evidence == "" && o.Why != "" && is.group.Suspect.IsZero() {
		o.Evidence = is.group.Evidence
	}
}

// explain notes why a node lost the group, and whether that was planned.
func (o *outage) explain(node string, is sighting) {
	g, kind := is.group, api.ChangePlanned
	switch {
	case node == "":
		kind = api.ChangeStart
	case g.Reset != "":
		o.Reset = true
	case !is.released(node) || g.Fault:
		kind = api.ChangeFailover
	}
	o.Why, o.Kind = is.cause(node), string(kind)
	if s := o.Stall; kind == api.ChangeFailover && s.At != 0 && s.At < o.Began {
		o.Began, o.Partial, o.Since, o.DemoteMS = s.At, s.Late, 0, 0
	}
}

func (o *outage) end(is sighting) *arbiter.Change {
	o.To, o.Epoch, o.Count = is.group.Holder.Node, is.group.Epoch, 1
	o.WaitMS = (o.Taken - o.Began).Milliseconds()
	o.FenceMS = (o.Cleared - o.Taken).Milliseconds()
	o.PromoteMS = (is.now - o.Cleared).Milliseconds()
	if o.Reset && o.Evidence != arbiter.Released && o.Evidence != arbiter.NewBoot { // the holder was dead, too
		o.Kind = string(api.ChangeFailover)
	}
	if o.Kind == string(api.ChangeFailover) && o.From == o.To {
		o.Kind = string(api.ChangeRestart)
	}
	if d := is.group.Data; o.Kind == string(api.ChangeFailover) && d.Primary == o.To && d.Former != "" {
		o.Fork = d.Position
	}
	return &o.Change
}

// fail counts a node's failed attempts to bring the group up.
func (o *outage) fail(times int, node, why string) {
	o.Failures += int64(times)
	o.FailedWith, o.Failure = why, node+": "+why
}

// failedFences counts the ledger's failed attempts to fence a boot, and returns the last.
func (s sighting) failedFences(target arbiter.Boot) (n int, last arbiter.Fence) {
	for i := 0; i < len(s.fences) && !target.IsZero(); i++ {
		if f := &s.fences[i]; f.State == arbiter.FenceFailed && f.Target == target && f.Evidence == "" {
			n, last = n+max(f.Times, 1), *f
		}
	}
	return n, last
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
	return s.group.Holder.IsZero() && s.group.Previous == node && s.suspectRuns
}

// cause is why an outage began. A node's own reason for a release may not name that node.
func (s sighting) cause(node string) string {
	if node != "" && s.group.Reset != "" {
		return s.group.Reset
	}
	if node != "" && s.released(node) && s.group.MovedTo == "" && s.group.Why != "" {
		return node + " stepped down: " + s.whyLeft(node)
	}
	return s.whyLeft(node)
}

// whyLeft is why a node is no longer the holder, and what failed when it stopped the group.
func (s sighting) whyLeft(node string) string {
	g := s.group
	why, unclean := node+" was fenced or confirmed dead", s.unclean.Of(node)
	switch to := g.MovedTo; {
	case node == "":
		return "first start"
	case s.released(node) && to != "" && g.Failback.Automatic && g.Fault:
		why = "on " + node + ", " + g.Why + "; " + to + " has the higher priority now"
	case s.released(node) && to != "" && g.Failback.Automatic:
		why = "automatic switchover to " + to + ", which has the higher priority"
	case s.released(node) && to != "":
		why = "switchover to " + to
	case s.released(node):
		why = cmp.Or(g.Why, node+" released the group")
	case !g.Holder.IsZero() || g.Suspect.Node == node && g.Previous != node:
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

package claim

import (
	"math/bits"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// This is the part of the [Cycler] that switches machines on again. It works from the ledger's record
// of owed power, and for each node on its own, so that a device that hangs delays nothing else.

// RestorePower makes one attempt to switch on a node whose power is owed. [PowerOnResult] answers it.
type RestorePower struct {
	Target arbiter.Boot
	// Cut says which devices got a command. If it is zero, that is unknown, and all are switched on.
	Cut arbiter.PowerCut
	// Force sends the command even to a device that reports on, or can't be read.
	Force bool
}

func (RestorePower) action() {}

func (a RestorePower) String() string {
	if !a.Cut.IsZero() && !a.Force {
		return "switch on " + a.Target.Node + " if it is off"
	}
	return "switch on " + a.Target.Node
}

// FailoverWait is how long a machine with "then: on" stays off for a failover that doesn't finish.
const FailoverWait = time.Minute

const (
	// lateCut is how long a device that got a command, and didn't obey, may still do so.
	lateCut = time.Minute
	// slowStop is how long a silent machine may take to shut down, while its device reads on.
	slowStop = 5 * time.Minute
	// helpAfter is when every member tries, although the one that cut the power is running.
	helpAfter = 2 * time.Minute
	// reportAfter is after how many failed attempts the history says so. The attempts go on.
	reportAfter = 3
)

// restoration is what a [Cycler] remembers while a node's power is owed.
type restoration struct {
	urgent  bool     // a power cycle has read a device off, so it is switched on at once
	attempt *powerOn // under way

	restoreProgress
}

// restoreProgress starts over whenever the record of owed power changes.
type restoreProgress struct {
	owed    arbiter.PowerCycle
	since   time.Duration // when this process first saw owed
	free    stopwatch     // no fence needs the machine off
	allowed stopwatch     // and this node is to switch it on

	retry    attempts
	failures int
	last     PowerOnResult // of the newest attempt
	forced   bool          // a forced attempt has succeeded
	foundOff bool          // an attempt has found a device off, and has switched it on

	ended  bool
	report arbiter.Command // what the ledger does not have yet
}

// powerOn is an attempt, with what was known when it began.
type powerOn struct {
	RestorePower
	owed    arbiter.PowerCycle
	settled bool // no power-off command can have a further effect
}

// track brings the progress of a node's restoration up to date.
func (c *Cycler) track(s Situation, node string) *powerWatch {
	w := c.watch(node)
	if owed := s.Record.Nodes[node].Cycle; owed.Owed && owed != w.owed {
		w.restoreProgress = restoreProgress{owed: owed, since: s.Now}
	} else if !owed.Owed && w.owed.Owed {
		w.owed, w.urgent, w.ended, w.report = arbiter.PowerCycle{}, false, true, nil
	}
	w.free.read(s.Now, w.owed.Owed && !c.fenceNeedsOff(s, node))
	w.allowed.read(s.Now, w.free.running && c.isDue(s, node, w))
	return w
}

// MayRestore reports whether this node is to switch another one on. It needs no quorum.
func (c *Cycler) MayRestore(s Situation, node string) bool { return c.track(s, node).allowed.running }

// fenceNeedsOff reports whether a node that is running works on a fence of another node, or is about to.
func (c *Cycler) fenceNeedsOff(s Situation, node string) bool {
	r := s.Record
	if slices.Contains(s.Ordered, node) || slices.Contains(s.Fencing, node) {
		return true
	}
	f, open := r.OpenFence(node)
	// This node's own order or power cycle may stay open until the power is back.
	own, proved := f.By == c.Self && f.Group == "", c.keepsProof(s, node)
	if open && !own && !proved && r.Current(f.By) && !c.silent(s, f.By.Node) {
		return true
	}
	for _, g := range r.Groups { // a takeover that has no proof yet would cut the power again
		takesOver := g.Suspect.Node == node && !g.Holder.IsZero() && g.Holder.Node != node
		if takesOver && !(proved && g.Suspect == f.Target) && !c.silent(s, g.Holder.Node) {
			return true
		}
	}
	return false
}

// isDue reports whether it is this node's turn, and time, to switch on a machine that no fence needs off.
func (c *Cycler) isDue(s Situation, node string, w *powerWatch) bool {
	r, owed, waited := s.Record, w.owed, s.Now-w.free.since
	helps := slices.Contains(c.Cuts, node) && (c.silent(s, owed.By) || waited >= helpAfter)
	f, open := r.OpenFence(node)
	switch {
	case owed.By != c.Self.Node && !helps:
		return false
	case owed.StaysOff(r.Nodes[node]):
		return !r.Suspects(node) && !failedOver(r, owed.Cut)
	case c.hurries(s, node):
		return true
	case open && f.Group != "": // its node may return with the proof
		return waited >= FailoverWait
	case owed.Cut.Then != arbiter.ThenOn, !owed.Cut.Confirmed && !r.Suspects(node):
		return true
	case r.Maintenance.On:
		return false
	}
	g := r.Groups[owed.Cut.Group]
	up := !g.Holder.IsZero() && g.Suspect.IsZero() && !r.Nodes[g.Holder.Node].IsDown(owed.Cut.Group)
	return up || waited >= FailoverWait
}

// failedOver reports whether the target of a fence was replaced on other evidence than a power-off.
// Its fence was needed, so it is not undone.
func failedOver(r arbiter.Record, cut arbiter.PowerCut) bool {
	return r.Nodes[cut.Target.Node].Fenced || r.Groups[cut.Group].Data.Unfenced == cut.Target
}

// runs reports whether a node has renewed its lease so long after a delay that the renewal can't be a
// late one. The delay begins when its power was first seen to be owed.
func (c *Cycler) runs(s Situation, node string, delay time.Duration) bool {
	after := c.watch(node).since + max(delay, c.takeover(s, node))
	return s.Pulses[node].At >= after && !c.silent(s, node)
}

// restore is the next attempt to switch a node on, or nil. The first match wins.
func (c *Cycler) restore(s Situation, node string) Action {
	w, n := c.track(s, node), s.Record.Nodes[node]
	cut := w.owed.Cut
	patience := slowStop // a device that can't be reached may have cut the power of another machine
	if cut.IsZero() {
		patience = lateCut
	}
	switch {
	case !w.owed.Owed || w.ended || w.attempt != nil || !w.free.running:
		return nil
	case w.owed.StaysOff(n) && failedOver(s.Record, cut) && !s.Record.Suspects(node),
		w.failures == 0 && cut.Confirmed && c.runs(s, node, 0), // somebody else has switched it on
		w.failures > 0 && !cut.Confirmed && c.runs(s, node, patience):
		c.end(node, arbiter.CycleDropped)
		return nil
	case w.failures > 0 && c.runs(s, node, patience): // one device has sufficed
		w.last = PowerOnResult{Suspect: cut.Target, On: true, Detail: "the node runs, although a device has failed"}
		c.end(node, arbiter.CycleOn)
		return nil
	case !w.allowed.running || s.Now < w.retry.at || c.needsProof(s, node):
		return nil
	}
	watched, proved := c.watched(s, node), n.Fenced || c.keepsProof(s, node)
	w.attempt = &powerOn{RestorePower{Target: n.Boot, Cut: cut}, w.owed, watched || cut.Confirmed || proved}
	if !cut.IsZero() { // an earlier power-on may have come before the power-off took effect
		w.attempt.Target, w.attempt.Force = cut.Target, !w.forced || watched
	}
	return w.attempt.RestorePower
}

// needsProof reports whether a switch-on must wait, because a group could use the evidence that the
// machine is off. Only a reading of its devices gives that evidence, and a switch-on would destroy it.
func (c *Cycler) needsProof(s Situation, node string) bool {
	w, n := c.watch(node), s.Record.Nodes[node]
	f, cycling := s.Record.OpenCycle(node)
	_, abandons := c.abandon(s, node)
	switch {
	case cycling && f.By == c.Self && c.announced != nil && c.announced.Target == f.Target: // not cut yet
		return true
	case c.result != nil && c.result.Suspect.Node == node, abandons && !c.stuck(s, node):
		return true
	case !s.Record.Suspects(node), c.keepsProof(s, node):
		return false
	case c.readable(s, node) && w.reads.count == 0 && !s.Record.Outdated():
		return true
	}
	return !c.silent(s, node) && !n.Fenced && !w.urgent && s.Now < w.allowed.since+lateCut
}

// stuck reports whether the ledger has had no quorum for long. The quorum may need the machine.
func (c *Cycler) stuck(s Situation, node string) bool {
	allowed := c.watch(node).allowed
	return !c.MayCut(s) && allowed.running && s.Now >= allowed.since+resultWaits*c.takeover(s, node)
}

// watched reports whether a command that has had no effect yet is too old to have one. The time counts
// from the end of the fence, which may itself have waited for as long.
func (c *Cycler) watched(s Situation, node string) bool {
	age := s.Now - c.watch(node).free.since
	return age >= slowStop || age >= lateCut && !c.silent(s, node)
}

// restored takes the result of an attempt. The first match wins.
func (c *Cycler) restored(now time.Duration, e PowerOnResult) {
	node := e.Suspect.Node
	w := c.watch(node)
	a := *w.attempt
	if w.attempt = nil; a.owed != w.owed || w.ended {
		return
	}
	w.last, w.forced, w.foundOff = e, w.forced || e.On && a.Force, w.foundOff || e.Commanded
	young := now < w.free.since+lateCut
	oneDevice := bits.OnesCount64(a.Cut.Devices) <= 1 // of several, another may obey later
	switch {
	case !e.On:
		c.failed(now, node)
	case a.settled && !w.foundOff && !a.Cut.Confirmed:
		c.end(node, arbiter.CycleDropped)
	case a.settled || w.foundOff && oneDevice:
		c.end(node, arbiter.CycleOn)
	case young && !a.Cut.IsZero():
		w.retry = attempts{at: now + firstPause}
	default:
		w.postpone(now)
	}
}

// failed counts a failed attempt. The attempts go on.
func (c *Cycler) failed(now time.Duration, node string) {
	w := c.watch(node)
	w.failures++
	w.postpone(now)
	if w.failures == reportAfter {
		w.report = c.entry(w)
	}
}

// end finishes a node's restoration, and prepares the report to the ledger.
func (c *Cycler) end(node string, how arbiter.CycleEnd) {
	w := c.watch(node)
	w.ended = true
	if w.owed.Cut.IsZero() { // the ledger knows no other end without a recorded cut
		how = arbiter.CycleOn
	}
	w.report = arbiter.Cycled{
		Boot: c.Self, Target: node, Seen: w.owed.Serial, End: how, Method: w.last.Method, Detail: w.last.Detail,
	}
}

// entry adds the last attempt to the history of fences, or is nil. The ledger takes it only from the
// node that has confirmed the power-off.
func (c *Cycler) entry(w *powerWatch) arbiter.Command {
	cut := w.owed.Cut
	if !cut.Confirmed || w.owed.By != c.Self.Node {
		return nil
	}
	return arbiter.ReportPowerOn{
		Boot: c.Self, Target: cut.Target, On: w.last.On, Method: w.last.Method, Detail: w.last.Detail,
		Group: cut.Group, Epoch: cut.Epoch, Operator: cut.Operator, Reason: cut.Reason,
	}
}

// reportRestored proposes a report that the ledger does not have yet, or is nil.
func (c *Cycler) reportRestored() Action {
	for _, node := range c.Reads {
		if report := c.watch(node).report; report != nil {
			return Propose{report}
		}
	}
	return nil
}

// reported forgets a report that the ledger has answered. If it has refused one, and the power is still
// owed, the restoration goes on.
func (c *Cycler) reported(command arbiter.Command, refused bool) {
	for _, w := range c.watches {
		if w.report == command {
			w.report, w.ended = nil, w.ended && !refused
		}
	}
}

// Restored returns the last attempt to switch a node on, once an operator who waits for it should get
// an answer. That is when the power is no longer owed, when a takeover needs the node off, or after a
// minute. The attempts go on.
func (c *Cycler) Restored(s Situation, node string) (last PowerOnResult, answer bool) {
	w := c.track(s, node)
	if !w.owed.Owed || w.ended {
		return w.last, w.report == nil || !c.MayCut(s) // the history should show it, if that is possible
	}
	overdue := s.Now >= w.free.since+lateCut+2*firstPause
	return w.last, w.attempt == nil && (!w.free.running || overdue)
}

// Pending reports whether a machine may be off that this process is about to switch on again.
func (c *Cycler) Pending() bool {
	if c.result != nil && c.result.cut {
		return true
	}
	for _, w := range c.watches {
		first := w.owed.Owed && !w.ended && w.last.Suspect.IsZero()
		if w.attempt != nil && w.failures == 0 || first && (w.urgent || w.allowed.running && w.owed.Cut.Confirmed) {
			return true
		}
	}
	return false
}

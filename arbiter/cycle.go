package arbiter

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// A virtual machine's new boot proves nothing about its former one. If that one wrote last to a
// database, no other node may take the group, and so no claim ever fences it. Then any member may
// bring the evidence: it reads that the power is off ([Witness]), or cuts it once ([Cycle]).

// PowerCycle records whether a node is owed its power, and its newest power cycle. It outlasts the
// boots of both nodes.
type PowerCycle struct {
	// Suspect is the former boot that a [Cycle] was for. While that is suspected there is no other one.
	Suspect Boot `json:"suspect,omitzero"`
	// By is the node that cuts the power.
	By string `json:"by,omitempty"`
	// Owed says that the power may have been cut, and must be switched on again.
	Owed bool `json:"owed,omitempty"`
	// Cut describes the commands of an [Owe], from version 6 on. It is zero for a [Cycle].
	Cut PowerCut `json:"cut,omitzero"`
	// Last is the last renewal of the boot that was cut, if the node registered anew while the cycle was
	// open: something else switched the machine on.
	Last uint64 `json:"last,omitempty"`
	// Serial counts the changes. [Cycle] and [Cycled] quote it.
	Serial uint64 `json:"serial,omitempty"`
}

// OpenCycle returns the open fence of a node, if that is a [Cycle].
func (r Record) OpenCycle(node string) (Fence, bool) {
	if !r.Nodes[node].Cycle.Owed {
		return Fence{}, false
	}
	f, open := r.OpenFence(node)
	return f, open && f.Group == "" && f.Operator == ""
}

// cycleAfter is the power cycle of a node that registers a boot.
func (r Record) cycleAfter(b Boot) PowerCycle {
	n := r.Nodes[b.Node]
	if f, open := r.OpenCycle(b.Node); open && f.Target == n.Boot && b.Kernel != n.Boot.Kernel {
		n.Cycle.Last = n.Renewals
	}
	return n.Cycle
}

// Stranded reports whether nobody holds a group because a former boot of its database's primary is
// suspected, and that node is back with a new boot. Under [ProtectLease] another member ends that wait.
func (r Record) Stranded(g Group) bool {
	if g.Protection == ProtectLease && r.KnowsUnfenced() {
		return false
	}
	back := r.Nodes[g.Suspect.Node].Boot
	waitsForPrimary := g.Holder.IsZero() && !g.Suspect.IsZero() && g.Suspect.Node == g.Data.Primary
	return waitsForPrimary && back.Kernel != g.Suspect.Kernel && r.Current(back)
}

// StrandedBy returns a former boot of a node because of which a group is [Record.Stranded].
func (r Record) StrandedBy(node string) (Boot, bool) {
	var names []string
	for name, g := range r.Groups {
		if g.Suspect.Node == node && r.Stranded(g) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return Boot{}, false
	}
	return r.Groups[slices.Min(names)].Suspect, true
}

// Witness agrees that a node's power was read off, twice, after the renewal that it quotes. That ends
// the node's newest boot and all former ones. It needs no intent, because reading harms nobody.
// In an open [Cycle] it is about the boot that was cut, also when the next one has registered.
type Witness struct {
	Boot   Boot   `json:"boot"`   // the reader
	Target Boot   `json:"target"` // the node's newest boot
	Seen   uint64 `json:"seen"`   // its last renewal before the readings
	Method string `json:"method,omitempty"`
	Detail string `json:"detail,omitempty"`
	At     int64  `json:"at,omitempty"`
}

// Cycle announces that a node which is back, and holds nothing, is switched off and on again to
// end a former boot of it. It opens a fence, and the node takes nothing while that is open. A
// [Witness] of the same member closes the fence with proof, a [Report] or [Cycled] without.
type Cycle struct {
	Boot    Boot   `json:"boot"`    // the member that cuts the power
	Target  Boot   `json:"target"`  // the boot that is cut
	Suspect Boot   `json:"suspect"` // the former boot
	Seen    uint64 `json:"seen"`    // [PowerCycle.Serial]
	At      int64  `json:"at,omitempty"`
}

// CycleEnd is what became of a power cycle.
type CycleEnd string

const (
	// CycleOn says that the machine has its power again.
	CycleOn CycleEnd = "on"
	// CycleUntouched says that no device got a command, so the cycle may be tried again.
	CycleUntouched CycleEnd = "untouched"
	// CycleAbandoned closes the fence of a member that stood still. The power is still owed.
	CycleAbandoned CycleEnd = "abandoned"
	// CycleDropped says that power is no longer owed, although no member has switched it on. The machine
	// kept it, or got it from somebody else, or is to stay off. It is known from version 6 on.
	CycleDropped CycleEnd = "dropped"
)

// Cycled reports what became of a power cycle, or of the power that an [Owe] has recorded.
type Cycled struct {
	Boot   Boot     `json:"boot"`
	Target string   `json:"target"`
	Seen   uint64   `json:"seen"` // [PowerCycle.Serial]
	End    CycleEnd `json:"end"`
	Rival  Rival    `json:"rival,omitzero"` // for CycleAbandoned
	Method string   `json:"method,omitempty"`
	Detail string   `json:"detail,omitempty"`
	Causes string   `json:"causes,omitempty"` // a [problem.FenceCauses], if the power-off failed
	At     int64    `json:"at,omitempty"`
}

// Actor is the node in whose name the command acts.
func (c Witness) Actor() string { return c.Boot.Node }

// Actor is the node in whose name the command acts.
func (c Cycle) Actor() string { return c.Boot.Node }

// Actor is the node in whose name the command acts.
func (c Cycled) Actor() string { return c.Boot.Node }

func (c Witness) when() int64 { return c.At }

func (c Witness) String() string {
	return fmt.Sprintf("witness by %v: %v is off after renewal %d", c.Boot, c.Target, c.Seen)
}

func (c Cycle) String() string {
	return fmt.Sprintf("intent of %v to power-cycle %v for %v", c.Boot, c.Target, c.Suspect)
}

func (c Cycled) String() string {
	return fmt.Sprintf("report of %v on the power cycle of %s: %s", c.Boot, c.Target, c.End)
}

func (c Witness) apply(r Record) (Record, error) {
	if err := registered(r, c.Boot); err != nil {
		return r, err
	}
	node := c.Target.Node
	n := r.Nodes[node]
	open, is := r.OpenCycle(node)
	cut := is && open.By == c.Boot && open.Target == c.Target
	if cut && n.Boot.Kernel != c.Target.Kernel { // later boots have taken nothing, so no group names them
		n.Boot, n.Renewals = c.Target, n.Cycle.Last
	}
	ended := func(b Boot) bool { return b.Node == node }
	involved := slices.ContainsFunc(slices.Collect(maps.Values(r.Groups)), func(g Group) bool {
		return ended(g.Holder) || ended(g.Suspect)
	})
	switch {
	case node == c.Boot.Node:
		return r, refuse(Unacceptable, "%s can't confirm that it is powered off itself", node)
	case c.Target.IsZero() || n.Boot != c.Target:
		return r, refuse(Stale, "%v is not the newest boot of %s (%v is)", c.Target, node, n.Boot)
	case n.Renewals != c.Seen:
		return r, refuse(
			Stale, "%v is still running: it has just renewed its lease (renewal %d, now %d)", c.Target, c.Seen,
			n.Renewals,
		)
	case !involved:
		return r, refuse(Stale, "no group is waiting for %s to be fenced", node)
	}
	f := Fence{
		Target: c.Target, By: c.Boot, State: FenceOff, Method: c.Method, Outcome: "off", Evidence: PowerOffVerified,
		Detail: c.Detail, At: c.At,
	}
	if cut {
		f.Reason = open.Reason
		r = r.withFence(f)
	} else {
		r = r.withEntry(f) // another fence goes on until its own node closes it
	}
	return r.provedOff(f).dead(c.Target, PowerOffVerified).bury(ended, PowerOffVerified), nil
}

func (c Cycle) apply(r Record) (Record, error) {
	if err := registered(r, c.Boot); err != nil {
		return r, err
	}
	node := c.Target.Node
	was := r.Nodes[node].Cycle
	_, busy := r.OpenFence(node)
	_, isFenced := r.OpenFence(c.Boot.Node)
	if err := c.allowed(r); err != nil {
		return r, err
	}
	switch {
	case was.Serial != c.Seen:
		return r, refuse(
			Stale, "the power cycle of %s changed since it was read (%d, now %d)", node, c.Seen, was.Serial,
		)
	case r.Involves(was.Suspect):
		return r, refuse(Unacceptable, "%s was power-cycled for %v before", node, was.Suspect)
	case busy || was.Owed:
		return r, refuse(Busy, "%s is being fenced", node)
	case isFenced: // of two primaries that came back together, one must stay on
		return r, refuse(Busy, "%s is being fenced itself", c.Boot.Node)
	}
	n := r.Nodes[node]
	n.Cycle.Suspect, n.Cycle.Last = c.Suspect, 0
	f := Fence{Target: c.Target, By: c.Boot, State: FenceOpen, Reason: "power cycle, to end its former boot", At: c.At}
	return r.withNode(node, n).owe(node, c.Boot.Node).withFence(f), nil
}

// allowed refuses a cycle that would end no suspicion, or would do harm.
func (c Cycle) allowed(r Record) error {
	node := c.Target.Node
	suspect, stranded := r.StrandedBy(node)
	switch {
	case node == c.Boot.Node:
		return refuse(Unacceptable, "%s can't fence itself", node)
	case !r.Current(c.Target):
		return refuse(Stale, "%v is not the running boot of %s", c.Target, node)
	case !stranded || suspect != c.Suspect:
		return refuse(Stale, "no database is waiting for %v to be fenced", c.Suspect)
	case r.Involves(c.Target):
		return refuse(Unacceptable, "%v holds a group, or may have one up", c.Target)
	case r.Maintenance.On:
		return refuse(Unacceptable, "fencing is paused for maintenance")
	case r.Nodes[node].OutOfService != "":
		return refuse(Unacceptable, "%s is out of service", node)
	case r.RunsOrdinary(node):
		return refuse(Unacceptable, "%s has a detached database server, which may have clients", node)
	}
	return nil
}

// Stands reports whether the cycle is still this member's to carry out: for the last check of the
// ledger, right before the power is cut.
func (c Cycle) Stands(r Record) bool {
	f, open := r.OpenCycle(c.Target.Node)
	return open && f.By == c.Boot && f.Target == c.Target && r.Current(c.Boot) && c.allowed(r) == nil
}

func (c Cycled) apply(r Record) (Record, error) {
	if err := registered(r, c.Boot); err != nil {
		return r, err
	}
	n := r.Nodes[c.Target]
	f, open := r.OpenCycle(c.Target)
	f.State, f.Outcome, f.Method, f.Detail, f.At = FenceFailed, "unknown", c.Method, c.Detail, c.At
	f.Causes = c.Causes
	switch {
	case !n.Cycle.Owed || n.Cycle.Serial != c.Seen:
		return r, refuse(
			Stale, "the power cycle of %s changed since it was read (%d, now %d)", c.Target, c.Seen, n.Cycle.Serial,
		)
	case c.End == CycleOn:
		if open && f.By != c.Boot {
			return r, refuse(Busy, "%v is fencing %v", f.By, f.Target)
		}
		if open {
			r = r.withFence(f)
		}
		cut := n.Cycle.Cut
		return r.settle(c.Target).withEntry(Fence{
			Target: cmp.Or(cut.Target, n.Boot), By: c.Boot, State: FenceOn, Outcome: "on", At: c.At,
			Method: c.Method, Detail: c.Detail,
			Group: cut.Group, Epoch: cut.Epoch, Operator: cut.Operator, Reason: cut.Reason,
		}), nil
	case c.End == CycleDropped && !n.Cycle.Cut.IsZero():
		return r.settle(c.Target), nil
	case c.End == CycleUntouched && open && f.By == c.Boot:
		n.Cycle.Suspect = Boot{}
		return r.withNode(c.Target, n).settle(c.Target).withFence(f), nil
	case c.End == CycleAbandoned && open && !r.underway(f, c.Boot, "", c.Rival):
		return r.withFence(f), nil
	}
	return r, refuse(NotYours, "%v can't end the power cycle of %s as %q", c.Boot, c.Target, c.End)
}

package arbiter

import "fmt"

// Order is an operator's intent to cut a node's power. Like an [Intent] it opens a fence, so that
// one node shoots, once, and everybody can read who ordered it. A node that holds a group must have
// stood still since it was seen, unless the operator spelt out that it is to be shot nevertheless. So must
// one that was declared dead: a device may have lied, or a person, and the machine runs.
// Force is also needed for a holder of the sealed ledger that this one came from: its beats can't be seen here.
type Order struct {
	Boot     Boot   `json:"boot"` // the fencer
	Target   Boot   `json:"target"`
	Seen     uint64 `json:"seen"` // the target's beat
	Force    bool   `json:"force,omitempty"`
	Rival    Rival  `json:"rival,omitzero"`
	Operator string `json:"operator"`
	Reason   string `json:"reason"`
	At       int64  `json:"at,omitempty"`
}

// Unfence lets a node that came back after a fence hold groups again, where it was registered to
// wait for that.
type Unfence struct {
	Node     string `json:"node"` // the node whose daemon the operator asked
	Target   Boot   `json:"target"`
	Operator string `json:"operator"`
	At       int64  `json:"at,omitempty"`
}

// Actor is the node in whose name the command acts.
func (c Order) Actor() string { return c.Boot.Node }

// Actor is the node in whose name the command acts.
func (c Unfence) Actor() string { return c.Node }

func (c Order) String() string {
	return fmt.Sprintf("order of %s that %v fences %v", c.Operator, c.Boot, c.Target)
}

func (c Unfence) String() string { return fmt.Sprintf("unfence %v for %s", c.Target, c.Operator) }

func (c Order) apply(r Record) (Record, error) {
	if err := registered(r, c.Boot); err != nil {
		return r, err
	}
	n := r.Nodes[c.Target.Node]
	switch {
	case c.Operator == "" || c.Reason == "":
		return r, refuse(Unacceptable, "an order to fence needs an operator and a reason")
	case c.Target.Node == c.Boot.Node:
		return r, refuse(Unacceptable, "%s can't fence itself", c.Boot.Node)
	case c.Target.IsZero() || n.Boot != c.Target:
		return r, refuse(Stale, "%v is not the newest boot of %s (%v is)", c.Target, c.Target.Node, n.Boot)
	case n.Fenced && !c.Force:
		return r, refuse(FencedBoot, "%v is already fenced", c.Target)
	case !c.Force && n.Renewals != c.Seen && len(r.HeldBy(c.Target)) > 0:
		return r, refuse(Stale, "%v is healthy: it holds a group and has just renewed its lease (renewal %d, now %d)", c.Target, c.Seen, n.Renewals)
	case !c.Force && n.Successors.Exclude(c.Boot.Node) && len(r.HeldBy(c.Target)) > 0:
		return r, refuse(Unacceptable, "%s may be healthy and serving in failsafe mode: run this on %s, or add --force", c.Target.Node, n.Successors.Names()[0])
	case !c.Force && r.Origin.Seal != "" && r.Expects(c.Target.Node) && r.Involves(c.Target):
		return r, refuse(Unacceptable, "%s may be healthy and still using the previous, sealed ledger: restart its daemon with the new configuration, or add --force", c.Target.Node)
	}
	if f, open := r.OpenFence(c.Target.Node); open && r.underway(f, c.Boot, "", c.Rival) {
		return r, refuse(Busy, "%v is fencing %v", f.By, f.Target)
	}
	r = r.settle(c.Target.Node) // the operator wants it off, so no power cycle switches it on
	return r.withFence(Fence{Target: c.Target, By: c.Boot, State: FenceOpen, Operator: c.Operator, Reason: c.Reason, At: c.At}), nil
}

// Stands reports whether the order is still this fencer's to carry out: for the last look at the ledger, right before an
// irreversible command.
func (c Order) Stands(r Record) bool {
	f, open := r.OpenFence(c.Target.Node)
	return open && f.By == c.Boot && f.Target == c.Target && f.Group == "" && r.Current(c.Boot)
}

// Stands reports the same of a shot for a group: the lease alone doesn't say what became of the suspect since the last beat. It may
// have come back with a new boot, and hold something by now.
func (c Intent) Stands(r Record) bool {
	g := r.Groups[c.Group]
	return g.Holder == c.Boot && g.Epoch == c.Epoch && g.Suspect == c.Suspect
}

func (c Unfence) apply(r Record) (Record, error) {
	n := r.Nodes[c.Target.Node]
	_, open := r.OpenFence(c.Target.Node)
	switch {
	case c.Operator == "":
		return r, refuse(Unacceptable, "unfencing a node needs an operator")
	case c.Target.IsZero() || n.Boot != c.Target:
		return r, refuse(Stale, "%v is not the newest boot of %s (%v is)", c.Target, c.Target.Node, n.Boot)
	case n.Fenced:
		return r, refuse(FencedBoot, "%v was fenced and has not rebooted yet: power the node on, then unfence it", c.Target)
	case !n.Barred:
		return r, refuse(Unacceptable, "%s is not fenced", c.Target.Node)
	case open:
		return r, refuse(Busy, "%s is being fenced", c.Target.Node)
	}
	n.Barred = false
	r = r.withNode(c.Target.Node, n)
	return r.withFence(Fence{Target: c.Target, By: Boot{Node: c.Node}, State: FenceLifted, Operator: c.Operator, At: c.At}), nil
}

// dropOrders closes the orders that an earlier process of a boot, or a former boot of its node, left
// open: nobody carries them out any more.
func (r Record) dropOrders(by Boot) Record {
	for _, f := range r.Fences {
		same := f.By == by || r.AtLeast(withMachines) && f.By.Node == by.Node
		if f.State == FenceOpen && same && f.Group == "" {
			f.State, f.Outcome, f.Detail = FenceFailed, "unknown", "the fencer's daemon was restarted before the fence had a result"
			r = r.withFence(f)
		}
	}
	return r
}

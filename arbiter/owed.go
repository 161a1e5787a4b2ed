package arbiter

import "fmt"

// A power-off that may need undoing is recorded before its command is sent, in the target's
// [PowerCycle]. So any member can switch the machine on again, whatever becomes of the fencing node.

// Then says whether a machine is switched on again after a fence has cut its power.
type Then string

// A fence that is no longer needed before it has a result is undone with each of these.
const (
	// ThenRestore switches the machine on as soon as no fence needs it off, because it did nothing wrong.
	ThenRestore Then = ""
	// ThenOn switches the machine on after the failover.
	ThenOn Then = "on"
	// ThenOff leaves the machine off, unless it had rebooted before it lost its power.
	ThenOff Then = "off"
)

// PowerCut describes the power-off commands for which power is owed.
type PowerCut struct {
	// Target, Group, Epoch, Operator and Reason are those of the [Fence] that sent the last command.
	Target   Boot   `json:"target"`
	Group    string `json:"group,omitempty"`
	Epoch    uint64 `json:"epoch,omitempty"`
	Operator string `json:"operator,omitempty"`
	Reason   string `json:"reason,omitempty"`

	Then Then `json:"then,omitempty"`
	// Devices has a bit for each fence device that got a command, in the order of the configuration.
	Devices uint64 `json:"devices,omitempty"`
	// Confirmed says that the machine was confirmed off after the last command. Until then, a device
	// may still obey.
	Confirmed bool `json:"confirmed,omitempty"`
}

// IsZero reports whether no command is described.
func (c PowerCut) IsZero() bool { return c == PowerCut{} }

// belongsTo reports whether the command was sent for this fence.
func (c PowerCut) belongsTo(f Fence) bool {
	sameOrder := f.Operator == c.Operator && (c.Operator == "" || f.Reason == c.Reason)
	return f.Target == c.Target && f.Group == c.Group && f.Epoch == c.Epoch && sameOrder
}

// Owe records that a fence is about to cut the power of a machine that was not found off. The fence
// must be open, so a proposal that arrives late can't undo what an operator has ordered since.
type Owe struct {
	Boot Boot     `json:"boot"` // the fencing node
	Cut  PowerCut `json:"cut"`
}

// Actor is the node in whose name the command acts.
func (c Owe) Actor() string { return c.Boot.Node }

func (c Owe) String() string {
	text := fmt.Sprintf("note of %v that it cuts the power of %v", c.Boot, c.Cut.Target)
	if c.Cut.Then == ThenRestore {
		return text + ", and restores it"
	}
	return text + ", then " + string(c.Cut.Then)
}

func (c Owe) apply(r Record) (Record, error) {
	if err := registered(r, c.Boot); err != nil {
		return r, err
	}
	node := c.Cut.Target.Node
	if f, open := r.OpenFence(node); !open || f.By != c.Boot || !c.Cut.belongsTo(f) {
		return r, refuse(NotYours, "%v is not fencing %v", c.Boot, c.Cut.Target)
	}
	n := r.Nodes[node]
	n.Cycle = n.Cycle.With(c)
	return r.withNode(node, n), nil
}

// With returns the record of owed power after another power-off command. The earlier commands are
// undone with it, or not at all.
func (p PowerCycle) With(c Owe) PowerCycle {
	cut := c.Cut
	cut.Devices, cut.Confirmed = cut.Devices|p.Cut.Devices, false
	p.By, p.Owed, p.Cut = c.Boot.Node, true, cut
	p.Serial++
	return p
}

// After returns the record of owed power after an entry in the history of fences. n is the entry's
// target. The first match wins, and applying an entry again changes nothing.
func (p PowerCycle) After(f Fence, n Node) PowerCycle {
	switch {
	case p.Cut.IsZero():
	case f.Operator != "" && f.State != FenceLifted && !p.Cut.belongsTo(f): // an operator wants it off
		return p.settled()
	case f.State != FenceOff:
	case f.Evidence == OperatorAttested && f.Target.Kernel == n.Boot.Kernel: // or has switched it off
		return p.settled()
	case f.Evidence != PowerOffVerified:
	case p.StaysOff(n):
		return p.settled()
	case !p.Cut.Confirmed:
		p.Cut.Confirmed = true
		p.Serial++
	}
	return p
}

// StaysOff reports whether a node is left off if its fence turns out to be needed.
func (p PowerCycle) StaysOff(n Node) bool {
	return p.Cut.Then == ThenOff && n.Boot.Kernel == p.Cut.Target.Kernel
}

func (p PowerCycle) settled() PowerCycle {
	if p.Owed {
		p.Owed, p.Cut = false, PowerCut{}
		p.Serial++
	}
	return p
}

// owe notes that a node's power must be switched on again, whatever the configuration says.
func (r Record) owe(node, by string) Record {
	n := r.Nodes[node]
	n.Cycle.By, n.Cycle.Owed, n.Cycle.Cut.Then = by, true, ThenRestore
	n.Cycle.Serial++
	return r.withNode(node, n)
}

// settle notes that nobody is to switch a node's power on any more.
func (r Record) settle(node string) Record {
	return r.withPower(node, r.Nodes[node].Cycle.settled())
}

// cycleAfterTake is the record of a node that takes a group. Its last fence was not needed, so a device
// that obeys late would switch off a healthy holder.
func (r Record) cycleAfterTake(node string) PowerCycle {
	p := r.Nodes[node].Cycle
	if _, open := r.OpenFence(node); p.Cut.Then == ThenOff && !open {
		p.Cut.Then = ThenRestore
	}
	return p
}

// provedOff applies a fence's result to the power that its target is owed.
func (r Record) provedOff(f Fence) Record {
	n := r.Nodes[f.Target.Node]
	return r.withPower(f.Target.Node, n.Cycle.After(f, n))
}

func (r Record) withPower(node string, p PowerCycle) Record {
	n := r.Nodes[node]
	if n.Cycle == p {
		return r
	}
	n.Cycle = p
	return r.withNode(node, n)
}

// Suspects reports whether a group waits for any boot of a node to be confirmed stopped.
func (r Record) Suspects(node string) bool {
	for _, g := range r.Groups {
		if g.Suspect.Node == node {
			return true
		}
	}
	return false
}

package arbiter

import (
	"cmp"
	"fmt"
)

// OutOfService takes a node out of service, or puts it back. A node that is out of service hands
// over its groups, and takes none. The state outlasts restarts and reboots. No safety rule depends
// on it: it only tells the node itself which groups to ask for.
//
// From version 7 on, taking a node out also ends the power that it is owed, because somebody may be about
// to work on the machine. A later power-off is undone as usual. A drain doesn't use this command.
type OutOfService struct {
	Node     string `json:"node"` // the node whose daemon the operator asked
	Target   string `json:"target"`
	On       bool   `json:"on,omitempty"`
	Operator string `json:"operator"`
	Reason   string `json:"reason,omitempty"`
}

// Actor is the node in whose name the command acts.
func (c OutOfService) Actor() string { return c.Node }

func (c OutOfService) String() string {
	if c.On {
		return fmt.Sprintf("%s out of service, by %s", c.Target, c.Operator)
	}
	return fmt.Sprintf("%s online, by %s", c.Target, c.Operator)
}

func (c OutOfService) apply(r Record) (Record, error) {
	n, known := r.Nodes[c.Target]
	endsPower := c.On && n.Cycle.Owed && r.AtLeast(withStandbyOff)
	cycle, cycling := r.OpenCycle(c.Target)
	switch {
	case c.Operator == "":
		return r, refuse(Unacceptable, "taking a node out of service needs an operator")
	case !known:
		return r, refuse(Unacceptable, "%s was never registered", c.Target)
	case endsPower && cycling: // its proof needs the record of owed power
		return r, refuse(Busy, "%s is power-cycling %s: try again in a moment", cycle.By.Node, c.Target)
	case c.On == (n.OutOfService != "") && !endsPower:
		return r, refuse(Unacceptable, "%s is %s already", c.Target, map[bool]string{true: "out of service", false: "online"}[c.On])
	}
	n.OutOfService = ""
	if c.On {
		n.OutOfService = Brief(c.Operator + ": " + c.Reason)
	}
	if endsPower {
		n.Cycle = n.Cycle.settled()
	}
	return r.withNode(c.Target, n), nil
}

// withStandbyOff is the version of the ledger in which [OutOfService] ends owed power.
const withStandbyOff = 7

// keptOff reports whether a node is out of service, and is owed no power. The result of an earlier
// power-off command must not change that.
func (r Record) keptOff(node string) bool {
	n := r.Nodes[node]
	return n.OutOfService != "" && !n.Cycle.Owed && r.AtLeast(withStandbyOff)
}

// The drain lock lets one node at a time be updated. It is advice, like [OutOfService]: a node that has it
// may still take any group, so it blocks no failover, and no guarantee depends on it. It outlives
// reboots, and nothing in the ledger ends it but a [SetDrain].

// DrainState is how far a node's drain has come. It is "" without one.
type DrainState string

// The states, in their usual order. In all but the first, the node has the lock.
const (
	DrainWaiting    DrainState = "waiting"
	DrainSwitching  DrainState = "switching" // the node hands over its groups
	DrainRunning    DrainState = "running"   // the operator's command runs
	DrainRebooting  DrainState = "rebooting"
	DrainRecovering DrainState = "recovering" // the lock ends when the node is healthy
	DrainUnhealthy  DrainState = "unhealthy"  // the same, but that is overdue
	DrainFailed     DrainState = "failed"     // the command has failed, and an operator must act
	DrainAborted    DrainState = "aborted"    // a new holder did not serve, so the command was not run
)

// Locked reports whether a node in this state has the drain lock.
func (s DrainState) Locked() bool { return s != "" && s != DrainWaiting }

// Disrupts reports whether the node's services may stop at any moment.
func (s DrainState) Disrupts() bool {
	return s == DrainSwitching || s == DrainRunning || s == DrainRebooting
}

// Drain is a node's request for the drain lock, or its hold of it.
type Drain struct {
	// Serial counts the changes, so that a late command is stale.
	Serial uint64     `json:"serial,omitempty"`
	State  DrainState `json:"state,omitempty"`
	// Kernel is that of the node's boot when the state began.
	Kernel   string `json:"kernel,omitempty"`
	Operator string `json:"operator,omitempty"`
	Reason   string `json:"reason,omitempty"`
	Failure  string `json:"failure,omitempty"` // why it is failed, unhealthy or aborted
	// Failing is how many of the node's checks with a weight failed before it took the lock. Only
	// release 0.5.0 sets it.
	Failing int `json:"failing,omitempty"`
	// At is when the state began, by the proposer's wall clock in Unix milliseconds: for alerts only.
	At int64 `json:"at,omitempty"`
}

// DrainLock returns the node that has the drain lock, or "".
func (r Record) DrainLock() (string, Drain) {
	for name, n := range r.Nodes {
		if n.Drain.State.Locked() {
			return name, n.Drain
		}
	}
	return "", Drain{}
}

// SetDrain changes the state of a node's drain. Another node may only end it.
type SetDrain struct {
	Node     string     `json:"node"`
	Target   string     `json:"target"`
	Seen     uint64     `json:"seen"` // [Drain.Serial]
	State    DrainState `json:"state,omitempty"`
	Operator string     `json:"operator,omitempty"`
	Reason   string     `json:"reason,omitempty"`
	Failure  string     `json:"failure,omitempty"`
	Failing  int        `json:"failing,omitempty"`
	At       int64      `json:"at,omitempty"`
}

// Actor is the node in whose name the command acts.
func (c SetDrain) Actor() string { return c.Node }

func (c SetDrain) String() string {
	return fmt.Sprintf("drain of %s: %s", c.Target, cmp.Or(c.State, "ended"))
}

func (c SetDrain) apply(r Record) (Record, error) {
	n, known := r.Nodes[c.Target]
	switch holder, _ := r.DrainLock(); {
	case !known:
		return r, refuse(Unacceptable, "%s was never registered", c.Target)
	case c.State != "" && c.Node != c.Target:
		return r, refuse(Unacceptable, "only %s itself can ask for its drain", c.Target)
	case c.Seen != n.Drain.Serial:
		return r, refuse(Stale, "the drain of %s has changed meanwhile", c.Target)
	case c.State.Locked() && holder != "" && holder != c.Target:
		return r, refuse(Busy, "%s has the drain lock", holder)
	}
	n.Drain = Drain{Serial: c.Seen + 1}
	if d := &n.Drain; c.State != "" {
		d.State, d.Kernel, d.Failing, d.At = c.State, n.Boot.Kernel, c.Failing, c.At
		d.Operator, d.Reason, d.Failure = Brief(c.Operator), Brief(c.Reason), Brief(c.Failure)
	}
	return r.withNode(c.Target, n), nil
}

package arbiter

import "fmt"

// withStandby is the version of the ledger that brought it.
const withStandby = 2

// Standby takes a node out of service, or back into it: a node on standby hands over what it holds, and
// takes nothing. That outlives its daemon and its boots. Who may hold what is safe without it, so it only tells
// the node itself what to wish for.
type Standby struct {
	Node     string `json:"node"` // the node whose daemon the operator asked
	Target   string `json:"target"`
	On       bool   `json:"on,omitempty"`
	Operator string `json:"operator"`
	Reason   string `json:"reason,omitempty"`
}

// Actor is the node in whose name the command acts.
func (c Standby) Actor() string { return c.Node }

func (c Standby) String() string {
	if c.On {
		return fmt.Sprintf("%s out of service, by %s", c.Target, c.Operator)
	}
	return fmt.Sprintf("%s online, by %s", c.Target, c.Operator)
}

func (c Standby) apply(r Record) (Record, error) {
	n, known := r.Nodes[c.Target]
	switch {
	case c.Operator == "":
		return r, refuse(Unacceptable, "taking a node out of service needs an operator")
	case !known:
		return r, refuse(Unacceptable, "%s was never registered", c.Target)
	case c.On == (n.Standby != ""):
		return r, refuse(Unacceptable, "%s is %s already", c.Target, map[bool]string{true: "out of service", false: "online"}[c.On])
	}
	n.Standby = ""
	if c.On {
		n.Standby = Brief(c.Operator + ": " + c.Reason)
	}
	return r.withNode(c.Target, n), nil
}

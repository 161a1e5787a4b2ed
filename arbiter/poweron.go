package arbiter

import "fmt"

// ReportPowerOn records that a node which this boot had fenced was powered on again, or that this
// failed. It is only for the history: the fenced boot is over, whatever becomes of its machine.
type ReportPowerOn struct {
	Boot   Boot   `json:"boot"` // the fencer
	Target Boot   `json:"target"`
	On     bool   `json:"on"` // the devices read on
	Method string `json:"method,omitempty"`
	Detail string `json:"detail,omitempty"`
	Group  string `json:"group,omitempty"` // the group that was up again; "" for an operator's order
	Epoch  uint64 `json:"epoch,omitempty"`
	// Operator ordered it, for Reason; both are empty when the rule did.
	Operator string `json:"operator,omitempty"`
	Reason   string `json:"reason,omitempty"`
	At       int64  `json:"at,omitempty"`
}

// Actor is the node in whose name the command acts.
func (c ReportPowerOn) Actor() string { return c.Boot.Node }

func (c ReportPowerOn) String() string {
	if c.On {
		return fmt.Sprintf("power on %v by %v: on", c.Target, c.Boot)
	}
	return fmt.Sprintf("power on %v by %v: not on", c.Target, c.Boot)
}

func (c ReportPowerOn) apply(r Record) (Record, error) {
	if err := registered(r, c.Boot); err != nil {
		return r, err
	}
	if _, open := r.OpenFence(c.Target.Node); open {
		return r, refuse(Busy, "%s is being fenced", c.Target.Node)
	}
	if _, proved := r.ProvedOff(c.Boot, c.Target); !proved {
		return r, refuse(NotYours, "%v did not fence %v, or has already reported the result", c.Boot, c.Target)
	}
	f := Fence{
		Target: c.Target, By: c.Boot, Group: c.Group, Epoch: c.Epoch, State: FenceOn, Method: c.Method, Outcome: "on",
		Detail: c.Detail, Operator: c.Operator, Reason: c.Reason, At: c.At,
	}
	if !c.On {
		f.State, f.Outcome = FenceLeftOff, "not-on"
	}
	return r.withFence(f), nil
}

// ProvedOff is the fence in which a boot proved another off, unless something became of its target
// since.
func (r Record) ProvedOff(by, target Boot) (Fence, bool) {
	for i := len(r.Fences) - 1; i >= 0; i-- {
		if f := r.Fences[i]; f.Target == target {
			return f, f.By == by && f.State == FenceOff && f.Evidence == PowerOffVerified
		}
	}
	return Fence{}, false
}

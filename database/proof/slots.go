package proof

import (
	"cmp"
	"strings"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// SlotReport is [dbstate.Slots] as a daemon reports it.
type SlotReport struct {
	Names        string `json:"names,omitempty"`
	Logical      bool   `json:"logical,omitempty"`
	HasCopies    bool   `json:"has_copies,omitempty"`
	Copying      bool   `json:"copying,omitempty"`
	Remedy       string `json:"remedy,omitempty"`
	NeedsRestart bool   `json:"needs_restart,omitempty"`
	// Requests has each node's newest request for a check. The primary's slots were read after all of them.
	Requests map[string]uint64 `json:"requests,omitempty"`
}

// NewSlotReport reports a check's slots.
func NewSlotReport(s dbstate.Slots, requests map[string]uint64) *SlotReport {
	names := arbiter.Brief(strings.Join(s.Names, ", "))
	return &SlotReport{names, s.Logical, s.HasCopies, s.Copying, arbiter.Brief(s.Remedy), s.NeedsRestart, requests}
}

// Answers reports whether the slots were read after a node's request. A member that reports no
// slots has nothing to wait for.
func (r *SlotReport) Answers(node string, request uint64) bool {
	return r == nil || r.Requests[node] >= request
}

// IsCopying reports whether a replica is still getting its copies.
func (r *SlotReport) IsCopying() bool { return r != nil && r.Copying }

// IsLogical reports whether a logical slot is among the names.
func (r *SlotReport) IsLogical() bool { return r != nil && r.Logical }

// whyIncomplete names the slots that a replica can't copy, or is "".
func (r *SlotReport) whyIncomplete() string {
	if r == nil || r.Names == "" || r.Copying {
		return ""
	}
	return losesSlots + r.Names
}

const losesSlots = "a switchover or a failover loses these replication slots: "

// GuardsSlots reports whether the primary's slots can keep the group from moving to a node. A
// primary that is stopping or failing may always hand over, because its consumers get nothing there.
func (k Known) GuardsSlots(to string) bool {
	primary := k.primarySide()
	broken := k.primaryIsStoppingOrDown() || primary.Leaves() || primary.Ails() || primary.RefusesEverybody()
	return to != primary.Node && !broken && (primary.Slots != nil || primary.LeavesBehind != "")
}

// AwaitedSlotReport returns the member whose answer to a node's request a move must wait for, or "".
// The target's answer matters only if the primary has slots, or the target has copies of dropped ones.
func (k Known) AwaitedSlotReport(to, node string, request uint64) string {
	primary, target := k.primarySide(), k.Side(to)
	hasSlots := primary.Slots != nil && primary.Slots.Names != "" || target.Slots != nil && target.Slots.HasCopies
	switch {
	case !k.GuardsSlots(to):
	case !primary.Slots.Answers(node, request):
		return primary.Node
	case hasSlots && target.Receiving && !target.Slots.Answers(node, request):
		return to
	}
	return ""
}

// SlotLoss names the slots that a planned move to a node would lose, or is zero. With pending, that
// node is copying them.
func (k Known) SlotLoss(to string) (why problem.Problem, pending bool) {
	primary, target := k.primarySide(), k.Side(to)
	why = problem.Problem{Code: problem.SlotNotCopied, Node: to}
	switch {
	case !k.GuardsSlots(to) || primary.Slots != nil && primary.Slots.Names == "":
	case target.Slots != nil && target.Slots.Names != "":
		why.What = losesSlots + target.Slots.Names
		why.Remedy = cmp.Or(target.Slots.Remedy, "wait until "+to+" has copied them; solevip db status there says more")
		return why, target.Slots.Copying
	case target.Slots != nil || !target.Up:
	case primary.Slots == nil: // release 0.5.0 names only logical slots
		why.What, why.Remedy = primary.LeavesBehind, "upgrade solevip on "+to
		return why, false
	case primary.Slots.Names != "":
		why.What, why.Remedy = losesSlots+primary.Slots.Names, "upgrade solevip on "+to
		return why, false
	}
	return problem.Problem{}, false
}

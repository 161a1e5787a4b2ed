package proof

import (
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// maxSlots bounds the list in a report, which every beat carries.
const maxSlots = 100

// SlotReport is what a daemon reports of the users' replication slots on its server.
type SlotReport struct {
	dbstate.Slots
	// Requests has each node's newest request for a check. The list was read after all of them.
	Requests map[string]uint64 `json:"requests,omitempty"`
}

// NewSlotReport reports a check's slots. If they are too many, it leaves out those first that the
// servers copy, because [Facts.Loses] covers them too.
func NewSlotReport(slots dbstate.Slots, requests map[string]uint64) *SlotReport {
	list := slices.DeleteFunc(slices.Clone(slots.List), func(s dbstate.Slot) bool { return s.Copied })
	unlisted := max(0, len(list)-maxSlots)
	list = append(list, slices.DeleteFunc(slices.Clone(slots.List), func(s dbstate.Slot) bool { return !s.Copied })...)
	return &SlotReport{dbstate.Slots{List: list[:min(len(list), maxSlots)], Unlisted: unlisted}, requests}
}

// Answers reports whether the slots were read after a node's request. A member that reports no
// slots has nothing to wait for.
func (r *SlotReport) Answers(node string, request uint64) bool {
	return r == nil || r.Requests[node] >= request
}

// withoutPositions leaves out what changes with every write.
func (r *SlotReport) withoutPositions() *SlotReport {
	if r == nil {
		return nil
	}
	out := *r
	out.List = slices.Clone(r.List)
	for i := range out.List {
		out.List[i].From = 0
	}
	return &out
}

// GuardsSlots reports whether the primary's slots can keep the group from moving to a node. A
// primary that is stopping or failing may always hand over, because its consumers get nothing there.
func (k Known) GuardsSlots(to string) bool {
	primary := k.primarySide()
	broken := k.primaryIsStoppingOrDown() || primary.Leaves() || primary.Ails() || primary.RefusesEverybody()
	return to != primary.Node && !broken && (primary.Slots != nil || primary.LeavesBehind != "")
}

// SlotLoss names the slots that a planned move to a node would lose, or is zero. With pending, the
// servers may yet copy all of them.
func (k Known) SlotLoss(to string) (why problem.Problem, pending bool) {
	primary, target := k.primarySide(), k.Side(to)
	switch {
	case !k.GuardsSlots(to):
		return why, false
	case primary.Slots == nil: // release 0.5.0 names only logical slots
		why = problem.Problem{Code: problem.SlotNotCopied, Node: to, What: primary.LeavesBehind}
		why.Remedy = "drop the slots on " + primary.Node + " if nothing needs them"
		return why, false
	}
	lost := slices.DeleteFunc(slices.Clone(primary.Slots.List), func(s dbstate.Slot) bool {
		if target.Slots == nil {
			return s.Copied // release 0.5.0 reports those in Loses
		}
		return target.Slots.Serves(s)
	})
	var names []string
	for _, s := range lost {
		names = append(names, s.Name)
	}
	if n := primary.Slots.Unlisted; n > 0 {
		names = append(names, fmt.Sprintf("%d that solevip can't compare", n))
	}
	if len(names) == 0 {
		return why, false
	}
	why = problem.Problem{
		Code: problem.SlotNotCopied, Node: to, Remedy: slotRemedy(lost, primary.Node, to),
		What: "a switchover or a failover loses these replication slots: " + strings.Join(names, ", "),
	}
	return why, primary.Slots.Unlisted == 0 && (len(lost) == 0 || lost[0].Copied) // those are listed last
}

// slotRemedy is the way out for the first of the lost slots.
func slotRemedy(lost []dbstate.Slot, primary, to string) string {
	if len(lost) == 0 {
		return "drop the slots on " + primary + " that nothing needs"
	}
	slot := lost[0]
	drop := fmt.Sprintf("; if nothing needs it, on %s: SELECT pg_drop_replication_slot('%s')", primary, slot.Name)
	switch {
	case slot.Copied:
		return "wait until PostgreSQL has copied " + slot.Name + ", within 30 s after its consumer has advanced" + drop
	case slot.Decodes != "":
		return "PostgreSQL 17 and later keep " + slot.Name + " if it has failover = true" + drop
	}
	return fmt.Sprintf("to keep %s, run SELECT pg_create_physical_replication_slot('%[1]s', true) on %s, "+
		"and let its consumer catch up", slot.Name, to) + drop
}

package proof

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/arbiter"
)

func knownWithSlots(primary Facts, target *SlotReport) Known {
	c := cluster{group: arbiter.Group{Data: arbiter.Data{Primary: "db1", Standby: "db2"}}}
	c.Primary = Side{Node: "db1", Facts: primary, Reports: true}
	c.Standby = Side{Node: "db2", Facts: Facts{Up: true, Receiving: true, Slots: target}, Reports: true}
	return c.known()
}

func servingSlots(names string, request uint64) Facts {
	report := &SlotReport{Names: names, Requests: map[string]uint64{"arb": request}}
	return Facts{Up: true, Writable: true, Slots: report}
}

func TestWhichSlotsAMoveLoses(t *testing.T) {
	serving, lacking := servingSlots("barman, cdc", 0), &SlotReport{Names: "cdc"}
	stopping := serving
	stopping.Stopped = true
	older := Facts{Up: true, Writable: true, LeavesBehind: "plain"}
	for name, row := range map[string]struct {
		primary Facts
		target  *SlotReport
		lost    string
		pending bool
	}{
		"no slots":                       {servingSlots("", 0), new(SlotReport), "", false},
		"a kind of server without slots": {Facts{Up: true, Writable: true}, nil, "", false},
		"the target has its copies":      {serving, new(SlotReport), "", false},
		"the target is copying":          {serving, &SlotReport{Names: "cdc", Copying: true}, ": cdc", true},
		"the target can't copy":          {serving, lacking, ": cdc", false},
		"the slot was just dropped":      {servingSlots("", 0), lacking, "", false},
		"the primary is down":            {Facts{Slots: serving.Slots}, lacking, "", false},
		"the primary is being stopped":   {stopping, lacking, "", false},
		"the target runs 0.5.0":          {serving, nil, ": barman, cdc", false},
		"the primary runs 0.5.0":         {older, new(SlotReport), "", false},
		"both run 0.5.0":                 {older, nil, "plain", false},
	} {
		known := knownWithSlots(row.primary, row.target)
		why, pending := known.SlotLoss("db2")
		if why.IsZero() != (row.lost == "") || !strings.HasSuffix(why.What, row.lost) || pending != row.pending {
			t.Errorf("%s: %+v, pending: %v", name, why, pending)
		}
		if why, _ := known.SlotLoss("db1"); !why.IsZero() {
			t.Errorf("%s: staying loses %v", name, why)
		}
	}
}

func TestWhoseSlotsAMoveWaitsFor(t *testing.T) {
	for name, row := range map[string]struct {
		primary Facts
		target  uint64
		awaited string
	}{
		"the primary's list is old":           {servingSlots("", 1), 2, "db1"},
		"without slots, the target's is moot": {servingSlots("", 2), 1, ""},
		"the target's comparison is old":      {servingSlots("cdc", 2), 1, "db2"},
		"both have answered":                  {servingSlots("cdc", 2), 2, ""},
	} {
		known := knownWithSlots(row.primary, servingSlots("", row.target).Slots)
		if got := known.AwaitedSlotReport("db2", "arb", 2); got != row.awaited {
			t.Errorf("%s: it waits for %q", name, got)
		}
	}
}

func TestAMoveWaitsForTheCopyOfTheLastDroppedSlot(t *testing.T) {
	known := knownWithSlots(servingSlots("", 2), &SlotReport{HasCopies: true, Requests: map[string]uint64{"arb": 1}})
	if got := known.AwaitedSlotReport("db2", "arb", 2); got != "db2" {
		t.Errorf("it waits for %q", got)
	}
}

func TestANewSlotOrAnswerIsAnnouncedAtOnce(t *testing.T) {
	was := servingSlots("a", 1).Gist()
	if was == servingSlots("b", 1).Gist() || was == servingSlots("a", 2).Gist() {
		t.Error("the gist ignores a slot or an answer")
	}
}

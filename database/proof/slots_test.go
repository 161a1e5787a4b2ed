package proof

import (
	"fmt"
	"strings"
	"testing"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
)

func reportOf(slots ...dbstate.Slot) *SlotReport {
	return NewSlotReport(dbstate.Slots{List: slots}, nil)
}

func TestWhichSlotsAMoveLoses(t *testing.T) {
	barman := func(from uint64) dbstate.Slot { return dbstate.Slot{Name: "barman", From: from} }
	cdc := dbstate.Slot{Name: "cdc", Decodes: "5 pgoutput", From: 70, Copied: true}
	synced := dbstate.Slot{Name: "cdc", Decodes: "5 pgoutput", Copied: true}
	serving := func(slots ...dbstate.Slot) Facts { return Facts{Up: true, Writable: true, Slots: reportOf(slots...)} }
	stopping := serving(barman(50))
	stopping.Stopped = true
	older := Facts{Up: true, Writable: true, LeavesBehind: "plain"}
	var many []dbstate.Slot
	for i := range maxSlots + 2 {
		many = append(many, dbstate.Slot{Name: fmt.Sprint("s", i)})
	}
	for name, row := range map[string]struct {
		primary Facts
		target  *SlotReport
		lost    string
		pending bool
	}{
		"no slots":                        {serving(), reportOf(), "", false},
		"a kind of server without slots":  {Facts{Up: true, Writable: true}, nil, "", false},
		"the target lacks it":             {serving(barman(50)), reportOf(), ": barman", false},
		"the target has it":               {serving(barman(50)), reportOf(barman(50)), "", false},
		"the target's is ahead":           {serving(barman(50)), reportOf(barman(51)), ": barman", false},
		"the primary's was never used":    {serving(barman(0)), reportOf(barman(51)), "", false},
		"the target's is of another kind": {serving(cdc), reportOf(dbstate.Slot{Name: "cdc"}), ": cdc", true},
		"it is not copied yet":            {serving(cdc), reportOf(), ": cdc", true},
		"it is copied":                    {serving(cdc), reportOf(synced), "", false},
		"only one will be copied":         {serving(cdc, barman(50)), reportOf(), ": barman, cdc", false},
		"too many to compare":             {serving(many...), reportOf(many...), "can't compare", false},
		"the primary is down":             {Facts{Slots: reportOf(barman(50))}, reportOf(), "", false},
		"the primary is being stopped":    {stopping, reportOf(), "", false},
		"the target runs 0.5.0":           {serving(cdc, barman(50)), nil, ": barman", false},
		"the primary runs 0.5.0":          {older, reportOf(), "plain", false},
	} {
		c := cluster{group: arbiter.Group{Data: arbiter.Data{Primary: "db1", Standby: "db2"}}}
		c.Primary = Side{Node: "db1", Facts: row.primary, Reports: true}
		c.Standby = Side{Node: "db2", Facts: Facts{Up: true, Slots: row.target}, Reports: true}
		why, pending := c.known().SlotLoss("db2")
		if why.IsZero() != (row.lost == "") || !strings.HasSuffix(why.What, row.lost) || pending != row.pending {
			t.Errorf("%s: %+v, pending: %v", name, why, pending)
		}
		if why, _ := c.known().SlotLoss("db1"); !why.IsZero() {
			t.Errorf("%s: staying loses %v", name, why)
		}
	}
}

func TestOnlyANewSlotOrAnswerIsAnnouncedAtOnce(t *testing.T) {
	gist := func(name string, from, request uint64) string {
		slots := dbstate.Slots{List: []dbstate.Slot{{Name: name, From: from}}}
		return Facts{Slots: NewSlotReport(slots, map[string]uint64{"arb": request})}.Gist()
	}
	if was := gist("a", 1, 1); was != gist("a", 2, 1) || was == gist("b", 1, 1) || was == gist("a", 1, 2) {
		t.Error("the gist must ignore positions, and nothing else")
	}
}

package slotsync

import (
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

func logicalAt(confirmed wal.LSN) slot {
	return slot{name: "cdc", decodes: "5 pgoutput", restart: 10, confirmed: confirmed, catalogXmin: 700}
}

// newView is a standby with a new copy at 100, whose consumer is at 200.
func newView(major int) *standbyView {
	v := &standbyView{now: time.Unix(1000, 0), oldestWAL: func() wal.LSN { return 0 }}
	v.here = server{major: major, at: 900, segment: 1 << 20, slots: []slot{logicalAt(100)}}
	v.here.Settings = pgsql.Row{
		"wal_level": "logical", "max_replication_slots": "10", "primary_slot_name": "x", "max_slot_wal_keep_size": "64",
	}
	v.primary = primary{timeline: "1", at: 900, slots: []slot{logicalAt(200)}}
	v.record = record{Timeline: "1", Copies: map[string]stage{"cdc": begun}}
	return v
}

// step plans as the next check does, and then as its task, which writes the record.
func (v *standbyView) step() standbyPlan {
	v.now = v.now.Add(time.Second)
	v.progress = planStandby(*v).progress
	p := planStandby(*v)
	v.record, v.progress = p.record, p.progress
	return p
}

func (v *standbyView) keepsSlot() bool {
	r := planPromotion(v.record, v.here, false, v.now)
	return len(r.Doomed)+len(r.Losses) == 0
}

func TestAPromotionKeepsACopyOnlyWithItsCatalogRows(t *testing.T) {
	v := newView(15)
	for _, row := range []struct {
		what   string
		change func()
		keeps  bool
	}{
		{"the primary keeps no rows", func() { v.here.slots[0].confirmed = 200 }, false},
		{"only the idle slot keeps the older rows", func() { v.primary.keepsRowsFrom = 701 }, true},
		{"the consumer went on, and only newer rows are kept", func() { v.primary.slots[0].confirmed = 300 }, false},
		{"the rows are kept too late", func() { v.primary.keepsRowsFrom = 700 }, false},
		{"the copy is there", func() { v.here.slots[0].confirmed, v.primary.slots[0].confirmed = 300, 400 }, true},
		{"the consumer goes on", func() { v.primary.slots[0].confirmed = 500 }, true},
		{"another member is the primary", func() { v.primary.timeline = "2" }, false},
		{"the copy has reached its slot", func() { v.here.slots[0].confirmed = 500 }, true},
		{"the feedback has ended", func() { v.primary.keepsRowsFrom = 0 }, false},
	} {
		row.change()
		if v.step(); v.keepsSlot() != row.keeps {
			t.Fatalf("%s: the promotion keeps the slot: %v", row.what, !row.keeps)
		}
	}
}

func TestACopyAheadOfItsConsumerCostsARestartLast(t *testing.T) {
	v := newView(17)
	v.here.slots[0].confirmed = 300
	for range consumerTime / time.Second {
		if p := v.step(); len(p.plant) > 0 || v.keepsSlot() {
			t.Fatalf("at %v: %+v", v.now.Unix(), p)
		}
	}
	if p := v.step(); len(p.plant) != 1 {
		t.Errorf("the consumer stays behind, and the plan is %+v", p)
	}
	v.primary.slots[0].confirmed, v.here.slots[0].confirmed = 400, 400
	if p := v.step(); len(p.plant) > 0 || !v.keepsSlot() {
		t.Errorf("the consumer has passed the copy, and the plan is %+v", p)
	}
}

func TestACopyGoesWhenItsSlotHasChanged(t *testing.T) {
	for name, change := range map[string]func(*standbyView){
		"dropped":        func(v *standbyView) { v.primary.slots = nil },
		"another plugin": func(v *standbyView) { v.primary.slots[0].decodes = "5 wal2json" },
		"two-phase":      func(v *standbyView) { v.primary.slots[0].twoPhase = true },
		"made from an old one": func(v *standbyView) {
			v.primary.slots[0].restart, v.primary.slots[0].confirmed = 5, 50
		},
		"invalidated here": func(v *standbyView) { v.here.slots[0].invalid = true },
		"a delay":          func(v *standbyView) { v.here.Settings["recovery_min_apply_delay"] = "60000" },
	} {
		v := newView(17)
		v.step()
		change(v)
		p, r := v.step(), planPromotion(v.record, v.here, true, v.now)
		if !slices.Equal(p.drop, []string{"cdc"}) || !slices.Equal(r.Doomed, p.drop) {
			t.Errorf("%s: the standby drops %q, and a promotion %q", name, p.drop, r.Doomed)
		}
	}
}

func TestNoCopyKeepsAServerFromStarting(t *testing.T) {
	for why, setting := range map[obstacle][2]string{
		noRoom: {"max_replication_slots", "0"}, lowLevel: {"wal_level", "replica"},
		noOwnSlot: {"primary_slot_name", ""},
	} {
		v := newView(15)
		v.here.slots, v.here.Settings[setting[0]] = nil, setting[1]
		for range 10 {
			if p := v.step(); len(p.plant) > 0 || p.lacks["cdc"] != why {
				t.Fatalf("%s: %+v", setting[0], p)
			}
		}
	}
}

func TestAFormerPrimarySparesASlotThatWasMadeAfterItsDemotion(t *testing.T) {
	v := newView(17)
	v.record, v.primary.slots = record{Primary: true, Former: &[]string{"cdc"}}, nil
	v.here.slots = append(v.here.slots, slot{name: "own"})
	if p := v.step(); !slices.Equal(p.drop, []string{"cdc"}) {
		t.Errorf("it drops %q", p.drop)
	}
}

func TestWhichConsumerMayContinue(t *testing.T) {
	const start = `START_REPLICATION SLOT "cdc" LOGICAL `
	for name, row := range map[string]struct {
		command   string
		confirmed wal.LSN
		exact     bool
		returned  bool
		alert     cause
	}{
		"it is away":                   {"", 0x80, false, false, ""},
		"it is at the fork":            {start + "0/100", 0x80, false, true, ""},
		"it is past the fork":          {start + "0/101 (publication_names 'a')", 0x80, true, true, diverged},
		"a subscriber without any row": {start + "0/0 (publication_names 'a')", 0x80, false, true, ""},
		"it names no position":         {start + "0/0", 0x80, false, true, unchecked},
		"it came and went":             {"", 0x200, false, true, unchecked},
		"it came after a switchover":   {"", 0x200, true, true, ""},
	} {
		w := watch{Fork: 0x100, Confirmed: 0x80, Exact: row.exact}
		returned, alert := w.judge(slot{command: row.command, confirmed: row.confirmed})
		if returned != row.returned || alert != row.alert {
			t.Errorf("%s: returned %v, alert %q", name, returned, alert)
		}
	}
}

func TestAWatchOutlastsTheNextMove(t *testing.T) {
	v := newView(17)
	v.here.slots[0].confirmed = 200
	v.primary.record.Watched = map[string]watch{"cdc": {Fork: 250}}
	v.step()
	if w := planPromotion(v.record, v.here, true, v.now).Watched["cdc"]; w != (watch{Fork: 250, Confirmed: 200}) {
		t.Errorf("the watch is %+v", w)
	}
}

package control

import (
	"errors"
	"testing"
	"time"
)

func TestDivergedFormerPrimaryMayBeTheOnlyCopy(t *testing.T) {
	for name, row := range map[string]struct {
		change string
		want   bool
	}{
		"more tables":                 {"", true},
		"as many":                     {"server Tables: {count: 3}", false},
		"the primary has not counted": {"db2 tables: {count: 0, to: 0}", false},
		"its loss was accepted":       {"ledger Data: {Clean: false}", false},
	} {
		p := &player{t: t, now: time.Hour, lastReported: map[string]string{}}
		p.m.replica.errant.Err = errors.New("errant")
		for _, line := range []string{"standby",
			`ledger Data: {Standby: "", Former: "db1", Clean: true, Position: "7"}`,
			"server Connected: false, Tables: {count: 4}", "db2 tables: {count: 3, from: 60, to: 70}", row.change, "wait 1s"} {
			p.play(line)
		}
		if got := p.m.collectFacts(p.now).OnlyCopy; got != row.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

package operator

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/failback"
	"github.com/solevip/solevip/database/proof"
)

func TestOnlyALogicalSlotKeepsAGroupOnFailingChecks(t *testing.T) {
	physical := proof.SlotReport{Names: "barman"}
	logical := proof.SlotReport{Names: "debezium", Logical: true}
	for _, row := range []struct {
		slot    proof.SlotReport
		failing int
		waits   bool
	}{{physical, 0, true}, {physical, 1, false}, {logical, 0, true}, {logical, 1, true}} {
		synctest.Test(t, func(t *testing.T) {
			snap := threeMembers(func(f *proof.Facts, _ *arbiter.Node) { f.Slots = &row.slot })
			own := proof.Facts{Up: true, Writable: true}
			own.Slots = &row.slot
			primary := snap.Cluster.Record.Nodes["db1"]
			primary.Servers = arbiter.Servers(map[string]arbiter.Served{"db": {RunID: "1", Facts: own.String()}})
			snap.Cluster.Record.Nodes["db1"] = primary

			loop := &deafLoop{fixedLoop: fixedLoop{snap: snap}}
			facts := failback.Facts{Config: snap.Group("db").Config, Holder: "db1"}
			facts.Ranks = map[string]arbiter.Rank{"db1": {Failing: row.failing}, "db3": {Priority: 100}}
			move, obstacle := NewFailbacks(&Moves{Self: "db3", Loop: loop}, snap).Plan("db", facts)
			if row.waits != strings.Contains(obstacle.Why, row.slot.Names) || !row.waits && obstacle.Why != "" {
				t.Fatalf("%+v: the obstacle is %q", row, obstacle.Why)
			}
			if !row.waits {
				if err := move.Run(t.Context(), false); len(loop.wanted) == 0 {
					t.Errorf("%+v: the move did not begin: %v", row, err)
				}
			}
		})
	}
}

func TestAPinAcceptsTheCheckOfAReplicaThatTheMovePromotes(t *testing.T) {
	for replica, accepted := range map[bool]int{true: 1, false: 0} {
		snap := threeMembers(func(*proof.Facts, *arbiter.Node) {})
		g, target := snap.Group("db"), snap.Cluster.Record.Nodes["db2"]
		g.Config.Preempt, g.Config.Weighted, g.Config.Members = true, true, []string{"db1", "db2"}
		g.Config.Priority = map[string]uint8{"db1": 100, "db2": 90}
		target.Ranks = arbiter.Ranks(map[string]arbiter.Rank{"db": {Priority: 40, Failing: 1}},
			map[string][]arbiter.FailedCheck{"db": {{Name: "writable", Weighted: true, Replica: replica}}})
		snap.Cluster.Record.Nodes["db2"] = target
		if pin := pinFor(snap.Cluster, g, "db2", false); pin != (arbiter.Pin{Node: "db2", Failing: accepted}) {
			t.Errorf("replica %t: the pin is %+v", replica, pin)
		}
	}
}

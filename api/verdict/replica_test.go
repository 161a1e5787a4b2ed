package verdict

import (
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

func TestAReplicaOfPatroniTakesOverOnlyByAFailover(t *testing.T) {
	replica := func(n *Node) {
		n.Ineligible, n.Managers = map[string]string{"orders": "replica"}, map[string]string{"orders": "Patroni"}
	}
	for _, row := range []struct {
		name   string
		change change
		state  api.State
		cause  problem.Code
	}{
		{"all is well", func(*world) {}, api.StateReady, ""},
		{"without a ledger", func(w *world) { w.VRRP, w.Quorum, w.Self = true, false, "db2" }, api.StateReady, ""},
		{"the arbiter is gone", is("arb", IsSilent), api.StateNoFailover, problem.NoSpareVote},
		{"the primary is gone", is("db1", IsSilent), api.StateDown, problem.NotPromoted},
		{"all are replicas", func(w *world) { node("db1", replica)(w); w.Holder, w.Held = "", false }, api.StateDown, problem.NotPromoted},
	} {
		w := sound()
		node("db2", replica)(w)
		row.change(w)
		v, all := w.Forecast(&w.Group)
		ready := row.state == api.StateReady
		if v.State != row.state || v.Cause.Code != row.cause || v.Passing || (v.Manager == "Patroni") != ready {
			t.Errorf("%s: %#v", row.name, v)
		}
		if f := all[1]; f.CanTakeOver != ready || f.Handover != api.HandoverImpossible || f.Refusal.Code != problem.NotPromoted {
			t.Errorf("%s: %#v", row.name, f)
		}
	}
}

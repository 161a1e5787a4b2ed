package verdict

import (
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

func TestForecast(t *testing.T) {
	lags := func(w *world) { w.Members[1].HandoverData, w.Members[1].Synchronous = behind, true }
	rests := func(w *world) { w.Members[1].Resting = true }
	readers := func(w *world) { w.Readers, w.Members[1].FitOnceAlone = true, true }
	for name, row := range map[string]struct {
		changes  []change
		failover problem.Code
		handover api.Handover
		refused  bool
	}{
		"a healthy member":                {nil, "", api.HandoverPossible, false},
		"a planned move needs no fence":   {[]change{noPath}, problem.FencePathBroken, api.HandoverPossible, false},
		"or a spare vote":                 {[]change{is("arb", IsSilent)}, problem.NoSpareVote, api.HandoverPossible, false},
		"a failed start only warns":       {[]change{hookFails(1)}, problem.PromoteFailed, api.HandoverDoubtful, false},
		"unless the member still pauses":  {[]change{hookFails(1), rests, ineligible("db2", "no")}, problem.PromoteFailed, api.HandoverImpossible, true},
		"another configuration warns":     {[]change{func(w *world) { w.Members[1].OtherFile = true }}, problem.OtherFile, api.HandoverDoubtful, false},
		"a failed check refuses":          {[]change{ineligible("db2", "no")}, problem.NodeIneligible, api.HandoverImpossible, true},
		"a dead member":                   {[]change{is("db2", IsSilent)}, problem.NodeSilent, api.HandoverImpossible, true},
		"a sealed ledger":                 {[]change{sealed}, problem.LedgerSealed, api.HandoverImpossible, false},
		"the primary waits for a standby": {[]change{lags}, "", api.HandoverDelayed, true},
		"the primary takes the readers":   {[]change{readers, ineligible("db2", "db1 has them")}, "", api.HandoverPossible, true},
	} {
		w := sound()
		for _, change := range row.changes {
			change(w)
		}
		_, all := w.Forecast(&w.Group)
		if f := all[1]; f.Obstacle.Code != row.failover || f.Handover != row.handover || f.Refusal.IsZero() == row.refused {
			t.Errorf("%s: %+v", name, f)
		}
	}
}

func TestTheForecastAgreesWithEveryVerdict(t *testing.T) {
	for _, row := range verdicts {
		w := sound()
		for _, change := range row.changes {
			change(w)
		}
		v, all := w.Forecast(&w.Group)
		for _, f := range all {
			if f.CanTakeOver && v.State != api.StateReady || !f.CanTakeOver && f.Node == v.Successor {
				t.Errorf("%s: %+v", v.Text("orders", "is"), f)
			}
		}
	}
}

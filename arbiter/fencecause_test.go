package arbiter

import (
	"testing"

	"github.com/solevip/solevip/internal/problem"
)

func TestCausesAreReadFromTheDetailOfAnOlderReport(t *testing.T) {
	a, b := Boot{Node: "a", Kernel: "1", Incarnation: "1"}, Boot{Node: "b", Kernel: "1", Incarnation: "1"}
	causes := problem.ListFenceCauses(problem.NewFenceCause(1, "script /x", problem.FenceProgramFailed, "exit status 1: no answer"))
	for version, want := range map[int]problem.Code{2: problem.FenceNoAnswer, 3: problem.FenceProgramFailed} {
		r := Record{Version: version, Nodes: map[string]Node{"b": {Boot: b}}}
		for _, said := range []problem.FenceCauses{problem.ListFenceCauses(problem.FenceCause{Code: problem.FenceStillOn}), causes} {
			r = r.withFence(Fence{Target: a, By: b, Group: "db", State: FenceOpen})
			c := Report{Boot: b, Target: a, Group: "db", Method: "script /x", Outcome: "unknown",
				Detail: "level 1: script /x status: exit status 1: no answer"}
			if version > 2 {
				c.Causes = string(said)
			}
			var err error
			if r, err = c.apply(r); err != nil {
				t.Fatal(err)
			}
		}
		if got := r.Fences[0].Why().First(); len(r.Fences) != 1 || got.Code != want || got.Level != 1 || got.Device != "script /x" {
			t.Errorf("version %d: %#v of %d fences", version, got, len(r.Fences))
		}
	}
}

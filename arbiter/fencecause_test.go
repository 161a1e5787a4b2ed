package arbiter

import (
	"bytes"
	"testing"

	"github.com/solevip/solevip/internal/problem"
)

func TestCausesAreRecordedOnceEveryNodeCanReadThem(t *testing.T) {
	a, b := Boot{Node: "a", Kernel: "1", Incarnation: "1"}, Boot{Node: "b", Kernel: "1", Incarnation: "1"}
	causes := problem.ListFenceCauses(problem.NewFenceCause(1, "script /x", problem.FenceProgramFailed, "exit status 1: no answer"))
	for version, want := range map[int]problem.Code{2: problem.FenceNoAnswer, 3: problem.FenceProgramFailed} {
		r := Record{Version: version, Nodes: map[string]Node{"b": {Boot: b}}}
		for _, said := range []problem.FenceCauses{problem.ListFenceCauses(problem.FenceCause{Code: problem.FenceStillOn}), causes} {
			r = r.withFence(Fence{Target: a, By: b, Group: "db", State: FenceOpen})
			c := Report{Boot: b, Target: a, Group: "db", Method: "script /x", Outcome: "unknown", Detail: "level 1: script /x status: exit status 1: no answer", Causes: r.CausesToRecord(said)}
			if has := bytes.Contains(Encode(c), []byte("causes")); has != (version == 3) || r.Readable(c) != nil {
				t.Fatalf("version %d: %s", version, Encode(c))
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
	if (Record{Version: 2}).Readable(Report{Causes: string(causes)}) == nil {
		t.Error("an older node would get a field that it can't read")
	}
}

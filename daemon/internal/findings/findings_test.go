package findings

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

var boot = arbiter.Boot{Node: "db1", Kernel: "k", Incarnation: "i"}

func read(text string, n arbiter.Node) *api.Findings {
	return Of(&arbiter.Record{Nodes: map[string]arbiter.Node{"db1": n}, Findings: map[string]string{"db1": text}}, "db1")
}

func roundTrip(t testing.TB, f api.Findings) *api.Findings {
	t.Helper()
	text := Encode(f, nil, nil, boot)
	got := read(text, arbiter.Node{Boot: boot, Knows: arbiter.Version})
	if len(text) > arbiter.MaxFindings || got == nil {
		t.Fatalf("%d bytes: %s", len(text), text)
	}
	return got
}

var samples = []api.Problem{
	{Code: problem.PromoteFailed, Group: "db", Node: "db1", Device: "bmc", What: `a; b: "c" <é>`, Remedy: "d; e: f", Command: "solevip status", RunOn: "db2"},
	{Code: problem.TwinRouter, What: "only what"},
	{Code: problem.TwinRouter, What: "no remedy", Command: "solevip doctor"},
	{Code: problem.TwinRouter, What: "no command", Remedy: "mend it"},
}

func TestProblemsArriveWhole(t *testing.T) {
	sent := api.Findings{Version: "1", CanFence: map[string]bool{"db2": false}, NoQuorumWithout: []string{"db2"}, Problems: samples}
	want := sent
	want.Problems, want.Warnings = slices.Clone(samples), problem.Texts(samples)
	for i := range want.Problems {
		want.Problems[i].ReportedBy = "db1"
	}
	if diff := cmp.Diff(&want, roundTrip(t, sent)); diff != "" {
		t.Error(diff)
	}
}

func TestAnOlderReleaseReadsTheSentences(t *testing.T) {
	var older struct {
		Warnings []string `json:"warnings"`
	}
	text := Encode(api.Findings{Problems: samples}, nil, nil, boot)
	if err := json.Unmarshal([]byte(text), &older); err != nil || !slices.Equal(older.Warnings, problem.Texts(samples)) {
		t.Errorf("%q, %v", older.Warnings, err)
	}
	if strings.Count(text, "only what") != 1 {
		t.Errorf("a text is stored twice: %s", text)
	}
}

func TestOnlyThePresentBootsFindingsCount(t *testing.T) {
	const older = `{"version":"0.9","warnings":["a; b"]}`
	ours, next := Encode(api.Findings{}, nil, nil, boot), boot
	next.Incarnation = "next"
	for name, tt := range map[string]struct {
		text string
		node arbiter.Node
	}{
		"none":                      {"", arbiter.Node{Boot: boot}},
		"the daemon has restarted":  {ours, arbiter.Node{Boot: next, Knows: arbiter.Version}},
		"an older one was upgraded": {older, arbiter.Node{Boot: next, Knows: arbiter.Version}},
	} {
		if got := read(tt.text, tt.node); got != nil {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestWhatKeepsAGroupDownIsNeverCrowdedOut(t *testing.T) {
	f := api.Findings{CanFence: map[string]bool{"db2": true}, NoQuorumWithout: []string{"db2"}}
	for i := range 1000 {
		f.Problems = append(f.Problems, api.Problem{Code: problem.RouterMismatch, What: fmt.Sprint("mismatch ", i)})
	}
	f.Problems = append(f.Problems, api.Problem{Code: problem.DemoteFailed, What: "the hook fails: " + strings.Repeat("é\x01", 3000) + " is busy", Remedy: "mend it"})
	got := roundTrip(t, f)
	first := got.Problems[0]
	if first.Code != problem.DemoteFailed || first.Remedy != "mend it" || !strings.HasPrefix(first.What, "the hook fails") || !strings.HasSuffix(first.What, "is busy") {
		t.Errorf("first is %#v", first)
	}
	if len(got.Problems)+got.MoreWarnings != 1001 || !got.CanFence["db2"] || len(got.NoQuorumWithout) != 1 {
		t.Errorf("%+v", got)
	}
}

func TestBrokenFencePathsOutlastWorkingOnesInAHugeCluster(t *testing.T) {
	f := api.Findings{CanFence: map[string]bool{"a": false}, NoQuorumWithout: []string{"a"}}
	for i := range 50 {
		f.CanFence[fmt.Sprintf("n%062d", i)] = true
	}
	got := roundTrip(t, f)
	if works, listed := got.CanFence["a"]; works || !listed || len(got.NoQuorumWithout) != 1 || len(f.CanFence) != 51 {
		t.Errorf("%+v", got)
	}
}

func FuzzAProblemKeepsItsCodeAndCommand(f *testing.F) {
	f.Add("a\xff", "; ", "solevip status")
	f.Add(strings.Repeat("é", 3001), "", "")
	f.Add("", ": ", "")
	f.Fuzz(func(t *testing.T, what, remedy, command string) {
		got := roundTrip(t, api.Findings{Problems: []api.Problem{{Code: problem.HookStuck, What: what, Remedy: remedy, Command: command}}})
		if len(got.Problems)+got.MoreWarnings != 1 {
			t.Fatalf("%+v", got)
		}
		for _, p := range got.Problems {
			if p.Code != problem.HookStuck || utf8.ValidString(command) && p.Command != command {
				t.Errorf("%#v", p)
			}
		}
	})
}

func FuzzALabelThatDoesNotMatchLosesNoText(f *testing.F) {
	f.Add("a; b: c", 1, 4, 1, 1)
	f.Add("a; b: c", 9, 4, 1, 1)
	f.Add("a; b: c", 1, -1, -1, -1)
	f.Add("a; b: c", 2, 2, 2, 2)
	f.Fuzz(func(t *testing.T, text string, a, b, c, d int) {
		if got := (label{Code: problem.HookStuck, Lengths: [4]int{a, b, c, d}}).problem(text); got.String() != text {
			t.Errorf("%#v", got)
		}
	})
}

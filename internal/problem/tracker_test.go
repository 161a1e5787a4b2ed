package problem

import (
	"testing"
	"time"
)

func TestWhenAProblemIsReported(t *testing.T) {
	found := func(c Code, why Excuse) Found { return Found{Problem: Problem{Code: c}, Excuse: why} }
	down, starting, crashed := found(ServerDown, Routine), found(ServerDown, Working), found(ServerDown, NoExcuse)
	type check struct {
		second   time.Duration
		found    Found
		reported bool
	}
	for name, checks := range map[string][]check{
		"at once without an excuse":       {{0, crashed, true}},
		"at once without a grace":         {{0, found(UnsafeSetting, Routine), true}},
		"after its grace":                 {{0, down, false}, {9, down, false}, {10, down, true}},
		"never after its end":             {{0, crashed, true}, {1, Found{}, false}},
		"a break starts the grace again":  {{0, down, false}, {9, Found{}, false}, {10, down, false}, {19, down, false}, {20, down, true}},
		"work extends the grace":          {{0, starting, false}, {59, starting, false}, {60, starting, true}},
		"the grace follows the work":      {{0, starting, false}, {30, down, false}, {39, down, false}, {40, down, true}},
		"work that comes and goes":        {{0, down, false}, {6, starting, false}, {30, down, false}, {33, down, false}, {34, down, true}},
		"progress starts the grace again": {{0, down, false}, {9, found(ServerDown, Progress), false}, {10, down, false}, {19, down, false}, {20, down, true}},
		"the grace of a symptom":          {{0, Found{Problem{Code: DiskFull}, Routine, CommitsWait}, false}},
		"work without a longer grace":     {{0, found(WritesHang, Working), false}, {10, found(WritesHang, Working), true}},
		"a series of excuses":             {{0, down, false}, {9, found(NotReceiving, Routine), false}, {20, found(Behind, Routine), true}},
		"a later excuse takes nothing":    {{0, crashed, true}, {1, starting, true}},
		"a worse problem has a grace too": {{0, found(DatabaseUnreported, NoExcuse), true}, {1, down, false}},
	} {
		var tracker Tracker
		for _, c := range checks {
			tracker.Observe(c.second*time.Second, "server", c.found)
			tracker.Observe(c.second*time.Second, "another topic", crashed)
			if got := tracker.Reports(c.second*time.Second, "server", c.found); got != c.reported {
				t.Errorf("%s: in second %d, reported is %t", name, c.second, got)
			}
		}
	}
}

func TestACopyOfATrackerStaysAsItIs(t *testing.T) {
	var tracker Tracker
	tracker.Observe(0, "server", Found{Problem: Problem{Code: ServerDown}, Excuse: Routine})
	snapshot := tracker
	tracker.Observe(time.Second, "server", Found{})
	if _, runs := snapshot.Timer("server").Since(); !runs {
		t.Error("the copy has changed")
	}
}

func TestEachProblemOfAListHasItsOwnGrace(t *testing.T) {
	first, second := Problem{Code: ServerDown, Node: "db1", What: "refused"}, Problem{Code: ServerDown, Node: "db2"}
	reworded, plain := first, Problem{Code: PathExposed}
	reworded.What = "no socket"
	var tracker Tracker
	for _, step := range []struct {
		second   time.Duration
		found    []Problem
		reported int
	}{
		{0, []Problem{first, plain}, 1},
		{5, []Problem{reworded, second}, 0},
		{10, []Problem{reworded, second}, 1},
		{15, []Problem{second}, 1},
		{16, []Problem{first, second}, 1},
	} {
		tracker.ObserveAll(step.second*time.Second, step.found)
		if got := tracker.Reported(step.second*time.Second, step.found); len(got) != step.reported {
			t.Errorf("in second %d: %+v", step.second, got)
		}
	}
}

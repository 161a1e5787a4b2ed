package health

import (
	"errors"
	"testing"
)

func TestRunsAreCountedInRows(t *testing.T) {
	var l runLog
	run := func(err error, counts bool) { l.begin(); l.end(err, counts) }
	want := func(what string, after uint64, result Result, inRow int) {
		t.Helper()
		if r := l.runs; r.Last != result || r.InRowAfter(after) != inRow {
			t.Errorf("%s: %+v has %d runs in a row after run %d", what, r, r.InRowAfter(after), after)
		}
	}
	run(nil, true)
	run(nil, true)
	want("two runs", 0, Passed, 2)
	want("one began too early", 1, Passed, 1)
	l.begin()
	want("one is under way", 3, Passed, 0)
	run(nil, true)
	want("it was interrupted", 0, Passed, 1)
	run(errors.New("refused"), true)
	want("a failure", 0, Failed, 1)
	run(errors.New("refused"), false)
	want("an excused failure", 0, Ignored, 1)
}

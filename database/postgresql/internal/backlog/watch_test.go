package backlog

import (
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

func TestAnArchiverThatStandsIsReported(t *testing.T) {
	const one, two = "000000010000000000000001", "000000010000000000000002"
	var w Watch
	began, data := time.Unix(1000, 0), t.TempDir()
	for _, check := range []struct {
		what    string
		second  time.Duration
		ready   []string
		failing string
		warns   bool
	}{
		{"a file waits", 0, []string{one}, "", false},
		{"it has failed for a moment", 5, []string{one}, one, false},
		{"it goes on failing", 11, []string{one, two}, one, true},
		{"the next one has its turn", 12, []string{two}, "", false},
		{"it is slow", 32, []string{two}, "", false},
		{"it hangs", 43, []string{two}, "", true},
		{"nothing waits", 100, nil, "", false},
		{"nothing waits for long", 200, nil, "", false},
	} {
		now := began.Add(check.second * time.Second)
		all := w.Problems(now, data, Archiver{w.Waited(now, check.ready), check.failing})
		if slices.ContainsFunc(all, func(p dbstate.Problem) bool { return p.Code == problem.ArchiverFails && p.Warns }) != check.warns {
			t.Errorf("%s: %+v", check.what, all)
		}
	}
}

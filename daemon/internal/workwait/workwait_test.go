package workwait

import (
	"testing"
	"time"
)

// keepFinding finds work every ten seconds, and returns the time that is left at the end.
func keepFinding(w *Wait, from, to time.Duration) (left time.Duration) {
	for now := from; now <= to; now += 10 * time.Second {
		left = w.Extend(now)
	}
	return left
}

func TestWait(t *testing.T) {
	const m = time.Minute
	for name, row := range map[string]struct {
		spans [][2]time.Duration // in which work is found
		left  time.Duration
	}{
		"the first work has the whole limit":      {[][2]time.Duration{{7 * m, 7 * m}}, Limit},
		"work that follows work gets no new time": {[][2]time.Duration{{0, 40 * m}}, 20 * m},
		"the wait ends at the limit":              {[][2]time.Duration{{0, Limit}}, 0},
		"a wait for something else doesn't count": {[][2]time.Duration{{0, 10 * m}, {90 * m, 100 * m}}, 40 * m},
		"a step that then fails stays due":        {[][2]time.Duration{{0, Limit}, {Limit + 30*m, Limit + 30*m}}, 0},
		"hours later a new step begins":           {[][2]time.Duration{{0, Limit}, {24 * Limit, 24 * Limit}}, Limit},
	} {
		var w Wait
		var left time.Duration
		for _, span := range row.spans {
			left = keepFinding(&w, span[0], span[1])
		}
		if left != row.left {
			t.Errorf("%s: %v left, want %v", name, left, row.left)
		}
	}
}

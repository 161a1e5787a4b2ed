// Package workwait limits how long an unattended step waits for running work, such as a backup. It is
// pure, and doesn't know which work that is: the limit belongs to the step, so work that follows other
// work gets no new time.
package workwait

import "time"

const (
	// Limit is how long one step waits for work in all.
	Limit = time.Hour
	// longestPause is the most time between two checks of a step that waits for nothing else.
	longestPause = 30 * time.Second
	// memory is how long a step may wait for other things, and still be the same step.
	memory = 2 * time.Hour
)

// Wait is the wait of one step. The zero value has not begun.
type Wait struct {
	hasBegun      bool
	ends, foundAt time.Duration
}

// Extend notes that a check has found work, and returns the time that is left. The step goes ahead once
// that is zero. Time in which it waited for something else doesn't count.
func (w *Wait) Extend(now time.Duration) (left time.Duration) {
	switch pause := now - w.foundAt; {
	case !w.hasBegun || pause > memory:
		w.hasBegun, w.ends = true, now+Limit
	case pause > longestPause:
		w.ends += pause
	}
	w.foundAt = now
	return max(w.ends-now, 0)
}

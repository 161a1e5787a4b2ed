package health

import (
	"errors"
	"sync"
)

// Result is the kind of answer that one run has given.
type Result uint8

// The results.
const (
	Ignored Result = iota // the run says nothing about what is checked, or none has ended
	Passed
	Failed
	FoundReplica // the check wants the primary, and its healthy server is a replica
	FoundPrimary // the reverse
)

// Runs are the single runs of a check. A [CheckState] hides them until Rise or Fall is reached.
type Runs struct {
	// Runs are numbered from 1 as they begin, and never overlap.
	Begun, Ended uint64
	// Last is the result of the last InRow runs up to Ended. Why is the error of the last one.
	Last  Result
	InRow uint64
	Why   string
}

// InRowAfter counts the runs with the result Last that began after the run with this number.
func (r Runs) InRowAfter(begun uint64) int { return int(min(r.InRow, max(r.Ended, begun)-begun)) }

// runLog lets other goroutines read the runs of a check.
type runLog struct {
	mu   sync.Mutex
	runs Runs
}

func (l *runLog) begin() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.runs.Begun++
}

func (l *runLog) end(err error, counts bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r, result := &l.runs, resultOf(err)
	if !counts {
		result = Ignored
	}
	if result != r.Last || r.Ended+1 != r.Begun { // an interrupted run also breaks the row
		r.InRow = 0
	}
	r.Ended, r.Last, r.InRow, r.Why = r.Begun, result, r.InRow+1, ""
	if err != nil {
		r.Why = err.Error()
	}
}

func resultOf(err error) Result {
	switch {
	case err == nil:
		return Passed
	case errors.As(err, &replica{}), errors.As(err, &readOnlyServer{}):
		return FoundReplica
	case errors.As(err, &primaryServer{}):
		return FoundPrimary
	}
	return Failed
}

// Runs may be called while the check runs.
func (c *Check) Runs() Runs {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	return c.log.runs
}

// Runs may be called while the check runs.
func (h *HolderOnly) Runs() Runs { return h.check.Runs() }

// Runs may be called while the check runs.
func (s *Shared) Runs() Runs { return s.check.Runs() }

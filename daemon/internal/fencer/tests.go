package fencer

import (
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/fence"
)

// TestTime is how long a fence test may watch for a late power-off, and try to undo one.
const TestTime = 90 * time.Second

// Tests are the operators' orders under way after which the target is switched on again, by node.
// They belong to the loop.
type Tests map[string]fenceTest

type fenceTest struct {
	restored chan<- claim.PowerOnResult // nil while the test needs the target off
	done     bool                       // it has its answer, or needs none
}

// Pending reports whether a test has yet to get its target's power back.
func (ts Tests) Pending() bool {
	for _, t := range ts {
		if !t.done {
			return true
		}
	}
	return false
}

// Answer lets each test go on for whose target there is a result.
func (ts Tests) Answer(restored func(node string) (claim.PowerOnResult, bool)) {
	for node, t := range ts {
		if t.restored == nil || t.done {
			continue
		}
		if e, answer := restored(node); answer {
			t.restored <- e
			ts[node] = fenceTest{restored: t.restored, done: true}
		}
	}
}

// awaitPower returns what became of a tested node's power. It runs outside of the loop.
func awaitPower(ctx context.Context, restored <-chan claim.PowerOnResult) *fence.PowerOnResult {
	var e claim.PowerOnResult
	select {
	case e = <-restored:
	case <-ctx.Done():
	}
	on := fence.PowerOnResult{On: e.On, Method: e.Method, Detail: e.Detail}
	if e.Suspect.IsZero() {
		on.Detail = "no attempt was made yet; see solevip status"
	}
	if !on.On {
		on.Err = errors.New(on.Detail)
	}
	return &on
}

package database

import (
	"context"
	"time"
)

// answerWithin is how long a server may be silent that is only busy.
const answerWithin = 10 * time.Second

// AwaitAnswer looks at a server until it answers, for 10 s at most, and returns the last look. It is for
// steps that would harm a writer: a single look gives up after a second, and then shows a busy one as
// not writable.
func AwaitAnswer(ctx context.Context, s Server) State {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	for {
		state := s.Look(ctx)
		if state.Up {
			return state
		}
		select {
		case <-time.After(lookEvery / 10):
		case <-ctx.Done():
			return state
		}
	}
}

// Package inquiry asks other nodes in the background, so that a dead node doesn't delay the check
// of the local server. It knows no question itself.
package inquiry

import (
	"context"
	"sync"
	"time"
)

const (
	Timeout    = 2 * time.Second        // limits one attempt
	callerWait = 150 * time.Millisecond // is how long a caller waits for it
)

// Inquiry is one recurring question. Only one attempt runs at a time, and a late answer serves the
// next caller. The zero value is ready.
type Inquiry[T any] struct {
	mu      sync.Mutex
	running bool
	silent  bool // the last attempt timed out, so no caller waits for the next
	answer  T
}

// Last returns the newest answer.
func (q *Inquiry[T]) Last() T {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.answer
}

// Ask starts an attempt unless one is running, waits a moment, and returns the newest answer. The
// attempt outlasts ctx. It runs in workers, and ends with background.
func (q *Inquiry[T]) Ask(ctx, background context.Context, workers *sync.WaitGroup, find func(context.Context) T) T {
	q.mu.Lock()
	begins := !q.running && background.Err() == nil
	q.running = q.running || begins
	silent := q.silent
	q.mu.Unlock()
	if !begins {
		return q.Last()
	}
	done := make(chan struct{})
	workers.Go(func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(background, Timeout)
		defer cancel()
		answer := find(ctx)
		q.mu.Lock()
		defer q.mu.Unlock()
		q.answer, q.running, q.silent = answer, false, ctx.Err() != nil
	})
	if silent {
		return q.Last()
	}
	select {
	case <-done:
	case <-time.After(callerWait):
	case <-ctx.Done():
	}
	return q.Last()
}

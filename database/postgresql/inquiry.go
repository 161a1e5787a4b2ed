package postgresql

import (
	"context"
	"sync"
	"time"
)

const (
	inquiryTime = 2 * time.Second        // that another machine's server has for its answer
	inquiryWait = 150 * time.Millisecond // that a look waits for it
)

// inquiry is a question to other machines, which may be dead. It runs beside the looks, one at a
// time, and a late answer serves the next look.
type inquiry[T any] struct {
	mu      sync.Mutex
	running bool
	answer  T
}

// last is the newest answer.
func (q *inquiry[T]) last() T {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.answer
}

// ask begins the inquiry unless it runs, waits a moment, and returns the newest answer.
func (q *inquiry[T]) ask(ctx context.Context, s *Server, find func(context.Context) T) T {
	q.mu.Lock()
	begins := !q.running && s.ctx.Err() == nil
	q.running = q.running || begins
	q.mu.Unlock()
	if !begins {
		return q.last()
	}
	done := make(chan struct{})
	s.tending.Go(func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(s.ctx, inquiryTime)
		defer cancel()
		answer := find(ctx)
		q.mu.Lock()
		defer q.mu.Unlock()
		q.answer, q.running = answer, false
	})
	select {
	case <-done:
	case <-time.After(inquiryWait):
	case <-ctx.Done():
	}
	return q.last()
}

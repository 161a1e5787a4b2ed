package mariadb

import (
	"context"
	"fmt"
	"sync"
)

// scan is a read of the relay log, which may take longer than a step. It goes on when its caller's
// time is up, and the next caller gets the result.
type scan[T any] struct {
	mu      sync.Mutex
	current *scanRun[T]
}

type scanRun[T any] struct {
	version string
	cancel  context.CancelFunc
	done    chan struct{}
	value   T
	err     error
}

// result reads each version once, unless that fails.
func (s *scan[T]) result(ctx context.Context, version string, read func(context.Context) (T, error)) (T, error) {
	run := s.start(version, read)
	select {
	case <-run.done:
		return run.value, run.err
	case <-ctx.Done():
		return *new(T), fmt.Errorf("the relay log is still being read: %w", context.Cause(ctx))
	}
}

func (s *scan[T]) start(version string, read func(context.Context) (T, error)) *scanRun[T] {
	s.mu.Lock()
	defer s.mu.Unlock()
	if run := s.current; run != nil {
		if run.version == version && !run.failed() {
			return run
		}
		run.cancel()
	}
	ctx, cancel := context.WithCancel(context.Background())
	run := &scanRun[T]{version: version, cancel: cancel, done: make(chan struct{})}
	s.current = run
	go func() {
		defer close(run.done)
		run.value, run.err = read(ctx)
	}()
	return run
}

func (r *scanRun[T]) failed() bool {
	select {
	case <-r.done:
		return r.err != nil
	default:
		return false
	}
}

// stop cancels the running read.
func (s *scan[T]) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current != nil {
		s.current.cancel()
	}
}

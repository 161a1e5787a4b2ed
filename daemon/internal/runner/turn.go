package runner

import (
	"context"
	"errors"
	"sync"
)

// turn lets one goroutine at a time work on a list. A move comes before the watcher, and interrupts
// it. The turn also carries the conditions from the loop, which must never wait.
type turn struct {
	taken chan struct{}
	wake  chan struct{}

	mu        sync.Mutex
	moves     int                     // that wait for the turn
	interrupt context.CancelCauseFunc // of the watcher's last turn
	newest    Conditions
}

func newTurn() *turn {
	return &turn{taken: make(chan struct{}, 1), wake: make(chan struct{}, 1), newest: Conditions{Passive: true}}
}

var errMoves = errors.New("the group is being started or stopped")

// seize takes the turn for a move.
func (t *turn) seize() {
	t.mu.Lock()
	if t.moves++; t.interrupt != nil {
		t.interrupt(errMoves)
	}
	t.mu.Unlock()
	t.taken <- struct{}{}
	t.mu.Lock()
	t.moves--
	t.mu.Unlock()
}

// borrow calls work with the turn, and with a context that ends when a move wants it.
func (t *turn) borrow(ctx context.Context, work func(context.Context)) {
	t.taken <- struct{}{}
	defer t.release()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	t.mu.Lock()
	t.interrupt = cancel
	free := t.moves == 0
	t.mu.Unlock()
	if free {
		work(ctx)
	}
}

func (t *turn) release() { <-t.taken }

func (t *turn) wakeWatcher() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

func (t *turn) conditions() Conditions {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.newest
}

// set stores new conditions. A renewed permit alone does not wake the watcher.
func (t *turn) set(c Conditions) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.newest.Until = c.Until; t.newest != c {
		t.newest = c
		t.wakeWatcher()
	}
}

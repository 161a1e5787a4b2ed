// Package mailbox connects the event loop with the goroutines around it. The loop starts tasks for
// everything that blocks, and tasks post functions for the loop to run. The package owns the tasks'
// lifetime. It does not contain the loop, and knows nothing of what is posted.
package mailbox

import (
	"context"
	"errors"
	"sync"
	"time"
)

// Mailbox is the inbox of one event loop, and the set of its tasks.
type Mailbox struct {
	inbox   chan func(now time.Duration)
	tasks   sync.WaitGroup
	ctx     context.Context // of the tasks
	cancel  context.CancelFunc
	onPanic func()
}

// New returns a mailbox with room for a message about each group, so that one turn of the loop
// takes them all. onPanic runs before the process dies of a panic.
func New(groups int, onPanic func()) *Mailbox {
	m := &Mailbox{inbox: make(chan func(time.Duration), 256+groups), onPanic: onPanic}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// Inbox delivers the posted functions. Only the loop receives from it.
func (m *Mailbox) Inbox() <-chan func(now time.Duration) { return m.inbox }

// Context ends when the mailbox is closed.
func (m *Mailbox) Context() context.Context { return m.ctx }

// Close cancels all tasks. It may be called more than once.
func (m *Mailbox) Close() { m.cancel() }

// Wait returns when all tasks have ended.
func (m *Mailbox) Wait() { m.tasks.Wait() }

// Go runs f as a task. Only the loop's goroutine may call it, so that no task begins during
// [Mailbox.Wait].
func (m *Mailbox) Go(f func(context.Context)) {
	m.tasks.Go(func() { m.Protect(func() { f(m.ctx) }) })
}

// GoLater is [Mailbox.Go] for callers outside of the loop.
func (m *Mailbox) GoLater(f func(context.Context)) {
	m.Post(func(time.Duration) { m.Go(f) })
}

// Protect runs f, and calls onPanic if f panics.
func (m *Mailbox) Protect(f func()) {
	fine := false
	defer func() { // no recover, so that the panic's own stack is printed
		if !fine {
			m.onPanic()
		}
	}()
	f()
	fine = true
}

// Post hands f to the loop. It returns false if the mailbox was closed before it took f.
func (m *Mailbox) Post(f func(now time.Duration)) bool {
	select {
	case m.inbox <- f:
		return true
	case <-m.ctx.Done():
		return false
	}
}

// Drain runs the functions that are waiting. It stops after one full inbox, so that timers get a
// turn.
func (m *Mailbox) Drain(clock func() time.Duration) {
	for range cap(m.inbox) {
		select {
		case f := <-m.inbox:
			f(clock())
		default:
			return
		}
	}
}

// ErrStopped is the answer to a request while the daemon ends.
var ErrStopped = errors.New("the daemon is stopping")

// Ask runs f in the loop and waits for its result. After an error, the loop may still run f.
func Ask[T any](ctx context.Context, m *Mailbox, f func(now time.Duration) T) (T, error) {
	out := make(chan T, 1)
	var zero T
	if !m.Post(func(now time.Duration) { out <- f(now) }) {
		return zero, ErrStopped
	}
	select {
	case v := <-out:
		return v, nil
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	case <-m.ctx.Done():
		return zero, ErrStopped
	}
}

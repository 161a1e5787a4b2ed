package batch

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Options configure a [Batcher] for commands of type C with results of type R.
type Options[C, R any] struct {
	// Write writes one batch. It returns a result for each command, or one error for all.
	Write func(context.Context, []C) ([]R, error)
	// Start runs its argument in a new goroutine.
	Start func(func())

	// Size measures a command, in any unit. Fits reports whether a batch of size used has room for
	// a command of the given size. The first command of a batch always fits.
	Size func(C) int
	Fits func(used, size int) bool

	// Window, if set, is how long the first command of a batch waits for others, unless the batch
	// is full earlier. Writes may then overlap. Without a window, a batch waits only for the
	// previous one.
	Window time.Duration
	// Prepare, if set, runs before the first batch after an idle time. Commands gather meanwhile.
	Prepare func()
	// Compare, if set, sorts the commands that arrived since the previous batch was cut. Equal
	// commands keep their order, and older commands stay ahead.
	Compare func(a, b C) int

	// Withdraw selects what happens when a caller's context ends.
	//
	// If it is false, the command is written all the same. A write lasts until the latest deadline
	// of its callers; a caller without a deadline counts as having Timeout.
	//
	// If it is true, a command that is still queued is dropped. A write has no deadline, and is
	// cancelled by the last caller that gives up. That caller gets the write's own result.
	Withdraw bool
	Timeout  time.Duration
}

// WithdrawnError reports that a command was dropped from the queue, and so was never written.
type WithdrawnError struct {
	Cause error // why the caller's context ended
}

func (e *WithdrawnError) Error() string { return "not written: " + e.Cause.Error() }

func (e *WithdrawnError) Unwrap() error { return e.Cause }

// Batcher writes the commands of concurrent callers in batches, in the order of their arrival.
type Batcher[C, R any] struct {
	opt     Options[C, R]
	queue   *Queue[*call[C, R]]
	arrival chan struct{} // wakes the worker during a window

	// mu ensures that a call is either withdrawn or put into a write, never both. It guards
	// call.withdrawn, call.write and write.waiters.
	mu sync.Mutex
}

// call is one command and its waiting caller.
type call[C, R any] struct {
	command           C
	arrived, deadline time.Time
	done              chan struct{} // closed when the write has its results

	withdrawn bool
	write     *write[C, R] // nil while the call is queued
	index     int          // the position in write.calls
}

// write is one batch in flight.
type write[C, R any] struct {
	calls   []*call[C, R]
	waiters int // the callers that have not given up
	cancel  context.CancelCauseFunc
	results []R
	err     error
}

// New returns an idle batcher, which needs no closing.
func New[C, R any](opt Options[C, R]) *Batcher[C, R] {
	b := &Batcher[C, R]{opt: opt, arrival: make(chan struct{}, 1)}
	b.queue = NewQueue[*call[C, R]](opt.Start, b.run)
	return b
}

// Do writes a command in a batch and returns its result. The error is that of Write, a
// [*WithdrawnError], or the cause of ctx. In the last case the outcome is unknown: the command may
// have been written, or may be written later.
func (b *Batcher[C, R]) Do(ctx context.Context, command C) (result R, _ error) {
	c := &call[C, R]{command: command, arrived: time.Now(), done: make(chan struct{})}
	if c.deadline, _ = ctx.Deadline(); c.deadline.IsZero() {
		c.deadline = c.arrived.Add(b.opt.Timeout)
	}
	b.queue.Add(c)
	select {
	case b.arrival <- struct{}{}:
	default:
	}
	select {
	case <-c.done:
	case <-ctx.Done():
		if err := b.giveUp(c, context.Cause(ctx)); err != nil {
			return result, err
		}
		<-c.done
	}
	if c.write.err != nil {
		return result, c.write.err
	}
	return c.write.results[c.index], nil
}

// giveUp returns the error for a caller whose context has ended. It returns nil if it cancelled the
// write, whose result then says best what went wrong.
func (b *Batcher[C, R]) giveUp(c *call[C, R], cause error) error {
	if !b.opt.Withdraw {
		return cause
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.write == nil {
		c.withdrawn = true
		return &WithdrawnError{cause}
	}
	if c.write.waiters--; c.write.waiters > 0 {
		return cause
	}
	c.write.cancel(cause)
	return nil
}

// run writes batches until the queue is empty.
func (b *Batcher[C, R]) run() {
	if b.opt.Prepare != nil {
		b.opt.Prepare()
	}
	for queued := b.take(nil); len(queued) > 0; queued = b.take(queued) {
		if b.opt.Window > 0 {
			queued = b.awaitWindow(queued)
		}
		ctx, cancel := context.WithCancelCause(context.Background())
		w := &write[C, R]{cancel: cancel}
		switch queued = b.fill(w, queued); {
		case len(w.calls) == 0: // all were withdrawn
			cancel(nil)
		case b.opt.Window > 0:
			b.opt.Start(func() { b.send(ctx, w) })
		default:
			b.send(ctx, w)
		}
	}
}

// take appends the new calls to the older ones.
func (b *Batcher[C, R]) take(older []*call[C, R]) []*call[C, R] {
	queued := b.queue.Take(older)
	if b.opt.Compare != nil {
		slices.SortStableFunc(queued[len(older):], func(x, y *call[C, R]) int {
			return b.opt.Compare(x.command, y.command)
		})
	}
	return queued
}

// awaitWindow takes new calls until the window of the first one ends, or they fill a batch.
func (b *Batcher[C, R]) awaitWindow(queued []*call[C, R]) []*call[C, R] {
	window := time.NewTimer(b.opt.Window - time.Since(queued[0].arrived))
	defer window.Stop()
	for used, counted := 0, 0; ; queued = b.take(queued) {
		for ; counted < len(queued); counted++ {
			used += b.opt.Size(queued[counted].command)
		}
		if !b.opt.Fits(used, 1) {
			return queued
		}
		select {
		case <-b.arrival:
		case <-window.C:
			return b.take(queued)
		}
	}
}

// fill moves calls into w for as long as they fit, drops the withdrawn ones, and returns the rest.
func (b *Batcher[C, R]) fill(w *write[C, R], queued []*call[C, R]) []*call[C, R] {
	b.mu.Lock()
	defer b.mu.Unlock()
	for used := 0; len(queued) > 0; queued = queued[1:] {
		c := queued[0]
		if c.withdrawn {
			continue
		}
		size := b.opt.Size(c.command)
		if len(w.calls) > 0 && !b.opt.Fits(used, size) {
			break
		}
		c.write, c.index = w, len(w.calls)
		w.calls, used = append(w.calls, c), used+size
	}
	w.waiters = len(w.calls)
	return queued
}

// send writes one batch and wakes its callers.
func (b *Batcher[C, R]) send(ctx context.Context, w *write[C, R]) {
	defer w.cancel(nil)
	if !b.opt.Withdraw {
		last := slices.MaxFunc(w.calls, func(x, y *call[C, R]) int { return x.deadline.Compare(y.deadline) })
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, last.deadline)
		defer cancel()
	}
	commands := make([]C, len(w.calls))
	for i, c := range w.calls {
		commands[i] = c.command
	}
	w.results, w.err = b.opt.Write(ctx, commands)
	for _, c := range w.calls {
		close(c.done)
	}
}

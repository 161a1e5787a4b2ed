package daemon

import (
	"context"
	"errors"
	"sync"
	"time"
)

// background is what runs beside the loop, and its way into the loop.
type background struct {
	inbox chan func(now time.Duration)
	// tasks are the goroutines that Run waits for; life ends them. Only Run and the loop start
	// tasks, so none begins while Run waits.
	tasks   sync.WaitGroup
	life    context.Context
	end     context.CancelFunc
	onPanic func() // comes before the process dies of a panic
	// watching is held by the one watcher that fetches a status. A thousand at once would fill the
	// inbox and delay the beats.
	watching chan struct{}
}

// newBackground has room for a message about each group, so that one turn of the loop takes them all.
func newBackground(groups int, onPanic func()) *background {
	b := &background{inbox: make(chan func(time.Duration), 256+groups), onPanic: onPanic, watching: make(chan struct{}, 1)}
	b.life, b.end = context.WithCancel(context.Background())
	return b
}

// task runs f beside the loop; Run waits for it.
func (b *background) task(f func(context.Context)) {
	b.tasks.Go(func() { b.guard(func() { f(b.life) }) })
}

// later is task for whatever doesn't run in the loop.
func (b *background) later(f func(context.Context)) {
	b.post(func(time.Duration) { b.task(f) })
}

// guard runs f.
func (b *background) guard(f func()) {
	fine := false
	defer func() { // without recover, so that the panic's own stack is what is printed
		if !fine {
			b.onPanic()
		}
	}()
	f()
	fine = true
}

// post hands f to the loop. It reports whether the loop will run it.
func (b *background) post(f func(now time.Duration)) bool {
	select {
	case b.inbox <- f:
		return true
	case <-b.life.Done():
		return false
	}
}

// drain runs in the loop what was posted by now: one full inbox at most, before timers get a turn.
func (b *background) drain(clock func() time.Duration) {
	for range cap(b.inbox) {
		select {
		case f := <-b.inbox:
			f(clock())
		default:
			return
		}
	}
}

// errStopped is what a request gets while the daemon ends.
var errStopped = errors.New("the daemon is stopping")

// ask runs f in the loop and waits for its answer.
func ask[T any](ctx context.Context, b *background, f func(now time.Duration) T) (T, error) {
	out := make(chan T, 1)
	var zero T
	if !b.post(func(now time.Duration) { out <- f(now) }) {
		return zero, errStopped
	}
	select {
	case v := <-out:
		return v, nil
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	case <-b.life.Done():
		return zero, errStopped
	}
}

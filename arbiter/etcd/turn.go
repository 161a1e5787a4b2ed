package etcd

import (
	"context"
	"time"
)

// turns keeps a node's renewals and batches apart. Both depend on the node's key and write it, so
// they would break each other's conditions. It only saves attempts: the conditions decide.
type turns struct{ renewing, batching busy }

func newTurns() turns { return turns{make(busy, 1), make(busy, 1)} }

// beginRenewal waits up to patience for a large batch that is under way. No other batch begins
// until done is called.
func (t turns) beginRenewal(ctx context.Context, patience time.Duration) (done func()) {
	done = t.renewing.begin()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	t.batching.await(ctx)
	return done
}

// batch waits for a renewal that is under way, unless it is a single command.
func (t turns) batch(ctx context.Context, commands int) (done func()) {
	if commands > 1 {
		t.renewing.await(ctx)
	}
	if commands > maxOps {
		return t.batching.begin()
	}
	return func() {}
}

// busy is full while something is under way.
type busy chan struct{}

func (b busy) begin() (done func()) {
	select {
	case b <- struct{}{}:
		return func() { <-b }
	default:
		return func() {}
	}
}

func (b busy) await(ctx context.Context) {
	select {
	case b <- struct{}{}:
		<-b
	case <-ctx.Done():
	}
}

package etcd

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/solevip/solevip/arbiter"
)

// bundleBytes bounds what one transaction writes: a fifth of what etcd accepts by default. A group's
// key has groupBytes beside its addresses.
const bundleBytes, groupBytes = 300 << 10, 600

// bundles has a node's commands about single groups agreed, one transaction at a time. What comes
// meanwhile goes into the next one together. One by one, hundreds of takes would break each other's
// conditions, and etcd would read all groups for each.
type bundles struct {
	propose func(context.Context, ...arbiter.Command) outcome

	mu      sync.Mutex
	busy    bool
	waiting []*errand
}

// errand is a command whose proposer waits.
type errand struct {
	command arbiter.Command
	size    int
	in      *bundle // nil until it is under way
	done    chan outcome
}

// bundle is a transaction under way. It is given up when nobody waits for it.
type bundle struct {
	awaited int
	giveUp  context.CancelCauseFunc
}

// bundledSize is about how much a command writes, or 0 if it goes alone.
func bundledSize(r arbiter.Record, c arbiter.Command) int {
	switch c := c.(type) {
	case arbiter.Take:
		return groupBytes + 2*len(c.Addresses)
	case arbiter.Assign:
		return groupBytes + 2*len(c.Addresses)
	case arbiter.Release:
		return groupBytes + len(r.Groups[c.Group].Addresses) + len(c.Why)
	case arbiter.Intent:
		return groupBytes
	case arbiter.Clear:
		if c.Evidence == arbiter.Expired {
			return groupBytes + len(r.Groups[c.Group].Addresses)
		}
	}
	return 0
}

func (b *bundles) add(ctx context.Context, c arbiter.Command, size int) outcome {
	e := &errand{command: c, size: size, done: make(chan outcome, 1)}
	b.mu.Lock()
	if b.waiting = append(b.waiting, e); !b.busy {
		b.busy = true
		go b.run()
	}
	b.mu.Unlock()
	select {
	case out := <-e.done:
		return out
	case <-ctx.Done():
	}
	if err := b.withdraw(e, context.Cause(ctx)); err != nil {
		return outcome{err: err}
	}
	return <-e.done
}

// withdraw says what became of a command that is waited for no longer. For the last one of a bundle
// it is nil: the transaction ends now, and says why it failed.
func (b *bundles) withdraw(e *errand, why error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e.in == nil {
		e.command = nil
		return fmt.Errorf("%w: other groups come first: %w", arbiter.ErrNotProposed, why)
	}
	if e.in.awaited--; e.in.awaited > 0 {
		return fmt.Errorf("outcome unknown: %w", why)
	}
	e.in.giveUp(why)
	return nil
}

// run works until nothing waits.
func (b *bundles) run() {
	for {
		ctx, giveUp := context.WithCancelCause(context.Background())
		errands, commands := b.fill(&bundle{giveUp: giveUp})
		if len(errands) == 0 {
			giveUp(nil)
			return
		}
		out := b.propose(ctx, commands...)
		giveUp(nil)
		for i, e := range errands {
			e.done <- out.of(i)
		}
	}
}

func (b *bundles) fill(next *bundle) (errands []*errand, commands []arbiter.Command) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = slices.DeleteFunc(b.waiting, func(e *errand) bool { return e.command == nil })
	for size := 0; len(b.waiting) > 0 && size < bundleBytes; b.waiting = b.waiting[1:] {
		e := b.waiting[0]
		e.in, size = next, size+e.size
		errands, commands = append(errands, e), append(commands, e.command)
	}
	next.awaited, b.busy = len(errands), len(errands) > 0
	return errands, commands
}

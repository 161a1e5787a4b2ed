package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// A transaction writes up to firstBundle bytes. Where that is quick, the next ones grow to
// largestBundle, two thirds of what etcd accepts by default. A group's key has groupBytes beside its addresses.
const firstBundle, largestBundle, groupBytes = 300 << 10, 1 << 20, 600

// bundles has a node's commands about single groups agreed, one transaction at a time. What comes
// meanwhile goes into the next one together. One by one, hundreds of takes would break each other's
// conditions, and etcd would read all groups for each.
type bundles struct {
	propose func(context.Context, ...arbiter.Command) outcome
	gather  func() time.Duration // how long the first command waits for others
	pace    time.Duration        // how long a transaction should take, since beats wait for it

	mu      sync.Mutex
	busy    bool
	came    []*errand // since the last bundle was filled
	waiting []*errand
}

// errand is a command whose proposer waits.
type errand struct {
	command arbiter.Command
	group   string
	size    int
	in      *bundle // nil until it is under way
	done    chan outcome
}

// bundle is a transaction under way. It is given up when nobody waits for it.
type bundle struct {
	awaited int
	giveUp  context.CancelCauseFunc
}

// gathering is about what one more transaction would cost, as etcd reads all groups for each.
func (l *Ledger) gathering() time.Duration {
	const groupsPerMillisecond = 200
	r, _ := l.feed.Record()
	return time.Duration(len(r.Groups)/groupsPerMillisecond) * time.Millisecond
}

// bundled is a command's group and about how much it writes, or 0 if it goes alone.
func bundled(r arbiter.Record, c arbiter.Command) (group string, size int) {
	switch c := c.(type) {
	case arbiter.Take:
		return c.Group, groupBytes + 2*len(c.Addresses)
	case arbiter.Assign:
		return c.Group, groupBytes + 2*len(c.Addresses)
	case arbiter.Release:
		return c.Group, groupBytes + len(r.Groups[c.Group].Addresses) + len(c.Why) + len(c.MovedTo) + max(len(c.Unclean), len(r.Groups[c.Group].Unclean.Why))
	case arbiter.Intent:
		return c.Group, groupBytes
	case arbiter.Clear:
		if c.Evidence == arbiter.Expired {
			return c.Group, groupBytes + len(r.Groups[c.Group].Addresses)
		}
	}
	return "", 0
}

func (b *bundles) add(ctx context.Context, e *errand) outcome {
	e.done = make(chan outcome, 1)
	b.mu.Lock()
	if b.came = append(b.came, e); !b.busy {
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
	time.Sleep(b.gather())
	for room := firstBundle; ; {
		ctx, giveUp := context.WithCancelCause(context.Background())
		errands, commands := b.fill(&bundle{giveUp: giveUp}, room)
		if len(errands) == 0 {
			giveUp(nil)
			return
		}
		begun, size := time.Now(), 0
		out := b.agree(ctx, commands)
		giveUp(nil)
		for i, e := range errands {
			e.done <- out[i]
			size += e.size
		}
		room = int(min(max(time.Duration(size)*b.pace/max(time.Since(begun), 1), firstBundle), largestBundle))
	}
}

// agree has an outcome for each command. What is too large for this etcd goes in halves.
func (b *bundles) agree(ctx context.Context, commands []arbiter.Command) []outcome {
	all := b.propose(ctx, commands...)
	if half := len(commands) / 2; half > 0 && errors.Is(all.err, arbiter.ErrNotProposed) && tooLarge(all.err) {
		return append(b.agree(ctx, commands[:half]), b.agree(ctx, commands[half:])...)
	}
	out := make([]outcome, len(commands))
	for i := range out {
		out[i] = all.of(i)
	}
	return out
}

func (b *bundles) fill(next *bundle, room int) (errands []*errand, commands []arbiter.Command) {
	b.mu.Lock()
	defer b.mu.Unlock()
	slices.SortStableFunc(b.came, func(x, y *errand) int { return strings.Compare(x.group, y.group) }) // for short spans
	b.waiting, b.came = append(b.waiting, b.came...), nil
	b.waiting = slices.DeleteFunc(b.waiting, func(e *errand) bool { return e.command == nil })
	for size := 0; len(b.waiting) > 0 && size < room; b.waiting = b.waiting[1:] {
		e := b.waiting[0]
		e.in, size = next, size+e.size
		errands, commands = append(errands, e), append(commands, e.command)
	}
	next.awaited, b.busy = len(errands), len(errands) > 0
	return errands, commands
}

package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/batch"
)

const (
	// The first transaction writes about minBatchBytes at most. While transactions are quick, the
	// limit grows up to maxBatchBytes, two thirds of what etcd accepts by default.
	minBatchBytes, maxBatchBytes = 300 << 10, 1 << 20
	// groupBytes is the size of a group's key and value without its addresses.
	groupBytes = 600
)

// batcher commits a node's commands about single groups, one transaction at a time. Commands that
// arrive meanwhile share the next transaction. Sent one by one, hundreds of takes would break each
// other's conditions, and etcd would read all groups for each.
type batcher struct {
	queue   *batch.Batcher[groupCommand, outcome]
	propose proposeFunc
	target  time.Duration // how long a transaction should take, since beats wait for it
	limit   int           // the bytes of the next transaction; only the queue's worker uses it
}

// proposeFunc commits commands in one transaction.
type proposeFunc func(context.Context, ...arbiter.Command) outcome

// groupCommand is a command with the results of [batched] for it.
type groupCommand struct {
	command arbiter.Command
	group   string
	size    int
}

// newBatcher returns a batcher. After an idle time, the first command waits delay() for others.
func newBatcher(propose proposeFunc, delay func() time.Duration, target time.Duration) *batcher {
	b := &batcher{propose: propose, target: target}
	b.queue = batch.New(batch.Options[groupCommand, outcome]{
		Write: b.write, Start: func(f func()) { go f() }, Withdraw: true,
		Size: func(c groupCommand) int { return c.size },
		Fits: func(used, _ int) bool { return used < b.limit },
		Prepare: func() {
			b.limit = minBatchBytes
			time.Sleep(delay())
		},
		// Sorted groups keep the key ranges in a transaction's conditions short.
		Compare: func(x, y groupCommand) int { return strings.Compare(x.group, y.group) },
	})
	return b
}

// do commits a command in a batch. If ctx ends first, only a command that was still queued counts
// as not proposed.
func (b *batcher) do(ctx context.Context, c groupCommand) outcome {
	out, err := b.queue.Do(ctx, c)
	if w, withdrawn := errors.AsType[*batch.WithdrawnError](err); withdrawn {
		out.err = fmt.Errorf("%w: queued behind other groups: %w", arbiter.ErrNotProposed, w.Cause)
	} else if err != nil {
		out.err = fmt.Errorf("outcome unknown: %w", err)
	}
	return out
}

// write commits one batch, and sets the limit of the next from how long that took. Errors are part
// of the outcomes, because the halves of a batch can end differently.
func (b *batcher) write(ctx context.Context, queued []groupCommand) ([]outcome, error) {
	commands, size := make([]arbiter.Command, len(queued)), 0
	for i, c := range queued {
		commands[i], size = c.command, size+c.size
	}
	begun := time.Now()
	out := b.commit(ctx, commands)
	inTarget := time.Duration(size) * b.target / max(time.Since(begun), 1)
	b.limit = int(min(max(inTarget, minBatchBytes), maxBatchBytes))
	return out, nil
}

// commit returns an outcome for each command. It halves a batch that is too large for this etcd.
func (b *batcher) commit(ctx context.Context, commands []arbiter.Command) []outcome {
	all := b.propose(ctx, commands...)
	if half := len(commands) / 2; half > 0 && errors.Is(all.err, arbiter.ErrNotProposed) && tooLarge(all.err) {
		return append(b.commit(ctx, commands[:half]), b.commit(ctx, commands[half:])...)
	}
	out := make([]outcome, len(commands))
	for i := range out {
		out[i] = all.of(i)
	}
	return out
}

// batchDelay estimates the cost of one more transaction, for which etcd reads all groups.
func (l *Ledger) batchDelay() time.Duration {
	const groupsPerMillisecond = 200
	r, _ := l.feed.Record()
	return time.Duration(len(r.Groups)/groupsPerMillisecond) * time.Millisecond
}

// batched returns a command's group and about how many bytes it writes. The size is 0 for a command
// that needs a transaction of its own.
func batched(r arbiter.Record, c arbiter.Command) (group string, size int) {
	switch c := c.(type) {
	case arbiter.Take:
		return c.Group, groupBytes + 2*len(c.Addresses)
	case arbiter.Assign:
		return c.Group, groupBytes + 2*len(c.Addresses)
	case arbiter.Release:
		return c.Group, groupBytes + len(r.Groups[c.Group].Addresses) + len(r.Groups[c.Group].Reset) + len(c.Why) + len(c.MovedTo) + max(len(c.Unclean), len(r.Groups[c.Group].Unclean.Why))
	case arbiter.Intent:
		return c.Group, groupBytes
	case arbiter.Clear:
		if c.Evidence == arbiter.Expired || c.Evidence == arbiter.NewBoot {
			return c.Group, groupBytes + len(r.Groups[c.Group].Addresses)
		}
	}
	return "", 0
}

package verify

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/solevip/solevip/internal/host/sleep"
)

// Pace limits what a comparison costs each server, on average. The zero value is no limit.
type Pace struct {
	// Share is the part of the time in which a read is under way. A read uses one core at most.
	Share          float64
	BytesPerSecond int64
	// Worked is told how long each read took. It may be nil.
	Worked func(time.Duration)
}

// pauseAfter returns how long to rest after a read.
func (p Pace) pauseAfter(took time.Duration, bytes int64) time.Duration {
	if p.Share == 0 {
		return 0
	}
	forBytes := time.Duration(float64(bytes) / float64(p.BytesPerSecond) * float64(time.Second))
	return max(time.Duration(float64(took)/p.Share), forBytes) - took
}

// paced runs a read of about so many bytes, and rests afterwards.
func (c *comparison) paced(ctx context.Context, bytes int64, read func() error) error {
	began := time.Now()
	if err := read(); err != nil {
		return err
	}
	took := time.Since(began)
	if c.o.Pace.Worked != nil {
		c.o.Pace.Worked(took)
	}
	if pause := c.o.Pace.pauseAfter(took, bytes); pause > 0 {
		sleep.For(ctx, pause)
	}
	return context.Cause(ctx)
}

// readBoth reads the two servers at the same time, so that a busy table is likeliest to match.
func readBoth[T any](
	ctx context.Context, c *comparison, bytes int64, read func(context.Context, Source) (T, error),
) (primary, replica T, err error) {
	err = c.paced(ctx, bytes, func() error {
		group, ctx := errgroup.WithContext(ctx)
		group.Go(func() (err error) { primary, err = read(ctx, c.primary); return blame("primary", err) })
		group.Go(func() (err error) { replica, err = read(ctx, c.replica); return blame("replica", err) })
		return group.Wait()
	})
	return primary, replica, err
}

// readEach is [readBoth] for a request that has n answers. With an error it returns none.
func readEach[T any](
	ctx context.Context, c *comparison, bytes int64, n int, read func(context.Context, Source) ([]T, error),
) (primary, replica []T, err error) {
	primary, replica, err = readBoth(ctx, c, bytes, read)
	if err == nil && (len(primary) != n || len(replica) != n) {
		err = fmt.Errorf("%d and %d answers to %d requests", len(primary), len(replica), n)
	}
	if err != nil {
		return nil, nil, err
	}
	return primary, replica, nil
}

func blame(server string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("read the %s: %w", server, err)
}

// catchUpLimit is how long a comparison waits for the replica to apply what the primary has now.
const catchUpLimit = 2 * time.Minute

var errBehind = errors.New("the replica has not caught up with the primary within " + catchUpLimit.String())

// catchUp returns when the replica has applied every transaction that an earlier read of the primary saw.
func (c *comparison) catchUp(ctx context.Context) (Mark, error) {
	mark, err := c.primary.Mark(ctx)
	if err != nil {
		return mark, blame("primary", err)
	}
	for end := time.Now().Add(catchUpLimit); time.Now().Before(end); {
		if applied, err := c.replica.Await(ctx, mark.Position); applied || err != nil {
			return mark, blame("replica", err)
		}
		if !sleep.For(ctx, 10*time.Millisecond) { // a source may answer at once
			return mark, context.Cause(ctx)
		}
	}
	return mark, errBehind
}

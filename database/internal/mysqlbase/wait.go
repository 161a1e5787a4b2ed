package mysqlbase

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/runner"
)

// Until is [poll.Until].
func Until(ctx context.Context, try func() (bool, error)) error { return poll.Until(ctx, try) }

// Soon is what is left of ctx, and at most so long.
func Soon(ctx context.Context, most time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, most, fmt.Errorf("no response within %v", most))
}

// backgroundTime limits one attempt of [InBackground].
const backgroundTime = 30 * time.Second

// InBackground returns the last result of a read that is too slow for a check, and repeats the read
// when it is due. It never waits, and only logs a failure.
func InBackground[T any](log *slog.Logger, lane *runner.Lane, cache *runner.Cache[T], name string, every time.Duration, read func(context.Context) (T, error)) T {
	return cache.Get(context.Background(), lane, runner.Query{Name: name, Every: every, Limit: backgroundTime}, func(ctx context.Context) (T, error) {
		found, err := read(ctx)
		if err != nil {
			log.Debug("a background check of the server failed", "err", err)
		}
		return found, err
	})
}

// Mutex is a lock whose wait ends with a context. It must have a capacity of 1.
type Mutex chan struct{}

// Do runs a function with the lock.
func (m Mutex) Do(ctx context.Context, do func() error) error {
	select {
	case m <- struct{}{}:
		defer func() { <-m }()
		return do()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

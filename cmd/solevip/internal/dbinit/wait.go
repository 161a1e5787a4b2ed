package dbinit

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/host/sleep"
)

const askEvery = 200 * time.Millisecond

// final is an obstacle that no waiting removes.
type final struct{ error }

func (f final) Unwrap() error { return f.error }

// waiting is a step that asks until there is no obstacle. Its progress lines and its error name the
// last one.
func waiting(text string, within time.Duration, obstacle func(context.Context) error) database.Step {
	var last atomic.Value
	last.Store("no answer yet")
	return database.Step{
		Text: text, Within: within,
		Progress: func() (uint64, string) { return 0, last.Load().(string) },
		Do: func(ctx context.Context) error {
			for {
				err := obstacle(ctx)
				if _, is := errors.AsType[final](err); is || err == nil {
					return err
				}
				if ctx.Err() == nil {
					last.Store(err.Error())
				}
				if !sleep.For(ctx, askEvery) {
					return fmt.Errorf("%w: %s", context.Cause(ctx), last.Load())
				}
			}
		},
	}
}

// await waits for something that is no step of the plan. It is silent if there is no obstacle.
func (r Runner) await(ctx context.Context, what string, within time.Duration, obstacle func(context.Context) error) error {
	first, cancel := context.WithTimeout(ctx, lineEvery)
	defer cancel()
	err := obstacle(first)
	if _, is := errors.AsType[final](err); is || err == nil {
		return err
	}
	fmt.Fprintf(r.Talk, "waiting for %s: %v\n", what, err)
	if err := r.watch(ctx, "  ", waiting(what, within, obstacle)); err != nil {
		return fmt.Errorf("waiting for %s: %w", what, err)
	}
	return nil
}

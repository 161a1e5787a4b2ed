// Package poll waits for something that a server doesn't announce. It knows no question itself.
package poll

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
)

// The pause between two questions is an eighth of the wait so far, within these limits. So a short
// wait ends on time, and a long one costs the server little.
const (
	shortest = time.Millisecond
	Longest  = 20 * time.Millisecond
)

// Until asks again and again, and gives up with ctx: then with what there was to say last.
func Until(ctx context.Context, is func() (bool, error)) error {
	for began := time.Now(); ; {
		done, err := is()
		if done {
			return err
		}
		if !sleep.For(ctx, min(max(time.Since(began)/8, shortest), Longest)) {
			if err == nil {
				return context.Cause(ctx)
			}
			if errors.Is(err, context.Cause(ctx)) {
				return err
			}
			return fmt.Errorf("%w (%w)", err, context.Cause(ctx))
		}
	}
}

// Briefly is [Until] with a time limit, for a wait whose failure is no error. It reports success.
func Briefly(ctx context.Context, limit time.Duration, is func() (bool, error)) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return Until(ctx, is) == nil
}

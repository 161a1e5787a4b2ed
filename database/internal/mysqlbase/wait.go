package mysqlbase

import (
	"context"
	"fmt"
	"time"
)

// pause is the longest between two looks at something that will happen soon.
const pause = 20 * time.Millisecond

// Until asks again and again, and gives up with ctx: then with what there was to say last. Clients
// may be waiting, so the first pauses are short.
func Until(ctx context.Context, try func() (bool, error)) error {
	for began := time.Now(); ; {
		done, err := try()
		if done {
			return err
		}
		select {
		case <-ctx.Done():
			if err == nil {
				return context.Cause(ctx)
			}
			return fmt.Errorf("%w (%w)", err, context.Cause(ctx))
		case <-time.After(min(max(time.Since(began)/8, time.Millisecond), pause)):
		}
	}
}

// Soon is what is left of ctx, and at most so long.
func Soon(ctx context.Context, most time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, most, fmt.Errorf("no answer within %v", most))
}

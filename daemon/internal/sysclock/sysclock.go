// Package sysclock reads the clock by which a node counts its leases, and measures how far the
// kernel's timers drift from it. It never sets a clock.
package sysclock

import (
	"context"
	"math"
	"time"
)

// Never is the time of a timer that is not set.
const Never = time.Duration(math.MaxInt64)

// Sleep waits for d, or until ctx ends. It uses Go's timers, so no lease may depend on it.
func Sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

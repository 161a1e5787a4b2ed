// Package sleep has the pause that a context can cut short.
package sleep

import (
	"context"
	"time"
)

// For waits for d. It reports false if ctx ends first. It uses Go's timers, so no lease may depend on it.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

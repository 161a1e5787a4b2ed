package proc

import (
	"context"
	"errors"
	"time"
)

// CleanupTime is a [Command.Grace] for scripts that remove a lock file or the like when they get SIGTERM.
const CleanupTime = 500 * time.Millisecond

// terminate asks a program whose time is up to end, and waits for that during the grace.
func (r *run) terminate(ctx context.Context, grace time.Duration) {
	timeUp := errors.Is(ctx.Err(), context.DeadlineExceeded) || errors.Is(context.Cause(ctx), context.DeadlineExceeded)
	if grace <= 0 || !timeUp {
		return
	}
	r.mu.Lock()
	running := r.group != 0 && !hasExited(r.group)
	if running {
		r.killed, r.terminated = true, terminateTree(r.group)
	}
	r.mu.Unlock()
	if !running {
		return
	}
	select {
	case <-r.reaped:
	case <-time.After(grace):
	}
}

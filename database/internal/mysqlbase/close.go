package mysqlbase

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// reserve is how much of its time [Host.CloseOrKill] keeps to kill the server.
const reserve = time.Second

// CloseOrKill closes the server to writes with a function. If that fails, it kills the server,
// unless it is patient, or the caller has cancelled: that says nothing about the server.
func (h *Host) CloseOrKill(ctx context.Context, patient bool, politely func(context.Context, bool) error) error {
	polite, cancel := context.WithTimeout(ctx, politeTime(ctx))
	defer cancel()
	err := politely(polite, patient)
	if err == nil || patient || errors.Is(ctx.Err(), context.Canceled) {
		return err
	}
	h.o.Log.Warn("the server can't be closed, so it is killed", "why", err)
	if err := h.Kill(ctx); err != nil {
		return fmt.Errorf("it may still accept writes: %w", err)
	}
	return nil
}

// politeTime is what is left but for the reserve, and 10 s where there is no limit.
func politeTime(ctx context.Context) time.Duration {
	deadline, limited := ctx.Deadline()
	if !limited {
		return 10 * time.Second
	}
	left := time.Until(deadline)
	return max(left-reserve, left/2)
}

// ReadOnly switches on a variable that makes the server refuse writes. That waits for the statements
// that write. So cutOff is called to end their sessions after the first attempt, unless it is patient.
func (c *Session) ReadOnly(ctx context.Context, variable string, patient bool, cutOff func() error) error {
	for {
		err := c.Exec(ctx, "SET GLOBAL "+variable+" = ON")
		if !Is(err, ErrLockWait) {
			return err
		}
		if patient {
			select {
			case <-ctx.Done():
				return fmt.Errorf("writes that have begun don't end: %w", context.Cause(ctx))
			case <-time.After(time.Second): // for the writers that queued up behind it
				continue
			}
		}
		if err := cutOff(); err != nil {
			return err
		}
	}
}

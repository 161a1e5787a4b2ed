// Package demote has the rule by which every driver closes its server to writes: gracefully first,
// and by a kill if that fails. It knows no kind of server, and so neither way to close one.
package demote

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// killTime is the part of its time that [OrKill] keeps for the kill.
const killTime = time.Second

// OrKill calls graceful, and then kill if that fails. It kills nothing for a patient caller, or for
// one that has cancelled ctx: a cancellation says nothing about the server.
func OrKill(ctx context.Context, log *slog.Logger, patient bool,
	graceful func(ctx context.Context, patient bool) error, kill func(context.Context) error,
) error {
	limited, cancel := context.WithTimeout(ctx, GracePeriod(ctx))
	defer cancel()
	err := graceful(limited, patient)
	if err == nil || patient || errors.Is(ctx.Err(), context.Canceled) {
		return err
	}
	log.Warn("could not make the database server read-only; killing it to stop writes", "why", err)
	if err := kill(ctx); err != nil {
		return fmt.Errorf("the database server may still accept writes: %w", err)
	}
	return nil
}

// GracePeriod returns the time left in ctx without the time for a kill, but at least half of it.
// Without a deadline it returns 10 s.
func GracePeriod(ctx context.Context) time.Duration {
	deadline, limited := ctx.Deadline()
	if !limited {
		return 10 * time.Second
	}
	left := time.Until(deadline)
	return max(left-killTime, left/2)
}

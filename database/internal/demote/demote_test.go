package demote

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestWhenAServerThatResistsDemotionIsKilled(t *testing.T) {
	for _, row := range []struct {
		name               string
		limit, killedAfter time.Duration
		patient, cancelled bool
	}{
		{name: "a second is kept for the kill", limit: 5 * time.Second, killedAfter: 4 * time.Second},
		{name: "a short time is halved", limit: time.Second, killedAfter: time.Second / 2},
		{name: "a patient caller kills nothing", limit: time.Second, patient: true},
		{name: "a cancellation kills nothing", limit: time.Second, cancelled: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), row.limit)
			defer cancel()
			if row.cancelled {
				cancel()
			}
			began, killedAfter := time.Now(), time.Duration(0)
			hang := func(ctx context.Context, _ bool) error { <-ctx.Done(); return ctx.Err() }
			kill := func(context.Context) error { killedAfter = time.Since(began); return nil }
			err := OrKill(ctx, slog.New(slog.DiscardHandler), row.patient, hang, kill)
			if killedAfter != row.killedAfter || (err == nil) != (row.killedAfter > 0) {
				t.Errorf("%s: killed after %v, error %v", row.name, killedAfter, err)
			}
		})
	}
}

package database

import (
	"context"

	"github.com/solevip/solevip/database/internal/control"
)

// startRehearsal uses the upkeep lane, so a role change cancels it.
func (k *Keeper) startRehearsal(ctx context.Context) {
	var e control.Rehearsed
	k.lanes.Upkeep.StartThen(ctx, "rehearsal", func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, control.RehearsalLimit)
		defer cancel()
		e.Found, e.Err = k.o.Server.Rehearse(ctx, nil)
	}, func() { k.send(e) })
}

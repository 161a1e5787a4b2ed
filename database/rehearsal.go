package database

import (
	"context"

	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/internal/db/dbstate"
)

// Rehearser is a [Server] that can try out what a takeover needs. Its Look sets [dbstate.State.Started].
type Rehearser interface {
	// Rehearse returns what would fail. It changes nothing, and runs beside any step, but never
	// beside itself. After an error nothing is known.
	Rehearse(ctx context.Context) ([]dbstate.Finding, error)
}

// startRehearsal uses the upkeep lane, so a role change cancels it.
func (k *Keeper) startRehearsal(ctx context.Context) {
	var e control.Rehearsed
	k.lanes.Upkeep.StartThen(ctx, "rehearsal", func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, control.RehearsalLimit)
		defer cancel()
		e.Found, e.Err = k.o.Server.(Rehearser).Rehearse(ctx)
	}, func() { k.send(e) })
}

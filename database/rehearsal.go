package database

import (
	"context"

	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/internal/control"
)

// startRehearsal uses the upkeep lane, so a role change cancels it.
func (k *Keeper) startRehearsal(ctx context.Context) {
	var e control.Rehearsed
	k.lanes.Upkeep.StartThen(ctx, "rehearsal", func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, control.RehearsalLimit)
		defer cancel()
		var list clients.List
		if k.o.Clients != nil {
			list, e.IsCutOff = k.o.Clients.List(), k.o.Clients.IsCutOff()
		}
		e.Clients, e.PrimaryLacks = list.Digest(), list.Lacks
		if e.Found, e.Err = k.o.Server.Rehearse(ctx, list.Clients); e.Err == nil && k.o.Clients != nil {
			k.o.Clients.Offer(list, e.Found)
		}
	}, func() { k.send(e) })
}

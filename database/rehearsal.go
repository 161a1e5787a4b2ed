package database

import (
	"context"

	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/clientwatch"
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
			list = k.o.Clients.List()
		}
		e.Clients, e.PrimaryLacks = list.Digest(), list.Lacks
		if e.Found, e.Err = k.o.Server.Rehearse(ctx, list.Clients); e.Err == nil && k.o.Clients != nil {
			k.o.Clients.Offer(list, e.Found)
		}
	}, func() { k.send(e) })
}

// watchClients keeps the list of the primary's clients, until ctx ends.
func (k *Keeper) watchClients(ctx context.Context) {
	if k.o.Clients == nil {
		return
	}
	k.o.Clients.Run(ctx, clientwatch.Keeper{
		Census: k.o.Server.Census, Clock: k.o.Clock,
		Place: func() (at clientwatch.Place) {
			k.mu.Lock()
			defer k.mu.Unlock()
			at.Serves, at.Primary = k.machine.FindClientSource()
			return at
		},
		Listed:  func(digest string) { k.record(control.ClientsListed{Digest: digest}) },
		Sampled: func(clients.Activity) {},
	})
}

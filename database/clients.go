package database

import (
	"context"
	"encoding/json"

	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/clientwatch"
	"github.com/solevip/solevip/database/internal/control"
)

// watchClients keeps the list of the primary's clients, until ctx ends.
func (k *Keeper) watchClients(ctx context.Context) {
	if k.o.Clients == nil {
		return
	}
	k.o.Clients.Run(ctx, clientwatch.Keeper{
		Census: k.o.Server.Census, Clock: k.o.Clock, Promoted: k.promoted,
		Place: func() (at clientwatch.Place) {
			k.mu.Lock()
			defer k.mu.Unlock()
			at.Serves, at.Primary = k.machine.FindClientSource()
			return at
		},
		Listed:  func(digest string) { k.record(control.ClientsListed{Digest: digest}) },
		Sampled: k.recordActivity,
	})
}

func (k *Keeper) recordActivity(a clients.Activity) {
	switch news, is := k.send(control.ClientsSampled{Activity: a}).(control.LogClients); {
	case is && news.Missing:
		k.o.Log.Warn("no client has come back since the move; solevip status shows the way back", "from", news.LastOn)
	case is:
		k.o.Log.Info("a client has come back")
	}
}

// SavedClients returns what [Keeper.ResumeClients] needs to go on waiting for the clients of a move.
func (k *Keeper) SavedClients() clients.Saved {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.machine.SavedClients()
}

// ResumeClients takes [Keeper.SavedClients] of an earlier process of this boot, as JSON. It ignores any
// other text. Call it before [Keeper.Inherit].
func (k *Keeper) ResumeClients(text string) {
	var saved clients.Saved
	if json.Unmarshal([]byte(text), &saved) == nil {
		k.record(control.ClientsResumed{Saved: saved})
	}
}

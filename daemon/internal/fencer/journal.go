package fencer

import (
	"context"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/fence"
)

// journal records each power-off before its command is sent, so that it can be undone.
type journal struct {
	boot   arbiter.Boot
	client *ledger.Client
}

// attach makes a fence use the journal, unless its devices can't switch on.
func (j journal) attach(req fence.Shot, plan *fence.Plan, cut arbiter.PowerCut) fence.Shot {
	if plan.CanPowerOn() != nil {
		return req
	}
	return req.WithJournal(func(ctx context.Context, devices fence.DeviceSet) error {
		cut.Devices = uint64(devices)
		return j.client.Agree(ctx, arbiter.Owe{Boot: j.boot, Cut: cut})
	})
}

package fencer

import (
	"context"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/fence"
)

// Memory keeps the power-offs that the ledger's version can't record. It belongs to the loop.
type Memory interface {
	Remember(arbiter.Owe)
}

// journal records each power-off before its command is sent, so that it can be undone.
type journal struct {
	boot    arbiter.Boot
	client  *ledger.Client
	mailbox *mailbox.Mailbox
	memory  Memory
}

// attach makes a fence use the journal, unless its devices can't switch on.
func (j journal) attach(req fence.Shot, plan *fence.Plan, cut arbiter.PowerCut) fence.Shot {
	if plan.CanRevive() != nil {
		return req
	}
	return req.WithJournal(func(ctx context.Context, devices fence.DeviceSet) error {
		cut.Devices = uint64(devices)
		return j.record(ctx, arbiter.Owe{Boot: j.boot, Cut: cut})
	})
}

// record runs outside of the loop.
func (j journal) record(ctx context.Context, owe arbiter.Owe) error {
	if j.client.Newest().KnowsOwe() {
		return j.client.Agree(ctx, owe)
	}
	_, err := mailbox.Ask(ctx, j.mailbox, func(time.Duration) bool {
		j.memory.Remember(owe)
		return true
	})
	return err
}

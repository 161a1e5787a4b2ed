package fencer

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/sysclock"
	"github.com/solevip/solevip/fence"
)

// cancelledFence was called off after its power-off command, which the device may still carry out.
// Its methods run outside of the loop.
type cancelledFence struct {
	trial  *fence.Trial
	intent arbiter.Intent
	client *ledger.Client
	log    *slog.Logger
}

// releaseWait is how long the target may take to release. One that runs for longer has kept its power.
const releaseWait = time.Minute

// undo restores the power of a target that releases its groups or reboots just in time. One that
// stays a suspect is left to the next fence.
func (c cancelledFence) undo(ctx context.Context) {
	node := c.intent.Suspect.Node
	for end := time.Now().Add(releaseWait); !c.cleared(c.client.Newest()); sysclock.Sleep(ctx, time.Second) {
		if ctx.Err() != nil || time.Now().After(end) || c.client.Newest().Nodes[node].Fenced {
			return
		}
	}
	c.log.Warn("fencing is no longer needed, but the power-off command was already sent; the node will be powered on again", "target", node)
	c.trial.Undo(ctx, func() error {
		r, err := c.client.Read(ctx)
		if err == nil && !c.cleared(r) {
			err = fmt.Errorf("%s is fenced, or may have to be", node)
		}
		return err
	})
}

// cleared reports whether no group and no other fence needs the target to be off.
func (c cancelledFence) cleared(r arbiter.Record) bool {
	target := c.intent.Suspect
	_, open := r.OpenFence(target.Node)
	return !open && !r.Involves(target) && !r.Nodes[target.Node].Fenced
}

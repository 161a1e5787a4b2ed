package fencer

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/host/sleep"
)

// cancelledFence was called off after its power-off command, which the device may still carry out.
// Its methods run outside of the loop.
type cancelledFence struct {
	trial  *fence.Trial
	intent arbiter.Intent
	client *ledger.Client
	log    *slog.Logger
}

// kernel is one run of a machine. A power-off hits it whichever daemon runs there by then.
type kernel struct{ node, id string }

func kernelOf(b arbiter.Boot) kernel { return kernel{b.Node, b.Kernel} }

// releaseWait is how long the target may take to release. One that runs for longer has kept its power.
const releaseWait = time.Minute

// undo restores the power of a target that releases its groups or reboots just in time. One that
// stays a suspect is left to the next fence.
func (c cancelledFence) undo(ctx context.Context) {
	node := c.intent.Suspect.Node
	for end := time.Now().Add(releaseWait); !c.cleared(c.client.Newest()); sleep.For(ctx, time.Second) {
		if ctx.Err() != nil || time.Now().After(end) || c.fenced(c.client.Newest()) {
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
	for _, g := range r.Groups {
		if kernelOf(g.Suspect) == kernelOf(target) {
			return false
		}
	}
	_, open := r.OpenFence(target.Node)
	return !open && !r.Involves(target) && !c.fenced(r)
}

// fenced reports whether a later fence has proved the target off, so that "then" decides about its
// power. The node's own entry doesn't show that if a new daemon registered before the power went.
func (c cancelledFence) fenced(r arbiter.Record) bool {
	last, _ := r.ProvedOff(c.intent.Boot, c.intent.Suspect) // another node's proof counts too
	proved := last.State == arbiter.FenceOff && last.Evidence == arbiter.PowerOffVerified
	return proved || r.Nodes[c.intent.Suspect.Node].Fenced
}

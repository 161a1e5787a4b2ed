package database

import (
	"context"
	"errors"
	"time"
)

// Swapper is a [Server] that can follow its successor within moments of a close, without a restart.
// After a planned move the two swap their roles before clients come, so no write is ever alone.
type Swapper interface {
	// StepDown is called on the former writer when its close is final: no [Server.Reopen] follows. It
	// may begin what shortens the next [Server.Follow], and doesn't wait for that.
	StepDown(ctx context.Context)
	// PrepareSwap is called on the successor after [Server.Complete]. Afterwards a replica that has
	// all of its log can connect at once. The move goes on when it fails.
	PrepareSwap(ctx context.Context) error
}

// swapTime is how long clients wait for the former writer to become the partner.
const swapTime = time.Second

// swaps reports whether the server that is about to open can count on the former writer to follow.
func (k *Keeper) swaps(ctx context.Context, g Standing) bool {
	server, can := k.o.Server.(Swapper)
	if !can || !g.HandedOver || g.Data.Partner != g.Self || !g.mayFollow(g.Data.Writer) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, swapTime)
	defer cancel()
	err := server.PrepareSwap(ctx)
	if err != nil {
		k.o.Log.Info("promoting without a synchronous standby", "group", k.o.Group, "reason", err)
	}
	return err == nil
}

func (k *Keeper) isSwapping() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.swapping
}

// mayFollow reports whether nothing is known that keeps a member from becoming the partner.
func (g Standing) mayFollow(node string) bool {
	m, _ := g.member(node)
	s := g.side(node)
	return !g.Aside && !g.Sealed && m.Alive && m.Told.Note == "" && s.Trusted && s.Up && !s.Stopped && s.Breaks == "" && s.FullDisk == ""
}

// openPaired opens the server with commits waiting, and gives it a partner in the usual order. If
// none comes in time, the keeper's next step goes on alone.
func (k *Keeper) openPaired(ctx context.Context, epoch uint64, former string) error {
	if err := k.o.Server.Open(ctx, true); err != nil {
		return err
	}
	end := time.Now().Add(swapTime)
	limit, cancel := context.WithDeadlineCause(ctx, end, errors.New(former+" is not replicating yet"))
	defer cancel()
	k.look(ctx) // a writer may have faults that a replica hasn't
	g, partner, err := k.awaitFollower(limit, epoch, former)
	if err == nil {
		k.o.Log.Info("enabling synchronous replication", "group", k.o.Group, "reason", "switchover", "partner", partner.Node)
		err = k.pair(ctx, g, partner, time.Until(end))
	}
	if err != nil {
		k.o.Log.Info("promoting without a synchronous standby", "group", k.o.Group, "reason", err)
	}
	return nil
}

// awaitFollower returns the member that reports that it acknowledges this server's commits.
func (k *Keeper) awaitFollower(ctx context.Context, epoch uint64, former string) (Standing, Member, error) {
	for {
		now := k.o.Clock()
		k.mu.Lock()
		g, own := k.standing, k.facts(now)
		k.mu.Unlock()
		for _, m := range g.Members {
			if g.Epoch == epoch && g.Data.Epoch == epoch && own.Up && g.side(m.Node).Source == g.Self && g.whyNotPair(own, m) == "" {
				return g, m, nil
			}
		}
		// A look in the middle of its step may show a fault that passes, so only these end the wait.
		switch m, _ := g.member(former); {
		case !m.Alive || m.Told.Note != "":
			return g, Member{}, errors.New(former + " can't replicate")
		case !k.told.await(ctx):
			return g, Member{}, context.Cause(ctx)
		case !own.Up || own.Breaks != "": // the end of the wait must not count as a missed look
			k.look(context.WithoutCancel(ctx))
		}
	}
}

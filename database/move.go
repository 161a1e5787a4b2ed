package database

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/internal/db/proof"
)

// Promote opens the server for an epoch that this node holds, before the group's addresses come up.
func (k *Keeper) Promote(ctx context.Context, epoch uint64) error {
	k.mu.Lock()
	g := k.standing
	k.unopened = k.serves == 0 && !k.report.Writable && (g.Data.Partner == g.Self || g.Data.Writer == g.Self && g.Data.Epoch != 0)
	k.promoting = true
	k.mu.Unlock()
	defer k.set(&k.promoting, false)
	if err := k.take(ctx); err != nil {
		return err
	}
	defer k.give()
	k.holder.begin()
	if k.leavesAlone(epoch) {
		return nil
	}
	if s := k.look(ctx); !s.Up {
		if err := k.withPrograms(ctx, k.start); err != nil {
			return k.keepQuote(err)
		}
		k.look(ctx) // or it would count as down when the ledger opens it, and the group be given up
	}
	if err := k.open(ctx, epoch); err != nil {
		return k.keepQuote(err)
	}
	now := k.o.Clock()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.serves = epoch
	k.memory.ended(now, reopen, false)
	return nil
}

// ErrKept says that the server could not be closed in time, and goes on as before.
var ErrKept = errors.New("the primary could not be demoted in time, and remains writable")

// Demote closes the server: after it no write is acknowledged. A planned move first waits for the
// partner, for [LookAheadTime] at most, and then keeps clients waiting for about limit at most. If that
// isn't enough, everything is as it was, and the error is [ErrKept], unless the server is about
// to be stopped. Otherwise what can't be closed within limit is killed.
func (k *Keeper) Demote(ctx context.Context, limit time.Duration, planned bool) error {
	if planned {
		return k.handOver(ctx, &handover{k: k, limit: limit})
	}
	err := k.demote(ctx, limit, nil)
	if k.Report().Stop.Ordered { // that is a fault from now on, so the node must not ask for the group again
		k.o.Changed()
	}
	return err
}

// demote closes the server for a planned move, or with nil for any other reason.
func (k *Keeper) demote(ctx context.Context, limit time.Duration, move *handover) (failed error) {
	planned := move != nil
	if err := k.take(ctx); err != nil {
		return err
	}
	defer k.give()
	defer func() {
		if failed == nil { // a server that may still be open stays under watch
			k.holder.end()
		}
	}()
	if k.leavesAlone(0) {
		return nil
	}
	if planned {
		if err := cmp.Or(k.lastCheck(ctx), move.spares()); err != nil && !move.insists {
			return refusal{err}
		}
	}
	k.mu.Lock()
	epoch, unopened := k.serves, k.unopened
	k.serves, k.unopened = 0, false
	yields, recovers := k.yield.decided, !k.report.Up && k.report.Process == ProcessRuns || k.report.LockedOut
	if k.report.LockedOut { // it can't be drained, but may have time to shut down
		planned = false
	} else if k.report.At != 0 && !k.report.Up { // it hangs, and is killed in the end: the outage needn't be longer
		limit, planned = min(limit, lookEvery), false
	}
	k.mu.Unlock()
	if unopened && k.stopped().Ordered { // the group came as the partner was stopped: a Close would kill it as it ends
		return nil
	}
	if yields {
		return k.abandon(ctx)
	}
	if unopened && recovers { // it comes up closed, and a kill would only have it recover again
		return nil
	}
	if planned {
		return move.close(ctx, epoch)
	}
	polite, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return k.shut(polite)
}

// lastCheck ends a partnership that broke since the last look, before a planned move hands the
// group to the partner. The move is then off, unless the server is about to be stopped. It waits
// for a busy server, which would otherwise be killed as one that hangs.
func (k *Keeper) lastCheck(ctx context.Context) error {
	if r := k.Report(); !r.Serves || !r.Up && r.Stop.Ordered {
		return nil
	}
	if s := k.lookPatiently(ctx); !s.Up || k.prover == nil {
		return nil
	}
	now := k.o.Clock()
	k.mu.Lock()
	g, own, writes := k.standing, k.facts(now), k.writes()
	k.mu.Unlock()
	verdict := proof.Judge(g.pair(own, g.Data.Partner))
	if !writes || g.Data.Partner == "" || verdict.Level != proof.Broken {
		return nil
	}
	err := k.goAlone(ctx, g, own.Gap && g.KnowsCopies && !g.Sealed)
	if err == nil && k.stopped().Ordered {
		return nil
	}
	return errors.Join(errors.New(verdict.Why), err)
}

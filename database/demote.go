package database

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
)

// killLimit is how long a kill may take.
const killLimit = 5 * time.Second

// ErrKept says that the server could not be demoted in time, and goes on as before.
var ErrKept = errors.New("the primary could not be demoted in time, and remains writable")

// Demote makes the server read-only: after it no write is acknowledged. A planned demotion first waits
// for the standby, for [LookAheadTime] at most, and then keeps clients waiting for about limit at most.
// If that isn't enough, everything is as it was, and the error is [ErrKept], unless the server is
// about to be stopped and the standby can take over soon.
// An unplanned one kills a server that isn't read-only within limit.
func (k *Keeper) Demote(ctx context.Context, limit time.Duration, planned bool) error {
	if planned {
		return (&switchover{k: k, limit: limit}).run(ctx)
	}
	err := k.demote(ctx, limit, nil)
	if k.Report().Stop.Ordered { // that is a fault from now on, so the node must not ask for the group again
		k.o.Changed()
	}
	return err
}

// demote is unplanned if s is nil.
func (k *Keeper) demote(ctx context.Context, limit time.Duration, s *switchover) (failed error) {
	if err := k.acquire(ctx); err != nil {
		return err
	}
	defer k.release()
	defer func() {
		if failed == nil { // a server that may still be writable stays under watch
			k.hold.end()
		} else {
			k.o.Admission.Resume()
		}
	}()
	if k.o.Unfenced && k.Report().At == 0 { // the daemon has just started
		k.check(ctx)
	}
	if k.view().StaysDetached() {
		k.record(control.Serving{})
		return nil
	}
	if s != nil {
		if err := cmp.Or(s.lastCheck(ctx), s.whyNotKill(), s.checkStandby()); err != nil && !s.mandatory {
			return refusal{err}
		}
	}
	switch a := k.send(control.DemotionBegan{Planned: s != nil, Stopped: k.stopped().Ordered}).(control.Demote); a.Method {
	case control.LeaveAsIs:
		return nil
	case control.Kill:
		k.o.Admission.Close()
		return k.kill(ctx)
	case control.Drain:
		return s.demoteOrUndo(ctx, a.Epoch)
	case control.ForceQuickly:
		limit = min(limit, control.CheckEvery)
	}
	k.o.Admission.Close()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return k.forceReadOnly(ctx)
}

// makeReadOnly is the only caller of [RoleChanger.Demote], so that upkeep always ends first.
func (k *Keeper) makeReadOnly(ctx context.Context, patient bool) error {
	k.endUpkeep(ctx)
	return k.o.Server.Demote(ctx, patient)
}

// forceReadOnly kills a server that can't be demoted. A step that is cancelled never kills.
func (k *Keeper) forceReadOnly(ctx context.Context) error {
	k.endHeartbeat(ctx)
	watched, stop := k.untilStranded(ctx)
	err := k.makeReadOnly(watched, false)
	stop()
	if err == nil || errors.Is(ctx.Err(), context.Canceled) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), killLimit)
	defer cancel()
	if killed := k.o.Server.Kill(ctx); killed != nil {
		return errors.Join(err, killed)
	}
	return nil
}

// untilStranded returns a context that ends when commits stall on a primary that may be deposed. Its
// demotion can't wait then, because a client's cancel would make such a commit succeed.
func (k *Keeper) untilStranded(ctx context.Context) (_ context.Context, stop func()) {
	if !k.o.Unfenced {
		return ctx, func() {}
	}
	var was dbstate.State
	return cancelWhen(ctx, control.CheckEvery/2, func() error {
		is := k.check(ctx)
		if k.view().MayBeDeposed() && was.Waiting > 0 && is.Waiting > 0 && is.Commits == was.Commits {
			k.o.Log.Warn("killing the database server, because its commits wait for a standby that may have taken over")
			return context.DeadlineExceeded
		}
		was = is
		return nil
	})
}

// kill ends a primary that fails over. Its start as a replica discards the commits that still waited.
func (k *Keeper) kill(ctx context.Context) (err error) {
	limited, cancel := context.WithTimeout(ctx, killLimit)
	defer cancel()
	if !k.view().State().Exiting || !k.check(ctx).Exiting { // a kill would wait until its memory is freed
		err = k.o.Server.Kill(limited)
	}
	stopLane(ctx, &k.lanes.Heartbeat)
	k.endUpkeep(ctx)
	if err == nil {
		return nil
	}
	limited, cancel = context.WithTimeout(ctx, control.CheckEvery)
	defer cancel()
	if failed := k.makeReadOnly(limited, false); failed != nil {
		return errors.Join(err, failed)
	}
	return nil
}

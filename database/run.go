package database

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Run checks the server every second, and does what is due, until ctx ends. It leaves the server as it
// is then.
func (k *Keeper) Run(ctx context.Context) {
	tick := time.NewTicker(control.CheckEvery)
	defer tick.Stop()
	defer k.lanes.Stop()
	defer k.verifying.Wait()
	var watchers sync.WaitGroup
	defer watchers.Wait()
	loops := []func(context.Context){
		k.runHeartbeats, k.watchExits, k.watchTimers, k.hold.run, k.watchSignals, k.watchClients, k.watchJobs,
	}
	for _, watch := range loops {
		watchers.Go(func() { watch(ctx) })
	}
	for soon := control.CheckEvery; ctx.Err() == nil; soon = min(2*soon, control.CheckEvery) {
		if k.check(ctx); ctx.Err() != nil {
			return
		}
		k.decide(ctx)
		if k.awaitCheck(ctx, tick.C, soon) {
			soon = control.CheckEvery / 64
		}
	}
}

// decide starts the actions that follow from the last check, each in its lane.
func (k *Keeper) decide(ctx context.Context) {
	now := k.o.Clock()
	owned := k.lanes.Role.TryAcquire()
	k.dispatch(now, control.Decide{RoleLaneFree: owned}, func(a control.Action) {
		if step, is := a.(control.RunStep); is {
			owned = false
			k.lanes.Role.Start(ctx, func(ctx context.Context) { k.runStep(ctx, step) }, k.release)
		} else if a == (control.Rehearse{}) {
			k.startRehearsal(ctx)
		} else if comparison, is := a.(control.Verify); is {
			k.startVerify(ctx, comparison)
		} else {
			k.startUpkeep(ctx, a)
		}
	})
	if owned {
		k.lanes.Role.Release()
	}
}

// acquire cancels the running step, and waits for the role lane.
func (k *Keeper) acquire(ctx context.Context) error {
	if !k.lanes.Role.Preempt(ctx) {
		return k.busy(ctx)
	}
	return nil
}

func (k *Keeper) release() {
	k.record(control.RoleLaneFreed{})
	k.lanes.Role.Release()
	k.checkNow.send()
}

func (k *Keeper) busy(ctx context.Context) error {
	return fmt.Errorf("the database server is busy (%s): %w", k.Report().Doing, context.Cause(ctx))
}

// AwaitDetached returns when the keeper knows that the database is detached, and the step that it
// had begun before has ended.
func (k *Keeper) AwaitDetached(ctx context.Context) error {
	for !k.detached() {
		if !sleep.For(ctx, 50*time.Millisecond) {
			return k.busy(ctx)
		}
	}
	if !k.lanes.Role.Acquire(ctx) {
		return k.busy(ctx)
	}
	defer k.release()
	k.endUpkeep(ctx)
	return nil
}

func (k *Keeper) detached() bool { return k.view().GroupState().Data.IsDetached() }

// awaitCheck returns when the next check is due, and reports whether an event asked for it.
func (k *Keeper) awaitCheck(ctx context.Context, tick <-chan time.Time, soon time.Duration) (asked bool) {
	// A replica connects a moment after its step, and no event says when. So checks come sooner while
	// the group has no standby, except during a step, which is followed by one.
	var early <-chan time.Time
	if g := k.view().GroupState(); soon < control.CheckEvery && g.Holds && g.Data.Standby == "" && k.lanes.Role.Idle() {
		early = time.After(soon)
	}
	for {
		select {
		case <-k.checkNow:
			if !k.view().In(control.Swap) {
				return true
			}
			continue // each further check would keep clients waiting, and one follows the promotion
		case <-tick:
		case <-early:
		case <-ctx.Done():
		}
		return false
	}
}

// watchExits has a check follow each end of the server's process.
func (k *Keeper) watchExits(ctx context.Context) {
	for k.responded.await(ctx) {
		if k.o.Server.AwaitExit(ctx) == nil {
			k.checkNow.send()
		}
	}
}

func (k *Keeper) watchTimers(ctx context.Context) {
	for {
		var fired control.Timer
		select {
		case <-k.timers[control.DownAfterTimer].C:
			fired = control.DownAfterTimer
		case <-k.timers[control.AloneAfterTimer].C:
			fired = control.AloneAfterTimer
		case <-k.timers[control.HeartbeatTimer].C:
			fired = control.HeartbeatTimer
		case <-k.timers[control.ConfirmTimer].C:
			fired = control.ConfirmTimer
		case <-k.timers[control.GapTimer].C:
			fired = control.GapTimer
		case <-k.timers[control.FollowerTimer].C:
			fired = control.FollowerTimer
		case <-k.timers[control.VerifyTimer].C:
			fired = control.VerifyTimer
		case <-ctx.Done():
			return
		}
		k.dispatch(k.o.Clock(), control.TimerFired{Timer: fired}, func(a control.Action) { k.startUpkeep(ctx, a) })
	}
}

// cancelWhen returns a context that ends when a condition, which is polled, returns an error.
func cancelWhen(ctx context.Context, every time.Duration, condition func() error) (_ context.Context, stop func()) {
	return cancelOn(ctx, nil, every, condition)
}

// cancelOn is [cancelWhen] that also tests the condition at each signal.
func cancelOn(ctx context.Context, s signal, every time.Duration, condition func() error) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var polling sync.WaitGroup
	polling.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-s:
			case <-time.After(every):
			}
			if err := condition(); err != nil {
				cancel(err)
			}
		}
	})
	return ctx, func() { cancel(nil); polling.Wait() }
}

// signal wakes one waiter, now or when it next waits.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// await reports false if ctx ends first.
func (s signal) await(ctx context.Context) bool {
	select {
	case <-s:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

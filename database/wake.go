package database

import (
	"context"
	"time"
)

// ExitWatcher is a [Server] whose end is noticed at once, and not at the next look.
type ExitWatcher interface {
	// AwaitExit returns nil when the process that runs now has ended. It fails if it can watch none.
	AwaitExit(ctx context.Context) error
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

// again has the server looked at now.
func (k *Keeper) again() { k.kick.send() }

// awaitLook returns when the next look is due, and reports whether an event asked for it. Events
// wait for the end of a swap: that looks by itself, and each further look would keep clients waiting.
func (k *Keeper) awaitLook(ctx context.Context, tick <-chan time.Time, soon time.Duration) (asked bool) {
	for pairing := k.whilePairing(soon); ; {
		select {
		case <-k.kick:
			if !k.isSwapping() {
				return true
			}
			continue // the promotion asks again when it ends
		case <-tick:
		case <-pairing:
		case <-k.late.C:
			k.announce()
		case <-ctx.Done():
		}
		return false
	}
}

// whilePairing fires after a pause while the group has a writer and no partner. A replica connects
// a moment after its step, and no event says when. It is nil once the pause is that of the looks,
// and during a step, which is followed by a look.
func (k *Keeper) whilePairing(pause time.Duration) <-chan time.Time {
	k.mu.Lock()
	defer k.mu.Unlock()
	if g := k.standing; pause >= lookEvery || !g.Holds || g.Data.Partner != "" || len(k.turn) == 0 {
		return nil
	}
	return time.After(pause)
}

// watchExits has a look follow each end of the server's process. Only the look decides anything.
func (k *Keeper) watchExits(ctx context.Context, server ExitWatcher) {
	for k.answered.await(ctx) {
		if server.AwaitExit(ctx) == nil {
			k.again()
		}
	}
}

// watchDeadlines acts when down_after or alone_after runs out. A look at a server that hangs may be
// under way then, so the daemon is asked to read the fault, too.
func (k *Keeper) watchDeadlines(ctx context.Context) {
	for {
		select {
		case <-k.downDue.C:
			k.o.Changed()
		case <-k.aloneDue.C:
			k.again()
		case <-ctx.Done():
			return
		}
	}
}

// expire has a timer fire when a state has lasted until its limit. The timer and the node's clock
// may differ a little; then the caller comes here again.
func expire(timer *time.Timer, lasted, limit time.Duration) {
	if lasted > 0 && lasted < limit {
		timer.Reset(limit - lasted + time.Millisecond)
	}
}

func stoppedTimer() *time.Timer {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	return timer
}

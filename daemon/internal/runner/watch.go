package runner

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
)

// Inform gives the runner the present conditions. It never blocks.
func (r *Runner) Inform(c Conditions) { r.turn.set(c) }

// Watch looks at the items and acts on what it sees, until ctx ends. A list without items needs no
// watcher.
func (r *Runner) Watch(ctx context.Context) {
	for ctx.Err() == nil {
		var due <-chan time.Time // after a move, that move wakes the watcher
		r.turn.borrow(ctx, func(ctx context.Context) {
			r.tend(ctx)
			r.report()
			if r.list.hasItems() && ctx.Err() == nil {
				due = time.After(r.untilNext())
			}
		})
		select {
		case <-due:
		case <-r.turn.wake:
		case <-ctx.Done():
		}
	}
}

func (r *Runner) untilNext() time.Duration {
	now, next := r.o.Clock(), never
	if r.retryAt > now {
		next = r.retryAt
	}
	for _, e := range r.list.items() {
		next = min(next, e.inspectAt)
	}
	return max(next-now, time.Millisecond)
}

// tend is one round of the watcher.
func (r *Runner) tend(ctx context.Context) {
	for _, e := range r.list.items() {
		if r.o.Clock() >= e.inspectAt || e.beganAt < r.turn.conditions().InspectAfter {
			r.observe(ctx, e)
		}
	}
	r.waits = ""
	switch c := r.turn.conditions(); {
	case ctx.Err() != nil:
	case r.phase == idle && !c.Passive:
		r.stopStrays(ctx)
	case r.phase == up && c.Serves && r.gaveUp == "":
		r.forgetRemoved(ctx)
		if r.stopDead(ctx, c) && r.startMissing(ctx) {
			r.failedStart = problem.Failure{}
			r.startAdded(ctx)
		}
	}
}

func (r *Runner) observe(ctx context.Context, e *entry) {
	defer r.report()
	if r.phase == up && e.started {
		e.monitor(ctx)
		if r.turn.conditions().Passive {
			r.inspection.note(r.epoch, r.list, e)
		} else {
			r.inspection = Inspection{}
		}
		return
	}
	// A start by hand that the unit's gate refuses is over in a moment, and so are most failed looks.
	if s := e.inspect(ctx, service.Stopped); (s == service.Changing || s == service.Unknown) &&
		sleep.For(ctx, inspectAgain) {
		e.inspect(ctx, service.Stopped)
	}
	e.stopFailed = e.stopFailed && (e.started || e.present())
}

// stopStrays stops what runs on a backup, from the bottom.
func (r *Runner) stopStrays(ctx context.Context) {
	first := slices.IndexFunc(r.list, (*entry).present)
	if first < 0 {
		r.attempts, r.retryAt = 0, 0
	}
	if first < 0 || r.o.Clock() < r.retryAt {
		return
	}
	for _, e := range slices.Backward(r.list[first:].items()) {
		if !e.present() { // it may have been started since its last look
			e.inspect(ctx, service.Stopped)
		}
		if e.present() && e.halt(ctx) != nil {
			r.backOff()
			return
		}
	}
}

func (r *Runner) backOff() {
	r.attempts++
	r.retryAt = r.o.Clock() + Pause(r.attempts)
}

// forgetRemoved drops the items that the file no longer lists, once they have stopped.
func (r *Runner) forgetRemoved(ctx context.Context) {
	left := slices.DeleteFunc(slices.Clone(r.list), func(e *entry) bool {
		ended := e.dead && (e.result.State == service.Stopped || e.result.State == service.Invalid) && !e.stopFailed
		return e.pending == service.Removed && (!e.started || ended && e.halt(ctx) == nil)
	})
	if len(left) < len(r.list) {
		r.list = left.merge(r.o.List, r.newEntry)
		r.save()
	}
}

const inMaintenance = "maintenance mode is on"

// stopDead begins the restart of the first item that has died: it stops that one and those below.
// It reports whether the list may be started.
func (r *Runner) stopDead(ctx context.Context, c Conditions) bool {
	isDead := func(e *entry) bool { return needed(e) && e.dead }
	for _, e := range r.list.items() {
		if isDead(e) && e.started && e.result.State == service.Changing && !c.Passive && c.Blocked == "" {
			r.observe(ctx, e) // a start that was interrupted or timed out may have finished since
		}
	}
	i := slices.IndexFunc(r.list, isDead)
	if i < 0 {
		return true
	}
	if !c.Passive { // the cause may be an item further up, which is looked at less often
		for _, e := range r.list[:i].items() {
			r.observe(ctx, e)
		}
		i, c = slices.IndexFunc(r.list, isDead), r.turn.conditions()
	}
	e, now := r.list[i], r.o.Clock()
	excess := e.recentRestarts(now) + 1 - e.spec.Timing.Restarts
	hopeless := excess > 0 || e.startFailed || e.known == service.Invalid
	// The first match wins: doing nothing comes before a hand-over, and that before a restart.
	switch {
	case ctx.Err() != nil:
	case c.Passive:
		r.waits = inMaintenance
	case c.Blocked != "":
		r.waits = c.Blocked
	case hopeless && (c.Successor || r.list.outdated()), r.carriesPrimary(i):
		r.giveUp(e.spec.Name + ": " + e.lastError)
	case e.known == service.Invalid:
		r.waits = "a restart would not help, and no other member can take the group"
	case e.started && e.result.State == service.Unknown: // it may be running, and a stop could not be confirmed
		r.waits = "the service is not restarted while its state is unknown"
	default:
		e.log.Warn("restarting the service, and those listed after it", "reason", e.lastError)
		e.restarts = append(e.restarts, now)
		err := r.list[i:].stop(ctx)
		if err != nil && ctx.Err() == nil {
			r.giveUp(err.Error())
		}
		if r.retryAt = 0; hopeless {
			r.retryAt = r.o.Clock() + Pause(excess)
		}
		return err == nil
	}
	return false
}

// carriesPrimary reports whether a restart from an entry on might take storage away from under the
// database or a hook's service. Those run once for each epoch, so the whole group must restart.
func (r *Runner) carriesPrimary(from int) bool {
	above := r.list.above()
	return r.primary.exists() && slices.ContainsFunc(above[min(from, len(above)):], func(e *entry) bool { return e.spec.Kind != service.KindUnit })
}

func (r *Runner) giveUp(why string) {
	r.gaveUp = why
	r.o.Log.Debug("releasing the group, because a service has failed", "group", r.o.Group, "reason", why)
}

// startMissing starts the items below the addresses, and those that were stopped for a restart. It
// reports whether the whole list runs.
func (r *Runner) startMissing(ctx context.Context) bool {
	for _, e := range r.list {
		if !needed(e) || e.started && (!e.stopFailed || e.result.State == service.Running) {
			continue
		}
		switch c := r.turn.conditions(); {
		case !c.Serves:
		case e.started: // a refused switchover has left it half stopped, so it needs a restart first
		case c.Passive && r.retryAt > 0: // a start or a restart that is under way is finished
			r.waits = inMaintenance
		case c.Blocked != "":
			r.waits = c.Blocked
		case r.o.Clock() < r.retryAt && !c.Successor:
			r.waits = "the service is restarted after a pause, because no other member can take the group"
		case e.start(ctx, r.mayStart) == nil:
			r.retryAt = 0
			continue
		case e.startFailed:
			r.failedStart = problem.Failure{Step: problem.StepStart, Detail: e.spec.Name + ": " + e.lastError}
			r.turn.wakeWatcher()
		}
		return false
	}
	return true
}

// startAdded adopts or starts the items that a reload has added. The group ran without them, so
// their failure restarts and moves nothing.
func (r *Runner) startAdded(ctx context.Context) {
	for _, e := range r.list {
		if e.pending != service.Added {
			continue
		}
		switch c, runs := r.turn.conditions(), e.result.State == service.Running; {
		case r.o.Clock() < r.retryAt:
		case !runs && c.Passive:
			r.waits = inMaintenance
		case !runs && c.OtherFile != "":
			r.waits = fmt.Sprintf("%s has different services configured; reload it with the same configuration", c.OtherFile)
		case !runs && c.Blocked != "":
			r.waits = c.Blocked
		case r.add(ctx, e):
			continue
		}
		return
	}
}

// add tries to start an added item, and undoes a start that fails.
func (r *Runner) add(ctx context.Context, e *entry) bool {
	if e.start(ctx, r.mayStart) == nil {
		e.pending, e.onTrial, r.attempts, r.retryAt = "", false, 0, 0
		return true
	}
	if e.started && e.known != service.Running { // a failed look is no reason to stop an adopted item
		_ = e.halt(ctx) // if it stays, the group's stop tries again
	}
	r.backOff()
	return false
}

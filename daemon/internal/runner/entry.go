package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/service"
)

// entry is one item of the list, with what this node has done to it and has seen of it.
type entry struct {
	o       *Options
	spec    service.Spec
	item    service.Item // nil for the marker of the addresses
	log     *slog.Logger
	changed func()
	pending service.Pending

	started bool // true from before Start until it was seen stopped after a Stop
	doubted bool // a former process may have started it
	onTrial bool // a reload has added it, and it has not run yet

	result    service.Result // of the newest look
	known     service.State  // of the newest look that was not Unknown
	since     time.Duration  // when known began
	inspectAt time.Duration
	beganAt   time.Duration // of the newest look

	action      service.Action
	dead        bool // it should run, and was seen not to
	startFailed bool
	stopFailed  bool
	restarts    []time.Duration
	lastError   string
	note        string
}

func newEntry(o *Options, spec service.Spec, changed func()) *entry {
	e := &entry{o: o, spec: spec, changed: changed}
	if spec.Kind != service.KindAddresses {
		e.log = o.Log.With("group", o.Group, "service", spec.Name)
		e.item = o.Item(service.Env{Group: o.Group, Log: e.log, Note: e.setNote}, spec)
	}
	return e
}

func (e *entry) setNote(text string) {
	e.log.Warn("service note", "text", text)
	e.note = arbiter.Brief(text)
	e.changed()
}

// active reports whether the item was last seen running, starting or stopping.
func (e *entry) active() bool { return e.known == service.Running || e.known == service.Changing }

// present reports whether something of the item was last seen to exist.
func (e *entry) present() bool { return e.active() || e.known == service.Failed }

// inspectAgain is the pause before a second inspection that confirms the first.
const inspectAgain = 250 * time.Millisecond

// inspect asks the item for its state once, within a time limit. If it is interrupted, the state is
// Unknown, and is not stored.
func (e *entry) inspect(ctx context.Context, expected service.State) service.State {
	if ctx.Err() != nil {
		return service.Unknown
	}
	// This is asked first: a killed process may take effect during the look, and end right after it.
	stuck, began := e.o.Stuck(), e.o.Clock()
	limited, cancel := withLimit(ctx, e.spec.Timing.Inspect)
	defer cancel()
	result := e.item.Inspect(limited, expected)
	if ctx.Err() != nil {
		return service.Unknown
	}
	if result.State != service.Unknown {
		e.spec.Own = result.Own
	}
	if stuck != nil && result.State == service.Stopped {
		result = service.Result{State: service.Unknown, Why: stuck.Processes + " was killed, but hangs in the kernel"}
	}
	now := e.o.Clock()
	result.Why = arbiter.Brief(result.Why)
	another := result.State == service.Changing && e.result.State == service.Unknown // it may have run unseen
	e.result, e.beganAt, e.inspectAt = result, began, now+e.spec.Timing.Interval
	if another || result.State != service.Unknown && result.State != e.known {
		e.known, e.since = result.State, now
	}
	return result.State
}

// settle repeats a look while it has no clear answer, for about the time limit of one.
func (e *entry) settle(ctx context.Context, expected service.State) service.State {
	for until := e.o.Clock() + e.spec.Timing.Inspect; ; {
		state := e.inspect(ctx, expected)
		if state != service.Unknown && state != service.Changing || e.o.Clock()+inspectAgain >= until || !sleep.For(ctx, inspectAgain) {
			return state
		}
	}
}

// monitor finds out whether a started item has died. One bad look is no proof, because somebody may
// be restarting it.
func (e *entry) monitor(ctx context.Context) {
	bad := func() bool {
		switch e.inspect(ctx, service.Running) {
		case service.Running:
			e.dead, e.startFailed = false, false
		case service.Changing:
			return e.o.Clock()-e.since > e.spec.Limits().Stop+e.spec.Limits().Start
		case service.Stopped, service.Failed, service.Invalid:
			return true
		}
		return false
	}
	if bad() && !e.dead && sleep.For(ctx, inspectAgain) && bad() {
		e.dead, e.lastError = true, describe(e.result)
		e.log.Error("service is not running", "reason", e.lastError)
	}
	if e.dead && e.lastError == "" { // a former process has found that
		e.lastError = describe(e.result)
	}
}

// start starts the item, and sees it run. It starts nothing whose stop it could not prove later.
func (e *entry) start(ctx context.Context, permitted func() error) error {
	defer e.begin(service.Starting)()
	e.note = ""
	err := e.tryStart(ctx, permitted)
	switch {
	case err == nil:
		e.dead, e.startFailed = false, false
		e.log.Info("service started")
		return nil
	case ctx.Err() != nil:
		err, e.inspectAt, e.dead = context.Cause(ctx), 0, e.started // until it is seen to run
	case !errors.Is(err, errNoLease):
		e.dead, e.startFailed, e.lastError = true, true, arbiter.Brief(err.Error())
		e.log.Error("service did not start", "error", err)
	}
	return fmt.Errorf("%s: %w", e.spec.Name, err)
}

func (e *entry) tryStart(ctx context.Context, permitted func() error) error {
	state := e.settle(ctx, service.Stopped)
	if state == service.Failed { // a crashed holder may have left a pid file on the shared disk
		_ = e.call(ctx, e.item.Stop, e.spec.Limits().Stop) // the look decides
		state = e.settle(ctx, service.Stopped)
	}
	if state != service.Stopped && state != service.Running {
		return errors.New(describe(e.result))
	}
	if err := permitted(); err != nil {
		return err
	}
	e.started = true
	e.changed() // that is saved first
	until := e.o.Clock() + e.spec.Limits().Start
	err := e.call(ctx, e.item.Start, e.spec.Limits().Start)
	for e.o.Stuck() == nil {
		if state = e.settle(ctx, service.Running); state == service.Running {
			return nil
		}
		// A check without an answer doesn't refute a successful start, until the start's time is up.
		if err != nil || state != service.Unknown || e.o.Clock()+inspectAgain >= until ||
			!sleep.For(ctx, inspectAgain) {
			break
		}
	}
	return cmp.Or(err, errors.New(describe(e.result)))
}

// stop stops the item for the group's sake. A failure leads to a fence, so an item that this node
// never started fails only if it is seen to run.
func (e *entry) stop(ctx context.Context) error {
	e.dead, e.startFailed = false, false
	if e.started {
		return e.halt(ctx)
	}
	switch state := e.inspect(ctx, service.Stopped); {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case state == service.Stopped || state == service.Invalid:
		return nil
	case e.doubted || e.active():
		e.doubted = true
		return e.halt(ctx)
	case state == service.Failed:
		_ = e.halt(ctx) // if it stays, it is reported as a stray
	}
	return nil
}

// halt stops the item, and sees it stopped.
func (e *entry) halt(ctx context.Context) error {
	defer e.begin(service.Stopping)()
	if e.spec.Timing.ExtendStop { // the unit may have been edited since its last look
		e.inspect(ctx, service.Stopped)
		e.changed()
	}
	err := e.call(ctx, e.item.Stop, e.spec.Limits().Stop)
	if e.settle(ctx, service.Stopped) == service.Stopped {
		e.started, e.doubted, e.stopFailed = false, false, false
		e.log.Info("service stopped")
		return nil
	}
	if ctx.Err() != nil {
		e.inspectAt, e.dead = 0, e.started
		return context.Cause(ctx)
	}
	err = cmp.Or(err, errors.New(describe(e.result)))
	e.stopFailed, e.lastError = true, arbiter.Brief(err.Error())
	e.log.Error("service did not stop", "error", err)
	return fmt.Errorf("%s: %w", e.spec.Name, err)
}

// begin reports an action, and returns the function that ends it.
func (e *entry) begin(a service.Action) (end func()) {
	e.action = a
	e.changed()
	return func() { e.action = "" }
}

// call runs Start or Stop within its time limit.
func (e *entry) call(ctx context.Context, action func(context.Context) error, limit time.Duration) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	ctx, cancel := withLimit(proc.For(ctx, e.o.Group), limit)
	defer cancel()
	return action(ctx)
}

var stateWords = map[service.State]string{
	service.Stopped: "the service stopped unexpectedly", service.Running: "the service is still running", service.Failed: "the service has failed",
	service.Changing: "the service is still starting or stopping", service.Invalid: "the service can't run on the node",
}

// describe puts a look into words.
func describe(r service.Result) string {
	return cmp.Or(r.Why, stateWords[r.State], "the service's state is unknown")
}

// recentRestarts counts the restarts within the window, and forgets the others.
func (e *entry) recentRestarts(now time.Duration) int {
	e.restarts = slices.DeleteFunc(e.restarts, func(at time.Duration) bool { return now-at >= service.RestartWindow })
	return len(e.restarts)
}

// timeUp is the cause of an item's deadline.
type timeUp time.Duration

func (t timeUp) Error() string { return fmt.Sprintf("timed out after %v", time.Duration(t)) }
func (t timeUp) Unwrap() error { return context.DeadlineExceeded }

func withLimit(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, limit, timeUp(limit))
}

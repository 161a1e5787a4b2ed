// Package runner starts, watches and stops the list of one group: its units, mounts and agents, and
// in the place of the addresses its database and hooks.
//
// Package claim decides when the list starts and stops. The runner keeps the order (runner.go),
// believes only what it sees (entry.go), and remembers what it has started (list.go, primary.go).
// Between moves it restarts items on the holder, and stops them on a backup (watch.go). In a
// maintenance it only notes what an operator has stopped (inspect.go).
package runner

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
)

// Options configure a runner.
type Options struct {
	Group string
	// These are the file's.
	List            service.List
	Promote, Demote hook.Hook
	Database        bool

	Former    *rundir.Started // what a former process has started, or nil
	Inherited uint64          // the epoch in which this process keeps the group up, or 0

	Item  service.Factory
	Hook  func(ctx context.Context, h hook.Hook, stage string, f hook.Facts) error
	Stuck func() *proc.Hanging        // finds a killed process of a start or a stop
	Save  func(*rundir.Started) error // nil removes what was saved
	Clock func() time.Duration
	Log   *slog.Logger
	// Changed gets each new state, before the call that caused it returns.
	Changed func(State)
}

// phase is how far this node has started the list.
type phase int

const (
	idle  phase = iota // nothing is started, so whatever runs is a stray
	up                 // from Promote on, the list should run
	owing              // it must be stopped, which has not succeeded yet
)

// Runner runs one group's list. Its methods may be called from any goroutine.
type Runner struct {
	o    Options
	turn *turn

	// The rest belongs to the goroutine that has the turn.
	phase   phase
	epoch   uint64
	list    list
	primary primary
	saved   *rundir.Started
	unsaved bool  // the last attempt to save has failed
	state   State // as it was last reported

	stopping    bool          // an attempt to stop the list is under way, and keeps the watcher from looking
	retryAt     time.Duration // when the watcher may start or stop something again
	attempts    int           // to stop strays or to start added items, that failed in a row
	waits       string        // see [service.Report]
	gaveUp      string        // see [State]
	failedStart problem.Failure
	inspection  Inspection
}

// New returns a runner that has started nothing yet, and its first state.
func New(o Options) (*Runner, State) {
	r := &Runner{o: o, turn: newTurn(), epoch: o.Inherited, saved: o.Former}
	r.primary = newPrimary(&r.o)
	var started rundir.Started
	if o.Former != nil {
		started, r.epoch = *o.Former, cmp.Or(r.epoch, o.Former.Epoch)
	}
	switch {
	case o.Inherited > 0:
		r.phase = up
	case o.Former != nil && o.Former.HasItems():
		r.phase, r.inspection = owing, Inspection(started.Inspection)
	default:
		r.list, r.inspection = list{}.replace(o.List, r.newEntry), Inspection(started.Inspection)
	}
	if r.phase != idle {
		r.list = startedList(started, r.newEntry).merge(o.List, r.newEntry)
		if slices.ContainsFunc(r.list, func(e *entry) bool { return needed(e) && !e.started }) {
			r.retryAt = o.Clock() // a former process's restart is not continued in a maintenance
		}
		r.save()
	}
	r.state = r.current()
	return r, r.state
}

func (r *Runner) newEntry(spec service.Spec) *entry { return newEntry(&r.o, spec, r.report) }

// Promote starts the items above the addresses, opens the database, and runs the promote hook. The
// watcher starts the other items when the addresses are up. Demote must follow, even after a failure.
func (r *Runner) Promote(ctx context.Context, m Move) (out Outcome) {
	r.turn.seize()
	defer r.endMove()
	r.phase, r.epoch, r.retryAt, r.attempts = up, m.Facts.Epoch, 0, 0
	r.primary.renew()
	r.save()
	defer func() {
		if out.Err != nil {
			r.phase = owing
		}
	}()
	for _, e := range r.list.above() {
		r.awaitProbes(ctx)
		if err := e.start(ctx, r.mayStart); err != nil {
			return Outcome{Err: err, Item: true}
		}
	}
	if len(r.list.above()) > 0 { // they have taken their time
		if err := r.mayStart(); err != nil {
			return Outcome{Err: err, Item: true}
		}
	}
	return r.primary.start(ctx, m, r.refresh)
}

// awaitProbes waits while items may run on another member. Package claim does that before the first
// start, but a member may boot while the list is starting.
func (r *Runner) awaitProbes(ctx context.Context) {
	for {
		if r.waits = r.turn.conditions().Blocked; r.waits == "" {
			return
		}
		if r.report(); !sleep.For(ctx, inspectAgain) {
			return
		}
	}
}

var errNoLease = errors.New("the lease has expired")

// mayStart is asked right before each start, because the process may have been paused.
func (r *Runner) mayStart() error {
	if r.o.Clock() >= r.turn.conditions().Until {
		return errNoLease
	}
	return nil
}

// refresh corrects a hook's deadline for the time that items have taken.
func (r *Runner) refresh(f hook.Facts) hook.Facts {
	if until := r.turn.conditions().Until; r.list.hasItems() && f.DeadlineMS > 0 && until != never {
		f.DeadlineMS = max(0, until-r.o.Clock()).Milliseconds()
	}
	return f
}

// Demote stops the items below the addresses, closes the database, and runs the demote hook. The last
// two follow even if an item doesn't stop, because the addresses go down in any case.
func (r *Runner) Demote(ctx context.Context, m Move) Outcome {
	r.turn.seize()
	defer r.endMove()
	was := r.phase
	if was == idle { // the ledger knows of a former process whose list is lost
		r.primary.owed, r.epoch = true, m.Facts.Epoch
		r.list.doubt()
	}
	var failed error
	out := r.primary.stop(ctx, m, r.refresh, sync.OnceFunc(func() {
		if r.turn.conditions().Passive {
			r.inspection.refresh(ctx, r.epoch, r.list, was, m.Facts.DeadlineMS == 0 && r.primary.exists())
		}
		r.phase, r.stopping = owing, true
		r.report()
		failed = r.list.below().stop(ctx)
	}))
	switch {
	case out.Kept:
		r.phase, r.stopping = was, false
		r.tend(ctx) // a standby asks again at once, so the watcher may not get a turn
	case out.Err != nil:
		r.save()
	case failed != nil:
		out = Outcome{Err: failed, Item: true}
	case len(r.list.above()) > 0 || r.list.outdated() || len(r.list.mayRun(r.o.Clock())) > 0:
		out.Remains = true
	default:
		r.finish()
	}
	r.stopping = out.Remains
	return out
}

// Stop stops the items above the addresses. If it fails, the next attempt begins with Demote.
func (r *Runner) Stop(ctx context.Context) Outcome {
	r.turn.seize()
	defer r.endMove()
	err := r.list.above().stop(ctx)
	if err == nil {
		// The next holder starts the file's items at once. Somebody may have started one here, while
		// a former list was in force or during a slow stop.
		r.list = r.list.replace(r.o.List, r.newEntry)
		err = r.list.mayRun(r.o.Clock()).stop(ctx)
	}
	if r.stopping = false; err != nil {
		return Outcome{Err: err, Item: true}
	}
	r.finish()
	return Outcome{}
}

// finish puts the file's list in force, after everything was seen stopped.
func (r *Runner) finish() {
	r.phase, r.gaveUp, r.waits, r.retryAt, r.attempts = idle, "", "", 0, 0
	r.list = r.list.replace(r.o.List, r.newEntry)
	r.primary.renew()
	r.save()
}

func (r *Runner) endMove() {
	defer r.turn.wakeWatcher()
	defer r.turn.release()
	r.report()
}

// save records what is started. A full run directory must not keep a group down, so a failure is
// only logged.
func (r *Runner) save() {
	s := r.primary.started
	s.Epoch = r.epoch
	s.List, s.Progress = r.list.record()
	if r.phase == idle {
		s = rundir.Started{}
	}
	if s.Inspection = (rundir.Inspection{}); r.phase != up {
		s.Inspection = rundir.Inspection(r.inspection)
	}
	is := &s
	if !s.HasItems() && s.Demote.Path == "" && s.Inspection.Epoch == 0 {
		is = nil
	}
	if reflect.DeepEqual(is, r.saved) {
		return
	}
	err := r.o.Save(is)
	if err != nil && !r.unsaved {
		r.o.Log.Warn("could not write the list of started services; after a restart the daemon stops only the configured ones", "group", r.o.Group, "error", err)
	}
	if r.unsaved = err != nil; err == nil {
		r.saved = is
	}
}

// report saves the state and passes it on, if it has changed.
func (r *Runner) report() {
	is := r.current()
	if r.phase != idle && r.list.hasItems() {
		r.save()
	}
	if !reflect.DeepEqual(is, r.state) {
		r.state = is
		r.o.Changed(is)
	}
}

func (r *Runner) current() (s State) {
	if r.list.hasItems() {
		s = r.list.state(r.phase, r.o.List, r.o.Clock())
		s.Waits, s.GaveUp, s.FailedStart, s.Inspection = r.waits, r.gaveUp, r.failedStart, r.inspection
		after := r.turn.conditions().InspectAfter
		if !slices.ContainsFunc(r.list.items(), func(e *entry) bool { return e.beganAt < after }) {
			s.InspectedAfter = after
		}
		if r.stopping {
			s.Probe = cmp.Or(s.Probe, arbiter.Probing)
		}
	}
	if r.phase != idle && r.primary.former {
		s.FormerHook = r.primary.started.Demote.Path
	}
	return s
}

package unit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/host/systemctl"
	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/internal/text/printable"
)

// settleTime is how long a service must live that can't tell systemd when it is ready.
const settleTime = 500 * time.Millisecond

type item struct {
	m    *Manager
	env  service.Env
	name string
	// stopped is true from a successful Stop to the next Inspect. That Inspect must confirm the
	// stop even if the unit was masked or uninstalled while it ran.
	stopped bool
}

// Start implements [service.Item].
func (it *item) Start(ctx context.Context) error {
	if err := checkUsable(it.name); err != nil {
		return err
	}
	s, err := resolve(ctx, it.name)
	if err != nil {
		return err
	}
	if err := it.m.checkOwner(s.id()); err != nil {
		return err
	}
	if f := s.obstacle(ctx); f.Refuses && !s.active() {
		return errors.New(f.What)
	}
	if err := it.m.gates.open(s.id()); err != nil {
		return err
	}
	if _, found := readDropIn(persistentDir, s.id()); !found || !s.gated() {
		it.sync(ctx)
	}
	if s.active() {
		return nil
	}
	_, _ = systemctl.Run(ctx, "reset-failed", "--", s.id()) // resets the start limit; fails for a unit that is not in memory
	_, errStart := systemctl.Run(ctx, "start", "--", s.id())
	return awaitStart(ctx, s, errStart)
}

// awaitStart goes by the unit's state: a job outlives its systemctl, and a skipped start succeeds.
func awaitStart(ctx context.Context, s status, errStart error) error {
	settled := !slices.Contains([]string{"simple", "exec", "idle"}, s.p["Type"])
	for {
		now, err := showOne(ctx, s.id())
		switch {
		case err != nil:
		case now.active() && settled:
			return nil
		case now.active():
			settled = true
		case !now.idle():
		case now.failed():
			return errors.New(now.failure(ctx))
		case errStart != nil:
			return errStart
		default:
			return errors.New("the unit exited at once, or one of its conditions is not met" + s.seeJournal())
		}
		if !sleep.For(ctx, settleTime) {
			return fmt.Errorf("the unit did not finish starting: %w%s", context.Cause(ctx), s.seeJournal())
		}
	}
}

// sync fails no start and no stop: without a drop-in, the daemon still stops a unit on a backup.
func (it *item) sync(ctx context.Context) {
	if err := it.m.Sync(ctx); err != nil {
		it.env.Note("drop-ins are not up to date: " + printable.Line(err.Error()))
	}
}

// Stop implements [service.Item].
func (it *item) Stop(ctx context.Context) error {
	if checkUsable(it.name) != nil {
		return nil
	}
	if err := newStop(ctx, it).run(ctx); err != nil {
		return err
	}
	it.stopped = true
	if !slices.Contains(it.m.o.Units, it.name) {
		it.sync(ctx)
	}
	return nil
}

// Inspect implements [service.Item]. It makes one change: it closes a gate that an earlier daemon left
// open, if the unit is stopped and should be.
func (it *item) Inspect(ctx context.Context, expected service.State) service.Result {
	if err := checkUsable(it.name); err != nil {
		return service.Result{State: service.Invalid, Why: err.Error()}
	}
	r, err := it.inspect(ctx, expected)
	if err != nil {
		return service.Result{State: service.Unknown, Why: printable.Line(err.Error())}
	}
	it.stopped = false
	return r
}

func (it *item) inspect(ctx context.Context, expected service.State) (r service.Result, err error) {
	s, err := resolve(ctx, it.name)
	if err != nil {
		return r, err
	}
	if err := it.m.checkOwner(s.id()); err != nil {
		return r, err
	}
	open := it.m.gates.isOpen(s.id())
	if !open && !s.gated() && !it.stopped {
		if f := s.offLimits(ctx); f.Refuses {
			return service.Result{State: service.Invalid, Why: f.What}, nil
		}
	}
	units, err := s.withParts(ctx, it.m.o.Units)
	if err != nil {
		return r, err
	}
	defer func() { r.Own = ownLimits(units) }()
	switch {
	case s.active():
		return service.Result{State: service.Running}, nil
	case !s.down(), s.hasJob() && (open || !s.gated()): // a closed gate makes a job harmless, as at boot
		return service.Result{State: service.Changing, Why: "the unit is " + s.phase()}, nil
	case open && expected == service.Stopped && it.m.gates.close(s.id()) == nil:
		return it.inspect(ctx, expected)
	}
	left, err := remains(units)
	if err != nil {
		return r, err
	}
	why := s.failure(ctx)
	switch f := s.obstacle(ctx); {
	case left != "" && why != "":
		return service.Result{State: service.Failed, Why: left + "; " + why}, nil
	case left != "":
		return service.Result{State: service.Failed, Why: left}, nil
	case f.Refuses && !it.stopped:
		return service.Result{State: service.Invalid, Why: f.What}, nil
	case why == "" && expected == service.Running:
		why = "the unit exited, or was stopped" + s.seeJournal()
	}
	return service.Result{State: service.Stopped, Why: why}, nil
}

// withParts returns the unit, and then the services that do its work: those that it triggers, and
// those that are PartOf it. A service that is an item itself is no part.
func (s status) withParts(ctx context.Context, items []string) ([]status, error) {
	names, err := s.triggered(ctx)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(append(names, s.p.List("ConsistsOf")...), func(name string) bool {
		return !isService(name) || name == daemonUnit() || slices.Contains(items, name)
	})
	parts, err := show(ctx, names...)
	return append([]status{s}, slices.DeleteFunc(parts, status.gated)...), err
}

// remains says what still runs of the units, or is "".
func remains(units []status) (string, error) {
	for _, s := range units {
		if !s.down() {
			return s.id() + " is still " + s.phase(), nil
		}
	}
	pids, err := processes(cgroupMount, units)
	if len(pids) == 0 {
		return "", err
	}
	return "the unit left behind " + nameProcesses(pids), nil
}

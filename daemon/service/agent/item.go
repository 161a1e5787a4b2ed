// Package agent runs an OCF resource agent as an item of a group's services. It uses the four actions
// that version 1.1 of the API demands: start, stop, monitor and meta-data.
//
// It does not imitate Pacemaker's tools, and promotes nothing. It knows of the agent's resource only
// what the monitor action reports.
package agent

import (
	"context"
	"errors"
	"fmt"

	"github.com/solevip/solevip/internal/service"
)

// timeoutsToFail is how many monitors in a row must time out before a running item has failed.
const timeoutsToFail = 3

type item struct {
	env  service.Env
	spec service.Spec

	described describer
	timeouts  int  // of monitors in a row, while the item should run
	active    bool // it was started, seen running or expected to run, and not seen stopped since
	stopping  bool // Stop was called, and no monitor has answered since
	cleaned   bool // the stop action found no more to do, and every monitor since has failed
}

// New returns the item of an agent's spec. It is a [service.Factory].
func New(env service.Env, spec service.Spec) service.Item { return &item{env: env, spec: spec} }

// Start leaves a running item alone, because not every agent does: Filesystem fails to start again
// once something is mounted below it.
func (it *item) Start(ctx context.Context) error {
	it.stopping, it.timeouts = false, 0
	switch found := it.Inspect(ctx, service.Stopped); found.State {
	case service.Running:
		return nil
	case service.Invalid, service.Unknown:
		return errors.New(found.Why)
	}
	if err := it.mistake(ctx); err != nil {
		return err
	}
	it.active, it.cleaned = true, false
	_, err := it.change(ctx, start)
	return err
}

// Stop does not compare the options with the meta-data, which an upgrade may have changed since the
// start.
func (it *item) Stop(ctx context.Context) error {
	it.stopping, it.timeouts = true, 0
	said, err := it.change(ctx, stop)
	it.cleaned = err == nil || said.code.state() == service.Invalid
	if err == nil && endNginxWorkers(ctx, it.spec.Agent) {
		it.env.Note("terminated the workers of an nginx master that was killed")
	}
	return err
}

// change starts or stops, and logs what the agent wrote.
func (it *item) change(ctx context.Context, do action) (answer, error) {
	said, err := it.run(ctx, do)
	if output := said.text(); output != "" {
		it.env.Log.Info("agent's output", "action", do.name, "output", output)
	}
	if err != nil {
		return said, err
	}
	if said.code.state() != service.Running && (do != stop || said.code != notRunning) {
		return said, errors.New(said.why())
	}
	return said, nil
}

func (it *item) Inspect(ctx context.Context, expected service.State) service.Result {
	do := probe
	if expected == service.Running {
		do, it.active = monitor, true
	}
	said, err := it.run(ctx, do)
	if err != nil {
		return it.unanswered(ctx, do, err)
	}
	provesStop := it.stopping
	it.stopping, it.timeouts = false, 0
	it.remember(said.code)

	found := said.result(do)
	switch {
	case found.State == service.Invalid && it.active:
		return it.unobservable(ctx, do, found.Why)
	case it.active, found.State == service.Stopped && provesStop:
		return found
	}
	// Nothing is known to run, so a mistake in the file explains more than the agent's answer.
	switch err := it.mistake(ctx); {
	case errors.As(err, new(unusable)):
		return service.Result{State: service.Invalid, Why: err.Error()}
	case found.State == service.Failed && it.cleaned:
		// Some agents report wrong settings as a failure. As a stray, it would block every member.
		found.State = service.Invalid
	}
	return found
}

// remember keeps what a monitor's answer proves.
func (it *item) remember(code exitCode) {
	if code == notRunning || code.showsActivity() {
		it.active, it.cleaned = code != notRunning, false
	}
}

// unanswered judges a monitor that could not be run, or did not end by itself.
func (it *item) unanswered(ctx context.Context, do action, err error) service.Result {
	switch {
	case errors.As(err, new(unusable)) && !it.active:
		return service.Result{State: service.Invalid, Why: err.Error()}
	case do == monitor && timeIsUp(ctx):
		if it.timeouts++; it.timeouts >= timeoutsToFail {
			return service.Result{State: service.Failed, Why: fmt.Sprintf("%v (%d times in a row)", err, it.timeouts)}
		}
	}
	return service.Result{State: service.Unknown, Why: err.Error()}
}

// unobservable judges an active item whose agent rejects its settings, say after an edit of
// its files. The service may be well. The agent can't stop it either, so a hand-over would end in a
// fence. The item is therefore Invalid only if a probe finds it stopped.
func (it *item) unobservable(ctx context.Context, do action, why string) service.Result {
	if do == monitor {
		if said, err := it.run(ctx, probe); err == nil && said.code == notRunning {
			it.remember(said.code)
			return service.Result{State: service.Invalid, Why: why}
		}
	}
	return service.Result{State: service.Unknown, Why: "the resource may still be running, but the agent can't check that: " + why}
}

// mistake returns the first reason for which [Check] refuses the item, as an [unusable]. Any other
// error says that the meta-data was not read this time.
func (it *item) mistake(ctx context.Context) error {
	findings, err := examine(ctx, it.spec, &it.described)
	for _, f := range findings {
		if f.Refuses {
			return unusable(f)
		}
	}
	return err
}

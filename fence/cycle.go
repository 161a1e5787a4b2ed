package fence

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// Cut is [Run] for a power cycle, which gets no second attempt. So when something else switches the
// machine on between the two readings, the command is repeated, twice at most.
func Cut(ctx context.Context, p *Plan, s Shot, guard func() error, log *slog.Logger) Result {
	r := newRunner(p, s.WithGuard(guard), log)
	r.repeats, r.cycle = 2, true
	return r.run(ctx)
}

// ReadOff proves a node off as [Run] does, but commands nothing. A level that can be read and is
// not off ends it. So does a fence that begins meanwhile.
func ReadOff(ctx context.Context, p *Plan, s Shot) Result {
	ctx, done := p.beginCheck(ctx)
	defer done()
	r := newRunner(p, s, slog.New(slog.DiscardHandler))
	res := Result{Err: errors.New("no fence device can reliably report the power state without a power-off command")}
	cause := problem.NewFenceCause(0, "", problem.FenceNoResult, res.Err.Error())
	for _, l := range p.levels {
		if slices.ContainsFunc(l.devices, (*lane).needsCommand) {
			continue
		}
		res.Method = l.method()
		if res.Err = r.readTwice(ctx, l); res.Err == nil {
			res.Outcome, res.Steps = Off, r.steps
			res.Detail = fmt.Sprintf("found off: power status read twice, %v apart", p.budgets.Confirm)
			return res
		}
		cause = l.cause(ctx, res.Err)
		if r.worst() == NotOff {
			break
		}
	}
	res.Outcome, res.Detail, res.Steps = r.worst(), oneLine([]error{res.Err}), r.steps
	res.Causes = problem.ListFenceCauses(cause)
	return res
}

// readTwice is nil when a level is the target's, can be believed, and is off in two readings.
func (r *runner) readTwice(ctx context.Context, l level) error {
	if err := r.admit(ctx, l); err != nil {
		return err
	}
	switch off, err := r.read(ctx, l); {
	case err != nil:
		return err
	case !off:
		return &deviceError{device: r.notOff(l), err: errStillOn}
	case !r.plan.trusts(l.number):
		return &deviceError{device: l.names(), err: ErrNotBelieved}
	}
	if err := r.confirm(ctx, l); err != nil {
		return err
	}
	return r.firstDoubt(l)
}

// SwitchOn gives a machine its power back when nobody knows which level cut it. Every level is
// switched on, the last one first: it may supply the devices of the others. The result is On when
// all of them are. The guard is asked right before each command.
func SwitchOn(ctx context.Context, p *Plan, s Shot, guard func() error, log *slog.Logger) PowerOnResult {
	defer p.beginFence()()
	r := newRunner(p, s.WithGuard(guard), log)
	var details []string
	var failed []error
	for _, l := range slices.Backward(p.levels) {
		ctx, cancel := limited(ctx, "powering the node on", p.budgets.Total)
		detail, err := r.start(ctx, l)
		cancel()
		if err != nil {
			failed = append(failed, fmt.Errorf("level %d: %w", l.number, err))
		}
		details = append(details, detail)
	}
	out := PowerOnResult{
		Method: p.levels[0].method(), Steps: r.steps, Commanded: r.commanded, Err: errors.Join(failed...),
	}
	if out.Err != nil {
		out.Detail = oneLine(failed)
		r.log.Error("could not power the node on", "error", out.Detail)
		return out
	}
	out.On, out.Detail = true, strings.Join(details, "; ")
	r.log.Info("node powered on", "detail", out.Detail)
	return out
}

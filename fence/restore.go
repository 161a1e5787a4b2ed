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

// DeviceSet has a bit for each of a plan's devices, level by level. The lowest bit is the first device.
type DeviceSet uint64

// devices returns the devices for which a function is true. Those past the 64th share its bit.
func (p *Plan) devices(is func(*lane) bool) (set DeviceSet) {
	index := 0
	for _, l := range p.levels {
		for _, d := range l.devices {
			if is(d) {
				set |= 1 << min(index, 63)
			}
			index++
		}
	}
	return set
}

// only returns the levels with only the devices of a set, and without those that have none.
func (p *Plan) only(set DeviceSet) (levels []level) {
	for _, l := range p.levels {
		l.devices = slices.DeleteFunc(slices.Clone(l.devices), func(d *lane) bool {
			return set&p.devices(func(other *lane) bool { return other == d }) == 0
		})
		if len(l.devices) > 0 {
			levels = append(levels, l)
		}
	}
	return levels
}

// WithJournal returns the shot with a function that records a power-off before it happens. It gets
// the devices of a level whose commands may cut a running machine's power. If it fails, no command is
// sent, and the fence ends with [ErrRevoked].
func (s Shot) WithJournal(record func(context.Context, DeviceSet) error) Shot {
	s.journal = record
	return s
}

// record passes the devices of a level that cut power to the shot's journal, unless that has them.
func (r *runner) record(ctx context.Context, l level) error {
	set := r.plan.devices(func(d *lane) bool { return slices.Contains(l.devices, d) && (r.cut[d] || r.cutsPower(d)) })
	if r.shot.journal == nil || set&^r.recorded == 0 {
		return nil
	}
	if err := r.shot.journal(ctx, set); err != nil {
		return fmt.Errorf("%w: recording the power-off: %w", ErrRevoked, err)
	}
	r.recorded |= set
	return nil
}

// MayHaveCut reports whether a command of the trial may have cut the power, or may still do so. A
// device that refused the login has not.
func (t *Trial) MayHaveCut() bool {
	for d := range t.r.cut {
		if cause, _ := problem.FenceCauseOf(0, "", t.r.offs[d].err); cause.Code != problem.FenceLoginRefused {
			return true
		}
	}
	return false
}

// Restore makes one attempt to undo the power-off commands that some devices got. It begins with the
// last level, which may supply the devices of the others. Without force, only a device that doesn't
// report on gets a command. With force, each one does, because readings may be wrong or impossible.
//
// The result is On when all those devices are. It is Commanded when one had reported off. Devices of
// earlier levels that report off are switched on as well, and only Detail says how that went. The
// guard is asked right before each command.
func Restore(
	ctx context.Context, p *Plan, s Shot, cut DeviceSet, force bool, guard func() error, log *slog.Logger,
) PowerOnResult {
	defer p.beginFence()()
	r := newRunner(p, s.WithGuard(guard), log)
	levels := p.only(cut)
	if len(levels) == 0 { // this node's configuration differs from that of the fencing node
		levels = p.levels
	}
	last := levels[len(levels)-1]
	out := PowerOnResult{Method: p.levels[last.number-1].method()}
	var details []string
	var failed []error
	for _, l := range slices.Backward(levels) {
		detail, wasOff, err := r.restore(ctx, l, force)
		if err != nil {
			failed = append(failed, fmt.Errorf("level %d: %w", l.number, err))
		}
		details, out.Commanded = append(details, detail), out.Commanded || wasOff
	}
	if out.Err = errors.Join(failed...); out.Err != nil {
		out.Detail, out.Steps = oneLine(failed), r.steps
		r.log.Error("could not power the node on", "error", out.Detail)
		return out
	}
	out.On, out.Detail = true, strings.Join(details, "; ")
	if force || out.Commanded {
		ctx, cancel := limited(ctx, "powering the node on", p.budgets.Total)
		defer cancel()
		out.Detail += r.startRest(ctx, last.number)
		r.log.Info("node powered on", "method", out.Method, "detail", out.Detail)
	}
	out.Steps = r.steps
	return out
}

// restore switches one level on, and reads it back.
func (r *runner) restore(ctx context.Context, l level, force bool) (detail string, wasOff bool, err error) {
	ctx, cancel := limited(ctx, "powering the node on", r.plan.budgets.Total)
	defer cancel()
	if err := r.identify(ctx, l); err != nil {
		return "", false, err
	}
	var doubt error
	allOn := true
	for _, d := range l.devices {
		power := PowerUnknown
		if !trustsAck(d.Device) {
			power, _ = r.status(ctx, l, d) // a device that can't be read may still obey
		} else if !force {
			r.acked[d] = true
			continue
		}
		on := power == PowerOn && d.unexpected(power) == ""
		if on && !force {
			continue
		}
		allOn, wasOff = allOn && on, wasOff || power == PowerOff
		switch err := r.switchOn(ctx, l, d); {
		case errors.Is(err, ErrRevoked):
			return "", wasOff, err
		case err == nil, on: // some devices refuse to start a machine that runs
		case errors.Is(err, ErrNoOn), ctx.Err() != nil, trustsAck(d.Device):
			return "", wasOff, err
		default:
			doubt = errors.Join(doubt, err)
		}
	}
	if allOn {
		return "already on", false, nil
	}
	detail, err = r.awaitOn(ctx, l, doubt)
	return detail, wasOff, err
}

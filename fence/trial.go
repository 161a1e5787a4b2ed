package fence

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// Trial is a fence that remembers its commands so that they can be undone.
type Trial struct {
	Result
	r *runner
}

// Try is [Run] with a result that can be undone. It uses only the level with this number, unless that is 0.
func Try(ctx context.Context, p *Plan, s Shot, level int, guard func() error, log *slog.Logger) *Trial {
	r := newRunner(p, s.WithGuard(guard), log)
	if level > 0 {
		r.levels = p.levels[level-1 : level]
	}
	return &Trial{r.run(ctx), r}
}

// Levels is the number of levels.
func (p *Plan) Levels() int { return len(p.levels) }

// SetOutlet gives the settings that select a device's outlet or machine, where its name lacks them.
// A trial counts only while they stay the same. It must be called before the plan is used.
func (p *Plan) SetOutlet(d Device, settings string) {
	for _, l := range p.levels {
		for _, lane := range l.devices {
			if lane.Device == d {
				lane.outlet = crc32.ChecksumIEEE([]byte(settings))
			}
		}
	}
}

func (d *lane) trialKey() string { return fmt.Sprintf("trial %08x of %s", d.outlet, d.Name()) }

// Keys returns the [Health.TrialKey] of each device that the trial has switched from on to off.
func (t *Trial) Keys() (keys []string) {
	l, _ := t.r.plan.levelOf(t.Method)
	for _, d := range l.devices {
		if c, sent := t.r.offs[d]; sent && !c.foundOff && t.Outcome == Off {
			keys = append(keys, d.trialKey())
		}
	}
	return keys
}

const (
	// lateOff is how long after a fence a device may still carry out a command.
	lateOff = time.Minute
	// undoPause is the time between two readings while a trial is undone.
	undoPause = time.Second
)

// cutDevice is a device that got a command which may have cut the power, or may still do so.
type cutDevice struct {
	level  level
	device *lane
	// settled says that the command has no further effect: it was seen to work, or was refused, or
	// is too old.
	settled bool
	onAt    time.Time // when it accepted the power-on command; zero while it needs one
}

// Undo switches on every device that the trial commanded off, whatever the outcome was. A device
// that never reported off is switched on too, because its readings may be wrong. It is then watched
// for a minute, because it may obey late. The guard is asked right before each command.
func (t *Trial) Undo(ctx context.Context, guard func() error) Revived {
	r, began := t.r, time.Now()
	defer r.plan.beginFence()()
	r.shot = r.shot.WithGuard(guard)
	pending := slices.Clone(r.cut)
	slices.Reverse(pending) // a later level may supply the devices of an earlier one
	for _, c := range pending {
		cause, _ := problem.FenceCauseOf(0, "", r.offs[c.device].err)
		proved := t.Outcome == Off && c.level.method() == t.Method
		c.settled = proved || cause.Code == problem.FenceLoginRefused
	}
	var failed []error
	for len(pending) > 0 {
		late := time.Since(began) >= lateOff
		pending = slices.DeleteFunc(pending, func(c *cutDevice) bool {
			err := r.undo(ctx, c, late)
			if err != nil && (ctx.Err() != nil || late && time.Since(c.onAt) >= r.plan.budgets.Proof) {
				failed = append(failed, err)
				return true
			}
			return err == nil && (c.settled || ctx.Err() != nil)
		})
		if len(pending) > 0 {
			_ = pause(ctx, undoPause) // the next round notices the end of ctx
		}
	}
	out := Revived{Method: t.Method, Steps: r.steps, Commanded: len(r.cut) > 0, Err: errors.Join(failed...)}
	if out.Err != nil {
		out.Detail = oneLine(failed)
		r.log.Error("could not power the node on", "error", out.Detail)
		return out
	}
	out.On, out.Detail = true, fmt.Sprintf("on %v after the command", since(began))
	if !slices.ContainsFunc(r.cut, func(c *cutDevice) bool { return !trustsAck(c.device.Device) }) {
		out.Detail = "acknowledged, not read back (trust_ack)"
	}
	r.log.Info("node powered on", "detail", out.Detail)
	return out
}

// undo reads a device, and sends the power-on command if that is due. It returns nil if the power
// is on.
func (r *runner) undo(ctx context.Context, c *cutDevice, late bool) (err error) {
	d, power := c.device, PowerUnknown
	if !trustsAck(d.Device) {
		power, err = r.status(ctx, c.level, d)
	}
	on := power == PowerOn && d.unexpected(power) == ""
	if c.settled && on {
		return nil
	}
	if !c.settled && (power == PowerOff || late) { // an earlier power-on may have come too soon
		c.settled, c.onAt = true, time.Time{}
	}
	if c.onAt.IsZero() {
		if err := r.switchOn(ctx, c.level, d); err != nil && !on {
			return err
		}
		c.onAt = time.Now()
	}
	if err != nil || power == PowerOn || trustsAck(d.Device) {
		return err
	}
	return because(fmt.Errorf("%s: %s, not on", d.Name(), power), &limit{powerOnLimit, r.plan.budgets.Proof})
}

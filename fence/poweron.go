package fence

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// PowerOnResult is the result of an attempt to power a machine on again.
type PowerOnResult struct {
	On     bool   // every device of the level was read on, or acknowledged with trust_ack
	Method string // of the level
	Detail string
	Steps  []Step
	Err    error // why it isn't on; nil when On
	// Commanded says that a device was told to switch on: it wasn't just found on.
	Commanded bool
}

// ErrNoOn is a device that can only cut power.
var ErrNoOn = errors.New("this fence device can't power a node on")

// canStart is nil when a device can switch on, as far as is known before it is told to.
func canStart(d Device) error {
	if _, ok := d.(Starter); !ok {
		return fmt.Errorf("%s: %w", d.Name(), ErrNoOn)
	}
	if doubtful, ok := d.(interface{ CanStart() error }); ok {
		return doubtful.CanStart()
	}
	return nil
}

// CanPowerOn returns nil if every device of the plan can power the node on. It checks all levels,
// because any of them may be the one that powers it off.
func (p *Plan) CanPowerOn() error {
	var missing []error
	for _, l := range p.levels {
		for _, d := range l.devices {
			missing = append(missing, canStart(d.Device))
		}
	}
	return errors.Join(missing...)
}

// levelOf finds a level by its method.
func (p *Plan) levelOf(method string) (level, error) {
	for _, l := range p.levels {
		if l.method() == method {
			return l, nil
		}
	}
	return level{}, fmt.Errorf("the fence level %q is no longer in the configuration", method)
}

// start switches one level on and reads it back.
func (r *runner) start(ctx context.Context, l level) (string, error) {
	if err := r.identify(ctx, l); err != nil {
		return "", err
	}
	var doubt error
	already := true
	for _, d := range l.devices {
		if !trustsAck(d.Device) {
			if power, err := r.status(ctx, l, d); err == nil && power == PowerOn {
				continue
			}
		}
		already = false
		err := r.switchOn(ctx, l, d)
		switch {
		case err == nil:
		case errors.Is(err, ErrRevoked), errors.Is(err, ErrNoOn), ctx.Err() != nil, trustsAck(d.Device):
			return "", err
		default:
			doubt = errors.Join(doubt, err)
		}
	}
	if already {
		return "already on", nil
	}
	return r.awaitOn(ctx, l, doubt)
}

func (r *runner) switchOn(ctx context.Context, l level, d *lane) error {
	if err := canStart(d.Device); err != nil {
		return err
	}
	return r.command(ctx, l, d, ActionOn, d.Device.(Starter).On)
}

// awaitOn reads a level until all of it is on. A command in doubt gets one round, not the whole budget.
func (r *runner) awaitOn(ctx context.Context, l level, doubt error) (string, error) {
	ordered := time.Now()
	if r.told(l) {
		return "acknowledged, not read back (trust_ack)", nil
	}
	ctx, cancel := limited(ctx, powerOnLimit, r.plan.budgets.Proof)
	defer cancel()
	for {
		err := r.readOn(ctx, l)
		if err == nil {
			return fmt.Sprintf("on %v after the command", since(ordered)), nil
		}
		if doubt != nil {
			return "", fmt.Errorf("%w; then %w", doubt, err)
		}
		if cause := pause(ctx, r.plan.budgets.Poll); cause != nil {
			return "", because(err, cause)
		}
	}
}

// readOn is nil when every device of a level reads on.
func (r *runner) readOn(ctx context.Context, l level) error {
	for _, d := range l.devices {
		if r.acked[d] {
			continue
		}
		power, err := r.status(ctx, l, d)
		switch {
		case err != nil:
			return err
		case power != PowerOn:
			return fmt.Errorf("%s: %s, not on", d.Name(), power)
		}
	}
	return nil
}

// startRest switches on what the levels before this one left off, and says what came of it.
func (r *runner) startRest(ctx context.Context, number int) (detail string) {
	for _, l := range r.plan.levels[:number-1] {
		if r.identify(ctx, l) != nil {
			continue // it may be another machine's, or nobody answers: as it was left when its level failed
		}
		for _, d := range l.devices {
			if trustsAck(d.Device) {
				continue
			}
			if power, err := r.status(ctx, l, d); err != nil || power != PowerOff {
				continue
			}
			if err := r.switchOn(ctx, l, d); err != nil {
				detail += "; " + err.Error()
			} else {
				detail += "; " + d.Name() + " was off, too: powered on"
			}
		}
	}
	return detail
}

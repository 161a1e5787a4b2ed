package fence

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
)

// Health is whether one device could be used now, by reading it.
type Health struct {
	Level  int
	Device string
	Power  PowerState
	// Unexpected quotes a reading that is not off, and may mean on. The device can be used.
	Unexpected string
	// Locked is why the device would refuse to switch off for now. A fence tries it all the same.
	Locked string
	// Identity is whose power it says it cuts; "" when it doesn't know.
	Identity string
	// Untestable is a device with trust_ack: only a shot would show whether it works.
	Untestable bool
	Err        error // why it couldn't be read
	Took       time.Duration
	// TrialKey is set for a working device that can't identify its machine, so that only a [Trial] shows
	// whose power it cuts. It is the name under which that result is recorded.
	TrialKey string
}

// Ready reports whether nothing is known to be wrong with the device.
func (h Health) Ready() bool {
	return h.Err == nil && (h.Untestable || h.Power != PowerUnknown || h.Unexpected != "")
}

// Fault is why no level could prove a node off now; nil when all devices of some level are ready.
func Fault(checks []Health) error {
	faults := map[int]error{} // by level, of its first device that isn't ready
	for _, h := range slices.Backward(checks) {
		if !h.Ready() {
			faults[h.Level] = fmt.Errorf("%s: %v (power %v)", h.Device, cmp.Or(h.Err, errUnclear), h.Power)
		}
	}
	for _, h := range checks {
		if faults[h.Level] == nil {
			return nil
		}
	}
	return faults[checks[0].Level]
}

// Check reads every device of the plan, compares its identity where one is recorded, and shoots nothing. A fence that begins meanwhile takes
// the devices: what wasn't read by then has [ErrBusy], which says nothing about their health.
func Check(ctx context.Context, p *Plan, s Shot) []Health {
	ctx, done := p.beginCheck(ctx)
	defer done()
	var all []Health
	for _, l := range p.levels {
		for _, d := range l.devices {
			h := Health{Level: l.number, Device: d.Name()}
			if trustsAck(d.Device) {
				h.Untestable = true
			} else {
				began := time.Now()
				if h.Identity, h.Err = d.identity(ctx, s); h.Err == nil {
					h.Power, h.Err = d.status(ctx, s)
					p.heard(l.number, h.Power)
					if h.Unexpected = d.unexpected(h.Power); h.Unexpected != "" {
						h.Power = PowerUnknown
					}
					if lockable, is := d.Device.(interface{ Locked() string }); is && h.Power == PowerOn {
						h.Locked = lockable.Locked()
					}
				}
				h.Took = time.Since(began)
			}
			if h.Ready() && (h.Identity == "" || h.Identity == h.Device) { // an agent repeats its configuration
				h.TrialKey = d.trialKey()
			}
			if h.Ready() && d.failedTrial(s) {
				h.Err = ErrFailedTrial
			}
			all = append(all, h)
		}
	}
	return all
}

// Warner is a Device that can tell beforehand what it will fail to prove.
type Warner interface {
	// Warning asks the device; "" means that nothing is known.
	Warning(ctx context.Context) string
}

// Warning returns the warning of a device that [Check] found ready, or "".
func Warning(ctx context.Context, p *Plan, h Health) (text string) {
	ctx, done := p.beginCheck(ctx)
	defer done()
	for _, d := range p.levels[h.Level-1].devices {
		if w, is := d.Device.(Warner); is && d.Name() == h.Device && h.Ready() {
			_ = d.call(ctx, Shot{}, func(ctx context.Context) error { text = w.Warning(ctx); return nil })
		}
	}
	return text
}

// Distrust notes that a level read off while its node was running: it cuts another machine, or lies. What it says proves
// nothing then, until one of its devices reads on.
func (p *Plan) Distrust(level int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.distrusted[level] = true
}

// heard ends the distrust of a level that reads on. Anything but off ends an early reading.
func (p *Plan) heard(level int, power PowerState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if power != PowerOff {
		p.early = nil
	}
	if power == PowerOn {
		delete(p.distrusted, level)
	}
}

// trusts reports whether a level that is off already is proof.
func (p *Plan) trusts(level int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.distrusted[level]
}

// beginCheck returns a context that ends when a fence begins.
func (p *Plan) beginCheck(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fences > 0 {
		cancel(ErrBusy)
	}
	id := p.nextID
	p.nextID++
	p.checks[id] = cancel
	return ctx, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.checks, id)
		cancel(nil)
	}
}

// beginFence ends the checks that run.
func (p *Plan) beginFence() (done func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fences++
	for _, cancel := range p.checks {
		cancel(ErrBusy)
	}
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.fences--
	}
}

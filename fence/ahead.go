package fence

import (
	"context"
	"log/slog"
	"slices"
	"time"
)

// A machine that lost its power is proved off by two readings with a pause between them. The first
// can be made while its silence is still being watched; the fence always makes the second itself.

// earlyOff is a reading by [ReadAhead] in which every device of the first level was off.
type earlyOff struct {
	boot     string
	renewals uint64
	at       time.Time // when it ended
}

const (
	earlyReading = 500 * time.Millisecond // for the devices to answer [ReadAhead]
	earlyGrace   = time.Second            // for the ledger to agree to the fence
)

// Lead is how long before a fence [ReadAhead] should be called.
func (p *Plan) Lead() time.Duration { return p.budgets.Confirm + earlyReading }

// SilentSince returns the shot with its target's count of renewals. An early reading counts only
// for a shot with the same boot and count, because the machine has given no sign of life since.
func (s Shot) SilentSince(renewals uint64) Shot {
	s.renewals = renewals
	return s
}

// ReadAhead compares and reads the devices of the first level as a fence would, and commands
// nothing. It reports whether they are off, and the target shows no life. A fence that begins
// meanwhile ends it.
func ReadAhead(ctx context.Context, p *Plan, s Shot) bool {
	l := p.levels[0]
	if slices.ContainsFunc(l.devices, (*lane).needsCommand) {
		return false
	}
	ctx, done := p.beginCheck(ctx)
	defer done()
	r := newRunner(p, s, slog.New(slog.DiscardHandler))
	if r.identify(ctx, l) != nil {
		return false
	}
	if off, err := r.read(ctx, l); err != nil || !off {
		return false
	}
	at := time.Now()
	if s.Life(ctx).Sign != "" || ctx.Err() != nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.early = &earlyOff{s.Boot, s.renewals, at}
	return true
}

// needsCommand reports whether a device proves nothing before it was told to switch off.
func (d *lane) needsCommand() bool {
	g, is := d.Device.(Guesser)
	return trustsAck(d.Device) || is && g.Guesses() != ""
}

// takeEarly uses up the early reading of a level. It reports whether that counts as the first of
// two, if the second begins now, and how far apart they are then.
func (r *runner) takeEarly(l level) (apart time.Duration, counts bool) {
	p := r.plan
	p.mu.Lock()
	defer p.mu.Unlock()
	early := p.early
	p.early = nil
	if early == nil || l.number != 1 || early.boot != r.shot.Boot || early.renewals != r.shot.renewals {
		return 0, false
	}
	apart = time.Since(early.at)
	return apart.Round(time.Millisecond), p.budgets.Confirm <= apart && apart <= p.Lead()+earlyGrace
}

package fence

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/solevip/solevip/internal/problem"
)

// IfOff returns the shot of a fence that may only confirm that its target is off. No device then gets
// the power-off command: a script may report off only because it can't reach its device, and the
// command would hit a healthy machine as soon as it can.
func (s Shot) IfOff() Shot {
	s.ifOff = true
	return s
}

var errMayRun = problem.Mark(problem.FenceStillOn, errors.New("the node may be running, and has time to reconnect"))

// SeemsOff reads the levels in order until one answers, and commands nothing. It reports whether that
// level is off, without needing a command to confirm it, and the target shows no life. That is no
// proof. A fence that begins meanwhile ends it.
func SeemsOff(ctx context.Context, p *Plan, s Shot) bool {
	ctx, done := p.beginCheck(ctx)
	defer done()
	r := newRunner(p, s, slog.New(slog.DiscardHandler))
	for _, l := range p.levels {
		if slices.ContainsFunc(l.devices, (*lane).needsCommand) || r.admit(ctx, l) != nil {
			continue
		}
		if off, err := r.read(ctx, l); err == nil {
			return off && r.firstDoubt(l) == nil && s.Life(ctx).Sign == "" && ctx.Err() == nil
		}
	}
	return false
}

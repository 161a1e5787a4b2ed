package fence

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/solevip/solevip/internal/problem"
)

// IfOff returns the shot of a fence that may only confirm that its target is off. A device then gets the
// power-off command only if it reports off, and nothing suggests that the target runs.
func (s Shot) IfOff() Shot {
	s.ifOff = true
	return s
}

var errMayRun = problem.Mark(problem.FenceStillOn, errors.New("the node may be running, and has time to reconnect"))

// mayRun reports whether a fence of [Shot.IfOff] must not command a device.
func (r *runner) mayRun(d *lane) bool {
	return r.shot.ifOff && (r.last[d] != PowerOff || r.worst() == NotOff || r.life.Sign != "")
}

// SeemsOff reads the levels in order until one answers, and commands nothing. It reports whether that
// level is off and the target shows no life. That is no proof. A fence that begins meanwhile ends it.
func SeemsOff(ctx context.Context, p *Plan, s Shot) bool {
	ctx, done := p.beginCheck(ctx)
	defer done()
	r := newRunner(p, s, slog.New(slog.DiscardHandler))
	for _, l := range p.levels {
		if slices.ContainsFunc(l.devices, (*lane).needsCommand) || r.admit(ctx, l) != nil {
			continue
		}
		if off, err := r.read(ctx, l); err == nil {
			return off && s.Life(ctx).Sign == "" && ctx.Err() == nil
		}
	}
	return false
}

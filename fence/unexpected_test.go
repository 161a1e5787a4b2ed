package fence_test

import (
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/webhook"
	"github.com/solevip/solevip/internal/problem"
)

type unfamiliar struct{ stubborn }

func (*unfamiliar) Unexpected() string { return `"standby"` }

var _ interface{ Unexpected() string } = (*webhook.Device)(nil)

func TestAnUnexpectedReadingIsNotReportedAsOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &unfamiliar{}
		plan := built(fence.NewPlan([]fence.Level{{d}}, fence.Budgets{}))
		if h := fence.Check(t.Context(), plan, fence.Shot{})[0]; !h.Ready() || h.Power != fence.PowerUnknown || h.Unexpected != d.Unexpected() {
			t.Errorf("check: %+v", h)
		}
		r := fence.Run(t.Context(), plan, fence.Shot{}, nil, slog.New(slog.DiscardHandler))
		cause := r.Causes.First()
		if r.Outcome != fence.Unknown || !r.Commanded || cause.Code != problem.FenceUnclear || cause.What != d.Unexpected() || r.Steps[0].What != d.Unexpected() {
			t.Errorf("%v, commanded %v, %+v, %v", r.Outcome, r.Commanded, cause, r.Steps[0])
		}
	})
}

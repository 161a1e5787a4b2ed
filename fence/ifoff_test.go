package fence_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/solevip/solevip/fence"
)

func TestAnEarlyFenceOnlyConfirmsThatTheNodeIsOff(t *testing.T) {
	answers := func(context.Context) fence.Life { return fence.Life{Sign: "answers pings"} }
	for _, row := range []struct {
		name     string
		off      bool
		shot     fence.Shot
		confirms bool
	}{
		{name: "the device reports off", off: true, confirms: true},
		{name: "the device reports on"},
		{name: "the device reports off, and the node answers", off: true, shot: fence.Shot{}.WithLife(answers)},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &probe{}
				d.off.Store(row.off)
				p := plan(t, fence.Budgets{}, fence.Level{d})
				if got := fence.SeemsOff(t.Context(), p, row.shot); got != row.confirms {
					t.Errorf("it seems off: %v", got)
				}
				res := fence.Run(t.Context(), p, row.shot.IfOff(), allow, quiet)
				if (res.Outcome == fence.Off) != row.confirms || res.Commanded || d.off.Load() != row.off {
					t.Errorf("got %+v, and the device is off: %v", res, d.off.Load())
				}
			})
		})
	}
}

// unreachable is a script that reports off while it can't reach its device.
type unreachable struct {
	probe
	commands int
}

func (*unreachable) Doubt() string { return "its off must succeed" }

func (u *unreachable) Off(context.Context, fence.Shot) error {
	u.commands++
	return nil
}

func TestAnEarlyFenceSendsNoCommandToADoubtedDevice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &unreachable{}
		d.off.Store(true)
		p := plan(t, fence.Budgets{}, fence.Level{d})
		if fence.SeemsOff(t.Context(), p, fence.Shot{}) {
			t.Error("the device's word was taken")
		}
		res := fence.Run(t.Context(), p, fence.Shot{}.IfOff(), allow, quiet)
		if res.Outcome == fence.Off || d.commands > 0 {
			t.Errorf("%d commands, and %+v", d.commands, res)
		}
	})
}

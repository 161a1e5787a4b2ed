package sim

import (
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/test/sim/exception"
)

// TestEveryExceptionIsNeeded fails for an exception that no history uses any more.
func TestEveryExceptionIsNeeded(t *testing.T) {
	tier.Long(t)
	exception.AllNeeded(t, "sim")
}

// excused is [exception.Tally.Excuses]. It must be the last condition of its check.
func (w *World) excused(e *exception.Exception, applies bool) bool {
	return w.tally.Excuses(e, applies)
}

// unless runs some checks. If the exception applies, their failures only count as its use.
func (w *World) unless(e *exception.Exception, applies bool, checks func()) {
	if was := w.waiver; applies {
		w.waiver = e
		defer func() { w.waiver = was }()
	}
	checks()
}

// excuser decides about an exception in a condition that is both polled and checked.
type excuser func(e *exception.Exception, applies bool) bool

// uncounted is the excuser of a poll, which fails nothing.
func uncounted(_ *exception.Exception, applies bool) bool { return applies }

package alert

import (
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Alarms are events that operators should look at. The status shows each for a while. The zero
// value has none.
type Alarms []alarm

type alarm struct {
	problem api.Problem
	at      time.Duration
}

const maxAlarms = 16

// Raise adds an alarm, and reports whether it is new: one that is shown already is only renewed.
func (a *Alarms) Raise(now time.Duration, p api.Problem) (isNew bool) {
	isNew = !slices.Contains(a.Shown(now), p)
	*a = slices.DeleteFunc(*a, func(old alarm) bool { return old.problem == p })
	*a = append(*a, alarm{p, now})
	*a = (*a)[max(0, len(*a)-maxAlarms):]
	return isNew
}

// Shown returns the alarms that have not expired, oldest first.
func (a Alarms) Shown(now time.Duration) (out []api.Problem) {
	for _, one := range a {
		if now < one.at+problem.QuietTime {
			out = append(out, one.problem)
		}
	}
	return out
}

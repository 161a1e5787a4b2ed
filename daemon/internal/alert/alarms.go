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
	until   time.Duration
}

const maxAlarms = 16

// Raise adds an alarm, and reports whether it is new: one that is shown already is only renewed.
func (a *Alarms) Raise(now time.Duration, p api.Problem) (isNew bool) {
	isNew = !slices.Contains(a.Shown(now), p)
	*a = slices.DeleteFunc(*a, func(old alarm) bool { return old.problem == p })
	*a = append(*a, alarm{p, now + problem.QuietTime})
	*a = (*a)[max(0, len(*a)-maxAlarms):]
	return isNew
}

// Heard makes the alarms about another router end a minute after this advert, unless more follow.
func (a Alarms) Heard(now time.Duration, group, router string, interval time.Duration) {
	for i, one := range a {
		if p := one.problem; p.Group == group && p.Device == router && p.Code.Row().Until == problem.Packets {
			a[i].until = now + max(time.Minute, 3*interval)
		}
	}
}

// Shown returns the alarms that have not expired, oldest first.
func (a Alarms) Shown(now time.Duration) (out []api.Problem) {
	for _, one := range a {
		if now < one.until {
			out = append(out, one.problem)
		}
	}
	return out
}

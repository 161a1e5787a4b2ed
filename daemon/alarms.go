package daemon

import (
	"slices"
	"time"

	"github.com/solevip/solevip/api"
)

// alarms are what operators should look at. The status shows each for a while, oldest first.
type alarms []alarm

type alarm struct {
	api.Problem
	at time.Duration
}

const (
	maxAlarms = 16
	alarmTime = 5 * time.Minute
)

// raise adds an alarm, and reports whether it is new: one that is shown already is only renewed.
func (a *alarms) raise(now time.Duration, p api.Problem) (isNew bool) {
	isNew = !slices.Contains(a.shown(now), p)
	*a = slices.DeleteFunc(*a, func(old alarm) bool { return old.Problem == p })
	*a = append(*a, alarm{p, now})
	*a = (*a)[max(0, len(*a)-maxAlarms):]
	return isNew
}

// shown are those for the status.
func (a alarms) shown(now time.Duration) (out []api.Problem) {
	for _, one := range a {
		if now < one.at+alarmTime {
			out = append(out, one.Problem)
		}
	}
	return out
}

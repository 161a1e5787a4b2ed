package alert

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

func TestAlarmsAreShownForAWhile(t *testing.T) {
	var a Alarms
	if !a.Raise(0, api.Problem{What: "one"}) || !a.Raise(time.Minute, api.Problem{What: "two"}) {
		t.Error("a first alarm is not new")
	}
	if a.Raise(2*time.Minute, api.Problem{What: "one"}) {
		t.Error("an alarm that is shown already is new")
	}
	if got := problem.Texts(a.Shown(2 * time.Minute)); !slices.Equal(got, []string{"two", "one"}) {
		t.Errorf("shown: %q", got)
	}
	if got := problem.Texts(a.Shown(time.Minute + problem.QuietTime)); !slices.Equal(got, []string{"one"}) {
		t.Errorf("shown once the older one is over: %q", got)
	}
	if !a.Raise(time.Hour, api.Problem{What: "one"}) {
		t.Error("an alarm that comes back later is not new")
	}
	for i := range 2 * maxAlarms {
		a.Raise(time.Hour, api.Problem{What: fmt.Sprint(i)})
	}
	if got := problem.Texts(a.Shown(time.Hour)); len(got) != maxAlarms || got[maxAlarms-1] != "31" {
		t.Errorf("of many are shown: %q", got)
	}
}

package page

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/api"
)

func TestFailbackLines(t *testing.T) {
	now := time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)
	var s api.Status
	for i, f := range []api.Failback{
		{State: api.FailbackScheduled, At: "2027-01-04T12:00:22.2Z"},
		{State: api.FailbackScheduled, At: "2027-01-04T12:04:30Z", BackOff: true},
		{State: api.FailbackScheduled, At: "2027-01-04T11:59:59Z"},
		{State: api.FailbackWaiting, Why: "lb1 is not responding", DelayMS: 30_000},
		{State: api.FailbackPinned},
		{State: api.FailbackOff},
		{State: api.FailbackOff},
	} {
		f.Preferred = "lb1"
		s.Groups = append(s.Groups, api.Group{Name: fmt.Sprint("g", i), Holder: "lb2", Failback: &f})
	}
	s.Groups = append(s.Groups, api.Group{Name: "home", Holder: "lb1"})
	want := []string{
		"g0 is not on its preferred member lb1: failback in 22s",
		"g1 is not on its preferred member lb1: failback in 4m30s, after a back-off for repeated moves",
		"g2 is not on its preferred member lb1: failback is due now",
		"g3 is not on its preferred member lb1: lb1 is not responding; once that is over, failback begins after 30s",
		"g4 is not on its preferred member lb1: pinned to lb2 by a switchover; to end the pin: solevip switchover g4 --resume-failback",
		"g5 and g6 are not on their preferred member lb1: preempt is off, so there is no automatic failback",
	}
	if d := cmp.Diff(want, failbacks(s, now)); d != "" {
		t.Error(d)
	}
}

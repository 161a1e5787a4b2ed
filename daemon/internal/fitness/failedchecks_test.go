package fitness

import (
	"errors"
	"testing"

	"github.com/solevip/solevip/daemon/health"
)

func TestInitialBadIsNoFailureUntilARunFails(t *testing.T) {
	for _, weight := range []int{0, -50} {
		o := health.Options{Name: "nginx", Initial: health.Bad, Rise: 3, Fall: 3, Weight: weight}
		tracker := health.NewTracker(o)
		passed, _ := tracker.Answer(1, nil)
		if got := FailedChecks([]health.CheckState{health.Begin(o), passed}); got != nil || passed.State != health.Bad {
			t.Errorf("weight %d: %v, in the state %v", weight, got, passed.State)
		}
		failed, _ := tracker.Answer(1, errors.New("refused"))
		rising, _ := tracker.Answer(1, nil)
		if got := FailedChecks([]health.CheckState{failed, rising}); len(got) != 2 {
			t.Errorf("weight %d, after a failed run: %v", weight, got)
		}
	}
}

func TestAHealthyPrimaryIsReportedOnlyWithAWeight(t *testing.T) {
	got := FailedChecks([]health.CheckState{
		{Name: "required", State: health.Bad, Primary: true},
		{Name: "weighted", State: health.Bad, Primary: true, Weight: -50},
	})
	if len(got) != 1 || got[0].Name != "weighted" || !got[0].Primary {
		t.Errorf("got %v", got)
	}
}

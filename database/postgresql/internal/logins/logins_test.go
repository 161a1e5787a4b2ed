package logins

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

func TestAPoolThatHoversAtItsLimitIsOneWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Probe
		if got := p.Problems(false); len(got) > 0 {
			t.Errorf("before it was full: %+v", got)
		}
		for check := range 20 {
			if got := p.Problems(check%4 == 0); len(got) != 1 || got[0].Code != problem.ConnectionsFull {
				t.Errorf("look %d: %+v", check, got)
			}
			time.Sleep(time.Second)
		}
		time.Sleep(fullLasts)
		if got := p.Problems(false); len(got) > 0 {
			t.Errorf("after the connections were free: %+v", got)
		}
	})
}

package failback

import (
	"testing"
	"time"

	"github.com/solevip/solevip/daemon/internal/workwait"
)

func TestWorkDelaysOnlyAFailback(t *testing.T) {
	var timer Timer
	step := func(now time.Duration, f Facts) Plan {
		return timer.Step(now, "a", f, func() Obstacle { return Obstacle{} })
	}
	describe := func(time.Duration) string { return "a dump" }
	step(0, facts())
	now := time.Minute
	timer.FoundWork(now, describe)
	if p := step(now, facts()); p.Move || p.Why != "a dump" {
		t.Errorf("the failback doesn't wait: %+v", p)
	}
	if p := step(now, facts(holderFails)); !p.Move || p.Why != "" {
		t.Errorf("a failover by weight waits: %+v", p)
	}
	for end := now + workwait.Limit; now < end; timer.FoundWork(now, describe) {
		if now += askEvery; !step(now, facts()).Move || timer.CutsWorkOff() {
			t.Fatalf("after %v, the servers are not asked again", now)
		}
	}
	if p := step(now, facts()); !p.Move || !timer.CutsWorkOff() {
		t.Errorf("the failback still waits at the limit: %+v", p)
	}
}

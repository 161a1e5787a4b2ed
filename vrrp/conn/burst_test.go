package conn

import (
	"testing"
	"time"
)

func TestOnlyABurstIsGathered(t *testing.T) {
	var b burst
	now := time.Now()
	for i, step := range []struct {
		after time.Duration
		read  int
		want  time.Duration
	}{{0, 4, 0}, {10 * time.Millisecond, 4, 0}, {0, 4, burstPause}, {burstPause, batch, 0}, {0, 1, burstPause}, {time.Second, 1, 0}} {
		if now = now.Add(step.after); b.pause(now, step.read) != step.want {
			t.Errorf("read %d is not followed by a pause of %v", i, step.want)
		}
	}
}

package raftnode

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAHeartbeatWaitsOnlyForSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, begun := &contacts{longest: 100 * time.Millisecond}, time.Now()
		c.note("a", begun)
		if c.awaitSilence("b", nil); time.Since(begun) > 0 {
			t.Error("a follower that was never reached waits")
		}
		time.AfterFunc(60*time.Millisecond, func() { c.note("a", time.Now()) })
		if c.awaitSilence("a", nil); time.Since(begun) != 160*time.Millisecond {
			t.Errorf("after an entry at 60ms, the heartbeat is sent at %v", time.Since(begun))
		}
	})
}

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

func TestAFollowerSleepsUntilItLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, begun := &leadership{}, time.Now()
		time.AfterFunc(time.Second, func() { l.fromRaft("b", 1) })
		time.AfterFunc(time.Minute, func() { l.fromRaft("a", 2) })
		if waited := l.awaitLeader(t.Context(), "a"); !waited || time.Since(begun) != time.Minute {
			t.Errorf("it leads after a minute, and wakes after %v", time.Since(begun))
		}
		if l.awaitLeader(t.Context(), "a") {
			t.Error("a leader waits")
		}
	})
}

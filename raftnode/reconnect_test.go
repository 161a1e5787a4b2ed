package raftnode

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/arbitertest"
)

// The others have a leader all the time, so they could fence from the moment of the return on.
func TestANodeIsBackWithinItsReconnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := held(t)
		defer c.stopAll()
		a := c.nodes["a"]
		o := arbitertest.Outage{TTL: c.ttl, Cut: func() { c.isolate("a") }, Heal: func() { c.net.Heal() }, Renew: func(ctx context.Context) error {
			_, err := a.Propose(ctx, arbiter.Renew{Boot: boot("a")})
			return err
		}}
		for length := 4 * c.timing().Pace; length < 20*time.Second; length = length * 9 / 4 {
			_, before := a.Reconnection()
			took := o.Play(length)
			if longest, losses := a.Reconnection(); took > longest || losses == before {
				t.Errorf("after an outage of %v: back in %v, %v are promised; %d losses", length, took, longest, losses-before)
			}
		}
	})
}

func TestTheCrashOfTheLeaderIsNoLoss(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startSettled()
		leader, survivor := c.leader(), c.nodes[c.follower()]
		time.Sleep(c.ttl)
		_, before := survivor.Reconnection()
		c.isolate(leader)
		time.Sleep(3 * c.ttl)
		if _, losses := survivor.Reconnection(); losses != before {
			t.Errorf("%d losses", losses-before)
		}
	})
}

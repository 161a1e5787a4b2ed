package raftnode

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// distant is a connection on which every request takes longer by a delay.
type distant struct {
	net.Conn
	delay *atomic.Int64
}

func (d distant) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(d.delay.Load()))
	return d.Conn.Write(b)
}

// keepsItsLeader waits until the arbiter leads, makes a change, and then expects a calm half minute.
func keepsItsLeader(t *testing.T, c *cluster, change func()) {
	c.startAll()
	c.until("the arbiter leading", 10*time.Minute, func() bool { return c.nodes["arb"].Status().State == Leader })
	c.propose(arbiter.Register{Boot: boot("a")})
	time.Sleep(10 * time.Second)
	_, reign := c.nodes["a"].routes.Leader()
	change()
	for range 12 {
		if _, err := c.try(arbiter.Renew{Boot: boot("a")}, c.ttl/4); err != nil {
			t.Fatal(err)
		}
		time.Sleep(c.ttl / 4)
	}
	if reign.Err() != nil {
		t.Error("a follower lost its leader")
	}
}

func TestALongHeartbeatKeepsTheLeaderOnASlowNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a", "arb")
		defer c.stopAll()
		var delay atomic.Int64
		defer func() { delay.Store(0); time.Sleep(time.Second) }()
		c.ttl = 10 * time.Second
		c.tuneup = func(o *Options) {
			o.Heartbeat = 1200 * time.Millisecond
			dial := o.Dial
			o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				conn, err := dial(ctx, address)
				return distant{conn, &delay}, err
			}
		}
		keepsItsLeader(t, c, func() { delay.Store(int64(550 * time.Millisecond)) })
	})
}

func TestALeaderWithALongHeartbeatKeepsFollowersWithAShortOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "arb")
		defer c.stopAll()
		c.ttl = 10 * time.Second
		c.tuneup = func(o *Options) {
			o.TTL = 1500 * time.Millisecond
			if o.Self == "arb" {
				o.TTL, o.Heartbeat = time.Minute, 2*time.Second
			}
		}
		keepsItsLeader(t, c, func() {})
	})
}

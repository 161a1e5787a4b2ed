package daemon_test

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// Follow makes a link one that outlives its interface.
func (l *link) Follow(ctx context.Context, tell func(source netip.Addr, err error)) {
	tell(l.from, nil)
	for {
		select {
		case err := <-l.stands:
			tell(l.from, err)
		case <-ctx.Done():
			return
		}
	}
}

// lose takes a node's interface away, and find brings it back.
func (l *link) lose() {
	l.segment.mu.Lock()
	l.segment.links = slices.DeleteFunc(l.segment.links, func(o *link) bool { return o == l })
	l.segment.mu.Unlock()
	l.stands <- errors.New("there is no such interface")
}

func (l *link) find() {
	l.segment.mu.Lock()
	l.segment.links = append(l.segment.links, l)
	l.segment.mu.Unlock()
	l.stands <- nil
}

// An interface that goes takes no group down for good, and never leaves two holders.
func TestInterfaceGoesAndComes(t *testing.T) {
	story := func(t *testing.T, p arbiter.Protection, loser string, away time.Duration, tell func(c *cluster, lost *link)) {
		t.Helper()
		plainVRRP(t, 1, func(t *testing.T, c *cluster) {
			c.protection = p
			c.start("db1", "db2")
			c.await("db1 announces db", 3*takeover)
			time.Sleep(10 * time.Second)
			lost := c.machine[loser].running.links[0]
			lost.lose()
			time.Sleep(away)
			tell(c, lost)
		})
	}
	holders := func(c *cluster) (n int) {
		for _, node := range []string{"db1", "db2"} {
			if c.upOn(node) {
				n++
			}
		}
		return n
	}
	for _, p := range []arbiter.Protection{arbiter.ProtectVRRP, arbiter.ProtectFence} {
		t.Run(string(p)+": the holder's", func(t *testing.T) {
			story(t, p, "db1", 20*time.Second, func(c *cluster, lost *link) {
				c.want("up on db1", c.upOn("db1"), false)
				c.want("up on db2", c.upOn("db2"), true)
				s := c.db("db1")
				c.want("role of db1", s.Role, "fault")
				if !strings.Contains(s.Reason, "can't send or receive VRRP adverts: there is no such interface") {
					t.Errorf("reason %q", s.Reason)
				}
				lost.find()
				time.Sleep(20 * time.Second)
				c.want("holders, when it is back", holders(c), 1)
				if role := c.db("db1").Role; role == "fault" {
					t.Errorf("db1 is still at fault")
				}
			})
		})
		t.Run(string(p)+": the holder's, for a moment", func(t *testing.T) {
			story(t, p, "db1", time.Second, func(c *cluster, lost *link) {
				lost.find()
				time.Sleep(20 * time.Second)
				c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
				c.want("binds on db2", c.tape.count("db2 binds"), 0)
			})
		})
		t.Run(string(p)+": the backup's", func(t *testing.T) {
			story(t, p, "db2", 20*time.Second, func(c *cluster, lost *link) {
				c.want("binds on db2", c.tape.count("db2 binds"), 0)
				c.want("role of db2", c.db("db2").Role, "fault")
				lost.find()
				time.Sleep(20 * time.Second)
				c.want("binds on db2, when it is back", c.tape.count("db2 binds"), 0)
				c.kill("db1")
				c.await("db2 binds db", 10*takeover)
			})
		})
	}
}

// The neighbours hear again where the addresses are from who stays active after a split, though the
// other router yields before it has said a word to it.
func TestWhoStaysActiveAfterASplitAnnounces(t *testing.T) {
	plainVRRP(t, 1, func(t *testing.T, c *cluster) {
		c.start("db1", "db2")
		c.await("db1 announces db", 4*time.Second)
		c.segment.set(true)
		c.await("db2 announces db", 10*time.Second)
		time.Sleep(20*time.Second + 300*time.Millisecond)
		before := c.tape.count("db1 announces db")
		c.segment.set(false)
		time.Sleep(1500 * time.Millisecond)
		c.want("up on db2", c.upOn("db2"), false)
		if n := c.tape.count("db1 announces db") - before; n == 0 {
			t.Error("db1 said nothing when the split healed")
		}
		time.Sleep(10 * time.Second)
		c.want("alarms of db1", len(c.tape.ordered("db1 notifies alarm")), 1)
	})
}

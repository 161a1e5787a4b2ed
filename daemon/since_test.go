package daemon_test

import (
	"testing"
	"time"
)

// since is when a group came to be with who has it, on the story's own clock; false when a node doesn't know.
func (c *cluster) since(node string) (time.Duration, bool) {
	c.t.Helper()
	text := c.db(node).Since
	if text == "" {
		return 0, false
	}
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		c.t.Fatal(err)
	}
	return at.Sub(c.tape.began), true
}

func (c *cluster) wantSince(node string, from, to time.Duration) {
	c.t.Helper()
	if at, known := c.since(node); !known || at < from || at > to {
		c.t.Errorf("as %s knows it: since %v (%v), not between %v and %v", node, at, known, from, to)
	}
}

func TestSinceWhenAGroupIsHeldOutlivesTheDaemons(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		time.Sleep(time.Minute)
		c.kill("db1")
		shot := c.await("ledger db2: intent", 2*takeover)
		up := c.await("db2 binds db epoch 2", 2*takeover)
		time.Sleep(time.Minute)
		c.wantSince("db2", shot, up) // and not since it was taken, before the fence
		c.want("db1 is silent", c.status("db2").Nodes[0].Silent, true)
		c.want("db2 is silent", c.status("db2").Nodes[1].Silent, false)
		c.start("db1")
		time.Sleep(interval)
		c.wantSince("db1", shot, up)
		c.want("db1 is silent", c.status("db2").Nodes[0].Silent, false)
	})
}

func TestSinceWhenAVRRPGroupIsHeldIsWhatWasHeard(t *testing.T) {
	plainVRRP(t, 1, func(t *testing.T, c *cluster) {
		c.start("db1")
		up := c.await("db1 announces db", 4*time.Second)
		time.Sleep(time.Minute)
		c.start("db2")
		time.Sleep(10 * time.Second)
		c.wantSince("db1", up, up+2*time.Second)
		if at, known := c.since("db2"); known {
			t.Errorf("db2 can't know since when db1 has it, and says %v", at)
		}
		c.kill("db1")
		died := c.now()
		c.await("db2 announces db", 4*time.Second)
		time.Sleep(10 * time.Second)
		c.wantSince("db2", died, died+6*time.Second)
	})
}

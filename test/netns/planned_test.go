package netns_test

import (
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// brief moves the VIP as planned. Nobody waits for the former holder's silence then, which alone takes
// longer than a ttl. How short the outage is, make bench measures.
func (c *cluster) brief(f lab.Fault) lab.Result {
	c.t.Helper()
	before := c.epoch(c.holder())
	r := c.play(f, 0)
	c.tookOver(r, before, "released")
	if out := r.Outage.Length(); out > tier.Limit(c.TTL+r.Stall) {
		c.t.Errorf("outage of %v; want less than %v, and the judge's own pause of %v", out, c.TTL, r.Stall)
	}
	return r
}

func TestSwitchover(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newCluster(t)
	c.brief(lab.SwitchedOver)
}

func TestDaemonStopped(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newCluster(t)
	r := c.brief(lab.Stopped)

	before, from := c.epoch(r.Successor), time.Now()
	c.must(c.Start(r.Holder))
	c.whole()
	c.nothingMoved(c.watch(from, c.TTL), r.Successor, before)
}

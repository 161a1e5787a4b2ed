package raftnode

import (
	"errors"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// The lease is longer than the voters' own ttl, as a tenant's may be.
func TestATakeWaitsOutALeaseOnlyAfterAStartWithoutAllVoters(t *testing.T) {
	const lease = 20 * time.Second
	restart := func(c *cluster, names ...string) {
		for name := range c.nodes {
			c.crash(name)
		}
		c.start(names...)
	}
	for name, row := range map[string]struct {
		event func(*cluster)
		waits bool
	}{
		"all voters start":                           {func(c *cluster) { restart(c, "a", "b", "arb") }, false},
		"a majority starts":                          {func(c *cluster) { restart(c, "b", "arb") }, true},
		"the last one is late":                       {func(c *cluster) { restart(c, "b", "arb"); c.leader(); c.start("a"); time.Sleep(c.ttl) }, false},
		"one of two restarts":                        {func(c *cluster) { c.crash("a"); c.crash("arb"); time.Sleep(c.ttl); c.start("arb") }, true},
		"the leader crashes after all have answered": {func(c *cluster) { c.crash("a"); c.start("a"); time.Sleep(c.ttl / 4); c.crash("arb") }, false},
	} {
		t.Run(name, func(t *testing.T) {
			pair(t, func(t *testing.T, c *cluster) {
				r := c.renewFor("a", 5*time.Second)
				c.propose(arbiter.Register{Boot: boot("a"), Seen: r.Nodes["a"].Renewals, TTLMS: 20_000})
				row.event(c)
				began := time.Now()
				r = c.renewFor("b", 3*c.ttl) // renewals don't wait, and leadership settles
				_, err := c.try(take(r, "b"), c.ttl/4)
				if errors.Is(err, arbiter.ErrNotProposed) != row.waits || !c.nodes["b"].Status().Quorum {
					t.Fatalf("take: %v, with %+v", err, c.nodes["b"].Status())
				}
				if row.waits {
					_, err = c.try(take(r, "b"), lease)
				}
				if took := time.Since(began); err != nil || row.waits && (took < lease || took > lease+time.Second) {
					t.Errorf("after %v: %v", took, err)
				}
			})
		})
	}
}

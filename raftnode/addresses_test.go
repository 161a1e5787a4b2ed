package raftnode

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/raftnode/internal/transport"
)

// reload starts a node again with another address for one node in its file.
func (c walled) reload(name, moved, address string) {
	c.t.Helper()
	c.nodes[name].StepDown(c.t.Context())
	c.stop(name)
	before := c.peers
	defer func() { c.peers = before }()
	c.peers = slices.Clone(before)
	c.peers[slices.IndexFunc(before, func(p Peer) bool { return p.Name == moved })].Address = address
	c.start(name)
}

// counts checks that every node has the newest entry in its own log.
func (c walled) counts() {
	c.t.Helper()
	newest := c.propose(arbiter.Renew{Boot: boot("a")})
	for name, n := range c.nodes {
		c.until(name+" following", c.ttl, func() bool { return n.machine.Own().Index >= newest.Index })
	}
}

func TestAnAddressChangesInAnyOrderWithEveryVoteKept(t *testing.T) {
	for _, row := range []struct {
		moved string
		order []string
	}{
		{"a", []string{"a", "b", "arb"}},
		{"a", []string{"arb", "b", "a"}},
		{"b", []string{"a", "b", "arb"}},
		{"arb", []string{"arb", "a", "b"}},
		{"arb", []string{"a", "b", "arb"}},
	} {
		t.Run(fmt.Sprint(row), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newWalled(t, 3*time.Second, "a", "b", "arb")
				defer c.stopAll()
				time.Sleep(c.ttl)
				for _, name := range row.order {
					c.reload(name, row.moved, "new:7420")
					if _, err := c.try(arbiter.Renew{Boot: boot("a")}, c.ttl/4); err != nil {
						t.Fatalf("after the reload of %s: %v", name, err)
					}
					c.renews("a", 1, func() {})
					c.counts()
				}
				c.warns("")
				c.until("the former address closed", c.ttl, func() bool {
					conn, err := c.net.Dialer("test")(t.Context(), row.moved+":7420")
					if err == nil {
						conn.Close()
					}
					return err != nil
				})
				c.counts()
			})
		})
	}
}

func TestAMistypedAddressCostsNoVote(t *testing.T) {
	for kind, address := range map[string]string{"is dead": "dead:7420", "refuses": "nobody:7420", "is another node's": "b:7421"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newWalled(t, 3*time.Second, "a", "b", "arb")
				defer c.stopAll()
				c.close("dead")
				time.Sleep(c.ttl)
				for _, name := range []string{"arb", "b", "arb"} { // the former address outlasts any number of starts
					c.reload(name, "a", address)
					c.renews("a", 1, func() {})
					c.counts()
				}
				c.warns("a is running, but can't be reached at " + address + " from arb and b; its previous address a:7420 is used instead")
				c.reload("arb", "a", "a:7420")
				c.reload("b", "a", "a:7420")
				c.warns("")
			})
		})
	}
}

func TestConfirmedAddressesAreNotPolled(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if c.nodes["a"].newAddressKeeper(transport.Handlers{}).run(ctx); ctx.Err() != nil {
			t.Error("all nodes answer at the file's addresses, and the polls go on")
		}
	})
}

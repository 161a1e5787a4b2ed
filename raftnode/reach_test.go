package raftnode

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// held is a cluster in which a holds a group and the arbiter leads, on disks that can be made slow.
func held(t *testing.T) (*cluster, map[string]*sickDisk) {
	c := newCluster(t, "a", "b", "arb")
	disks := frail(c)
	c.startSettled()
	r := c.propose(arbiter.Register{Boot: boot("a")})
	c.propose(arbiter.Take{Group: "mysql", Boot: boot("a"), Protection: arbiter.ProtectLease, Seen: arbiter.See(r, "mysql")})
	c.until("the arbiter leading", 10*time.Second, func() bool { return c.leader() == "arb" })
	return c, disks
}

// keeps beats as the holder for 10 leases.
func (c *cluster) keeps() {
	c.t.Helper()
	for range 40 {
		if _, err := c.try(arbiter.Renew{Boot: boot("a")}, c.ttl-c.ttl/4); err != nil {
			c.t.Fatalf("a is well, and its beat: %v", err)
		}
		time.Sleep(c.ttl / 4)
	}
}

// A leader that can't send to a node can't answer its beats either. Without another leader that node
// would lose its lease and be fenced, though it is well and an arbiter reaches it.
func TestLeadershipLeavesANodeThatReachesFewer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disks := held(t)
		defer c.stopAll()
		disks["arb"].slowDown(c.timing().Slow + 20*time.Millisecond)
		c.until("b leading, because of the arbiter's disk", time.Minute, func() bool {
			c.propose(arbiter.Renew{Boot: boot("a")})
			return c.leader() == "b"
		})
		disks["arb"].slowDown(0)
		c.net.Cut("b", "a")
		c.keeps()
	})
}

// A slow disk delays every lease a little; a leader that doesn't reach the holder ends one.
func TestASlowLeaderStaysWhereTheOthersReachFewer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disks := held(t)
		defer c.stopAll()
		c.net.Cut("b", "a")
		time.Sleep(c.ttl)
		disks["arb"].slowDown(c.timing().Slow + 20*time.Millisecond)
		c.keeps()
		if l := c.leader(); l != "arb" {
			t.Errorf("%s leads, which doesn't reach all", l)
		}
	})
}

func TestAPeerSaysWhichNodesAnswerIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c", "away")
		defer c.stopAll()
		c.start("a", "b", "c")
		for _, row := range []struct {
			name, peer, target string
			want               bool
		}{
			{"a peer that gets an answer", "b", "c", true},
			{"a peer that gets no answer", "b", "away", false},
			{"a peer that is down", "away", "b", false},
		} {
			if got := c.nodes["a"].mesh.PeerReaches(t.Context(), row.peer, []string{row.target}); got != row.want {
				t.Errorf("%s: %v, want %v", row.name, got, row.want)
			}
		}
		c.net.Cut("c", "a")
		if c.nodes["a"].mesh.PeerReaches(t.Context(), "c", []string{"b"}) {
			t.Error("a peer whose answer is lost is believed")
		}
	})
}

// missed names the voters that a node doesn't reach.
func (c *cluster) missed(node string) string {
	c.t.Helper()
	seats, out := c.nodes[node].Status().Seats, ""
	if len(seats) != 3 {
		c.t.Fatalf("%s has the seats %v", node, seats)
	}
	for _, s := range seats {
		if !s.Reached {
			out += s.Node
		}
	}
	return out
}

func TestSeatsShowACutThatNoRenewalNotices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := held(t)
		defer c.stopAll()
		c.until("a poll since the ledger formed", c.ttl, func() bool { return c.missed("a")+c.missed("b")+c.missed("arb") == "" })
		cut := func() { c.net.Cut("b", "arb"); c.net.Cut("arb", "b") }
		cut()
		for i := range 80 {
			if i == 10 {
				c.net.Heal()
			}
			if got := c.missed("a") + c.missed("b") + c.missed("arb"); got != "" {
				t.Fatalf("a cut of a second cost the seat of %s", got)
			}
			time.Sleep(100 * time.Millisecond)
		}
		cut()
		time.Sleep(5 * time.Second)
		if a, b, arb := c.missed("a"), c.missed("b"), c.missed("arb"); a != "" || b != "arb" || arb != "b" {
			t.Errorf("a misses %q, b %q and arb %q", a, b, arb)
		}
		c.net.Heal()
		c.until("all seats", 10*time.Second, func() bool { return c.missed("b")+c.missed("arb") == "" })
	})
}

package netns_test

import (
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestVRRPFirewalled(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newCluster(t)
	before, backup := c.epoch("db1"), lab.Other(c.holder())
	r := c.play(lab.Firewalled, 6*time.Second) // keepalived needs 3.6 s to go wrong
	c.nothingMoved(r.Report, r.Holder, before)
	if why := strings.Join(c.status(backup).Warnings, "\n"); !strings.Contains(why, "VRRP adverts don't reach") {
		t.Errorf("the backup doesn't say why nothing moves: %q", why)
	}
}

// Clients still reach the old holder, so only its own kernel keeps them from having two.
func TestHolderCutOffFromPeers(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newCluster(t)
	before, holder := c.epoch("db1"), c.holder()
	c.must(c.Cut(c.FromPeers(holder)...))
	from := time.Now()
	c.answers(lab.Other(holder))
	r := c.watch(from, time.Second)
	note("holder cut off from both peers", c.TTL, r)
	c.goneByDeadline(r, holder)
	c.tookOver(lab.Result{Holder: holder}, before, "power-off-verified")
}

func TestOneDirectionCut(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, towards := range []string{"backup", "holder"} {
		t.Run("towards the "+towards, func(t *testing.T) {
			c := newCluster(t)
			holder := c.holder()
			from, to := holder, lab.Other(holder)
			if towards == "holder" {
				from, to = to, from
			}
			start := time.Now()
			c.must(c.Cut(lab.OneWay(from, to)...))
			r := c.watch(start, 4*c.TTL)
			note("one direction cut, "+towards+" is deaf", c.TTL, r)
			for _, node := range []string{"db1", "db2"} {
				if s := c.status(node); len(s.Fences) > 0 {
					t.Errorf("a healthy node was shot: %+v", s.Fences)
				}
				if !c.Powered(node) {
					t.Errorf("%s has no power", node)
				}
			}
			c.must(c.Heal())
			c.whole()
		})
	}
}

func TestLosingTheQuorum(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newCluster(t)
	before, holder := c.epoch("db1"), c.holder()
	from := time.Now()
	c.must(c.PowerOff("arb"))
	r := c.watch(from, 2*c.TTL)
	note("arbiter dead", c.TTL, r)
	c.nothingMoved(r, holder, before)

	c.must(c.PowerOff(lab.Other(holder)))
	from = time.Now()
	c.silent()
	r = c.watch(from, 3*c.TTL)
	note("arbiter and backup dead: nobody may hold it", c.TTL, r)
	c.goneByDeadline(r, holder)
	if len(c.judge.Holders()) > 0 {
		t.Errorf("%v answers without a quorum", c.judge.Holders())
	}
	if s := c.status(holder); s.Quorum || len(s.Fences) > 0 {
		t.Errorf("one of three says: quorum %v, fences %+v", s.Quorum, s.Fences)
	}

	c.must(c.PowerOn("arb"))
	c.answers(holder)
	c.must(c.PowerOn(lab.Other(holder)))
	c.whole()
}

func TestLeaderKilled(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newCluster(t, noFailsafe) // promises would hide a slow election
	before, holder := c.epoch("db1"), c.holder()
	// The leader is steered away from the holder: its crash should cost no election.
	s := c.says(holder, func(s api.Status) bool { return s.Leader != "" && s.Leader != holder })
	from := time.Now()
	c.must(c.Kill(s.Leader))
	r := c.watch(from, 3*c.TTL)
	note("leader of the ledger killed", c.TTL, r)
	c.nothingMoved(r, holder, before)
	if now := c.status(holder); !now.Quorum || now.Leader == s.Leader {
		t.Errorf("quorum %v, leader %s (killed: %s)", now.Quorum, now.Leader, s.Leader)
	}
}

// The switch loses its power for longer than a lease lasts. Nobody is at fault, so nobody is shot when it is back:
// the former holder has the time to say that it let go.
func TestNetworkDownAndBack(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newCluster(t)
	var all []lab.Cut
	for _, n := range []string{"db1", "db2", "arb"} {
		all = append(all, c.FromPeers(n)...)
	}
	for range 2 {
		from := time.Now()
		c.must(c.Cut(all...))
		c.silent()
		c.watch(time.Now(), 2*c.TTL)
		c.must(c.Heal())
		c.whole()
		note("network down for "+time.Since(from).Round(time.Second).String(), c.TTL, c.judge.Report(from, time.Now()))
		c.nobodyShot()
	}
}

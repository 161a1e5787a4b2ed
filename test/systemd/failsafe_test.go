package systemd

import (
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestSharedArbiterIsAway has a pair outlive its ledger with the files that init wrote.
func TestSharedArbiterIsAway(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.PostgreSQL))
	t.Parallel()
	s := newSite(t, engineOf(nspawn.PostgreSQL))
	for _, step := range []func(*site){(*site).installWithSharedArbiter, (*site).makePair, (*site).loseArbiter, (*site).cutPrimary} {
		s.play(t, step)
	}
}

func (s *site) installWithSharedArbiter() {
	s.followREADMEWith(
		"/usr/sbin/solevip init", "/usr/sbin/solevip init --cluster quorum --arbiters-only --arbiters arb=10.0.0.7\n/usr/sbin/solevip init",
		"--arbiters arb=10.0.0.7", "--shared-arbiters 10.0.0.7 --shared-ca quorum/ca",
		"/usr/sbin/solevip apply orders",
		"/usr/sbin/solevip apply quorum --user root --package solevip_*.deb\n/usr/sbin/solevip apply orders")
}

func (s *site) loseArbiter() {
	const ttl = 3 * time.Second
	before := s.awaitPair()
	first, _, _ := s.client.progress()
	s.must(s.lab.PowerOff("arb"))
	s.await("both members report the hold", func() error {
		return s.onAll(members, "solevip status | grep 'is up on .*; no failover is possible: .* keeps serving in failsafe mode'")
	})
	time.Sleep(10 * ttl)
	s.awaitWrites()
	s.t.Log(s.run(before.primary, "solevip status"))
	s.must(s.lab.PowerOn("arb"))
	s.await("a failover is possible", func() error { return s.onAll(members, "solevip status --require-failover") })

	if after := s.awaitPair(); after != before {
		s.t.Errorf("the pair went from %+v to %+v", before, after)
	}
	last, acknowledged, err := s.client.progress()
	for row := first; row < last; row++ {
		if !slices.Contains(acknowledged, row) {
			s.t.Fatalf("row %d was not acknowledged: %v", row, err)
		}
	}
}

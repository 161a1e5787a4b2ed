package recipes_test

import (
	"testing"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// onlyClusterPort is an arbiter's firewall that passes nothing but the port that the recipe names.
const onlyClusterPort = `nft -f - <<END
table inet recipe {
	chain in { type filter hook input priority 0; policy drop; iif lo accept; tcp dport 7420 accept; tcp sport 7420 accept; }
}
END`

func TestTwoServersAndAnArbiter(t *testing.T) {
	tier.Long(t)
	own, _ := initCommands(t)
	s := newSite(t, own, lab.Options{})
	s.do("arb", onlyClusterPort)
	s.must(s.Up())
	s.survivesTheLossOf(s.awaitReady())
	s.neverHeld("arb", s.since)
}

func TestTwoServersAndASharedQuorum(t *testing.T) {
	tier.Long(t)
	_, shared := initCommands(t)
	s := newSite(t, shared, lab.Options{ThreeArbiters: true})
	s.must(s.Up())
	s.awaitReady()
	s.must(s.PowerOff("arb"))
	s.survivesTheLossOf(s.awaitReady())
}

func (s *site) survivesTheLossOf(holder string) {
	s.t.Helper()
	s.must(s.PowerOff(holder))
	s.awaitHolder(lab.Other(holder))
}

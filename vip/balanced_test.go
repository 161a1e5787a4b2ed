package vip

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

// test/balancing shows the same with IPVS, which this kernel may lack.
func TestMarkedPacketsPassOnlyWithAPermit(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	with, own := netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("127.0.0.7")
	group := func(o *Options) {
		o.Addresses = map[string][]Address{"web": {{Prefix: netip.PrefixFrom(with, 32), Interface: "inner"}}}
	}
	s.container()
	s.onNode("nft", "table inet marks { chain in { type filter hook input priority mangle; ip daddr 127.0.0.7 meta mark set 7; }; }")
	k := s.kernel(group, func(o *Options) { o.Balanced = Balanced{Marks: []Mark{{7, with}}, NAT: []netip.Addr{with}} })
	passes := func() bool { return s.pings(s.node, own) }
	if passes() {
		t.Error("they pass before the permit")
	}
	s.bind(k, "web", time.Minute)
	within(t, time.Minute, "they pass with the permit", passes)
	if rules := s.onNode("nft", "list", "ruleset"); !strings.Contains(rules, "chain balancedout") {
		t.Errorf("replies are not guarded:\n%s", rules)
	}
	if err := k.Unbind("web"); err != nil || passes() {
		t.Errorf("they pass after the permit (%v)", err)
	}

	k.Close()
	s.kernel(group)
	if rules := s.onNode("nft", "list", "ruleset"); strings.Contains(rules, "chain balanced") {
		t.Errorf("the chains outlive their virtual servers:\n%s", rules)
	}
}

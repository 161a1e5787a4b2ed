package vip

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mdlayher/ndp"
	"github.com/vishvananda/netlink"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// Every layer of the guard is enough alone: with all other chains emptied, an address without a permit that
// something else put on the link stays silent.
func TestEachLayerOfTheGuardIsEnough(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	chains := []string{"inet prerouting", "inet input", "inet output", "arp input", "arp output"}
	for _, tt := range []struct {
		layer    string
		addr     netip.Addr
		resolves bool // the layer must keep the address from being resolved, too
		echoes   bool // the layer must keep echo requests unanswered
	}{
		{"inet prerouting", vip4, false, true},
		{"inet input", vip4, false, true},
		{"inet output", vip4, false, true},
		{"arp input", vip4, true, false},
		{"arp output", vip4, true, false},
		{"inet prerouting", vip6, false, true},
		{"inet input", vip6, true, true},
		{"inet output", vip6, true, true},
		{"inet prerouting", vipLocal, false, true},
		{"inet input", vipLocal, true, true},
		{"inet output", vipLocal, true, true},
	} {
		t.Run(fmt.Sprintf("%s, %v", tt.layer, tt.addr), func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			s.kernel(shared, dual)
			for _, chain := range chains {
				if chain != tt.layer {
					s.onNode(append([]string{"nft", "flush", "chain"}, strings.Fields(strings.Replace(chain, " ", " solevip_test ", 1))...)...)
				}
			}
			args := []string{"ip", "-n", s.node, "addr", "add", tt.addr.String(), "dev", "wire"}
			if tt.addr.Is6() {
				args = append(args, "nodad")
			}
			s.run(args...)
			p := s.probe(tt.addr)
			within(t, patience, "the answers that this layer lets through", func() bool {
				resolved, echoed := p.answers()
				return (tt.resolves || resolved > 0) && (tt.echoes || echoed > 0)
			})
			p.outlast(s.now())
			p.halt()
			resolved, echoed := p.answers()
			if (resolved > 0) == tt.resolves {
				t.Errorf("resolved %d times; want silence: %v", resolved, tt.resolves)
			}
			if (echoed > 0) == tt.echoes {
				t.Errorf("echoed %d times; want silence: %v", echoed, tt.echoes)
			}
		})
	}
}

// Whoever lists the machine's rules sees ours among them: nft gives up on a rule that it has no words for.
func TestGuardCanBeListed(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	s.firewall()
	k := s.kernel(virtual, func(o *Options) {
		o.Addresses["db"][0].Deaf = true
		o.Addresses["db"] = append(o.Addresses["db"], Address{Prefix: netip.PrefixFrom(vipLocal, 64), Interface: "vrrp.50", Deaf: true})
	})
	s.bind(k, "db", time.Minute)
	out := s.onNode("nft", "list", "ruleset")
	for _, rule := range []string{
		"iifname @gated iifname != @open", "ip daddr @guarded4 ip daddr != @live4", "arp saddr ip @guarded4 arp saddr ip != @live4", "ip daddr @deaf4",
		`elements = { "vrrp.50" }`, `elements = { "vrrp.50" . fe80::100 }`, "iifname . ip6 daddr @guarded6local iifname . ip6 daddr != @live6local", "iifname . ip6 daddr @deaf6local",
		"@th,0,8 0x87 @th,64,128 @guardedtarget @th,64,128 != @livetarget meta l4proto ipv6-icmp", // in this order for nft 1.0.9 and later
		"ct status ! snat,dnat accept", "ct original ip daddr @guarded4 ct original ip daddr != @live4 ct original ip daddr != @lenient4", "ct reply ip6 daddr @guarded6",
	} {
		if !strings.Contains(out, rule) {
			t.Errorf("no rule %q in:\n%s", rule, out)
		}
	}
}

// What the kernel and other programs say of their own accord is stopped as well.
func TestGuardStopsUnaskedClaims(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	s.kernel()
	four, six := s.probe(vip4), s.probe(vip6)
	s.onNode("sysctl", "-qw", "net.ipv4.conf.wire.arp_notify=1", "net.ipv6.conf.wire.ndisc_notify=1")
	s.run("ip", "-n", s.node, "addr", "add", vip4.String(), "dev", "wire")
	s.run("ip", "-n", s.node, "link", "set", "wire", "down")
	s.run("ip", "-n", s.node, "link", "set", "wire", "up") // the kernel announces its addresses
	s.run("ip", "-n", s.node, "addr", "add", "fd99::1/64", "dev", "wire", "nodad")
	s.run("ip", "-n", s.node, "addr", "add", vip6.String(), "dev", "wire", "nodad")
	within(t, patience, "the cable works again", func() bool {
		return s.serves(s.node, client4) && s.serves(s.client, netip.MustParseAddr("fd99::1"))
	})
	claim := must(ndp.MarshalMessage(&ndp.NeighborAdvertisement{Override: true, TargetAddress: vip6}))
	s.inside(s.nodeFile, func() {
		raw, err := net.ListenPacket("ip6:ipv6-icmp", "fd99::1")
		if err != nil {
			t.Error(err)
			return
		}
		defer raw.Close()
		_, _ = raw.WriteTo(claim, &net.IPAddr{IP: client6.AsSlice()}) // refused by the guard with EPERM
	})
	from := s.now()
	four.outlast(from)
	six.outlast(from)
	four.halt()
	six.halt()
	if four.last() > 0 || six.last() > 0 {
		t.Errorf("claims were heard, the last at %v (IPv4), %v (IPv6)", four.last(), six.last())
	}
}

// The guard is about what ends or begins on this node: traffic that it routes to the holder passes,
// also if it says that it comes from the node.
func TestRoutedTrafficPasses(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, rules := range map[string]string{
		"as it is":    "add table ip nat",
		"masqueraded": "add table ip nat; add chain ip nat after { type nat hook postrouting priority 100; }; add rule ip nat after oifname wire masquerade",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			s.container()
			s.onNode("nft", rules)
			s.firewall()
			s.kernel()
			if !strings.Contains(s.onNode("nft", "list", "ruleset"), "ct original ip daddr @guarded4") {
				t.Error("the guard doesn't go by what connections were before they were translated")
			}
			s.run("ip", "-n", s.client, "route", "add", "10.97.0.0/24", "via", "10.99.0.1")
			s.run("ip", "-n", s.client, "addr", "add", vip4.String()+"/32", "dev", "wire") // the holder
			within(t, patience, "a machine behind the node reaches the holder", func() bool { return s.pings(s.node+"i", vip4) })
		})
	}
}

// Gateways copy tracked connections to each other. With plain VRRP no start, take-over or move deletes them.
func TestLenientAddressKeepsItsTrackedConnections(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	s.firewall()
	s.onNode("sysctl", "-qw", "net.netfilter.nf_conntrack_icmp_timeout=600")
	lenient := func(o *Options) {
		o.Addresses = map[string][]Address{"db": slices.Clone(addrs["db"]), "web": addrs["web"]}
		o.Addresses["db"][0].Lenient = true
	}
	k := s.kernel(lenient)
	s.bind(k, "db", time.Minute)
	s.bind(k, "web", time.Minute)
	within(t, patience, "both answer", func() bool { return s.pings(s.client, vip4) && s.pings(s.client, spare4) })
	s.must(k.Unbind("db", "web"))
	s.must(k.Close()) // waits for the deletion
	k = s.kernel(lenient)
	s.must(k.Sweep(nil))
	s.bind(k, "db", time.Minute)
	tracked := map[string]bool{}
	for _, f := range must(s.conntrack().ConntrackTableList(netlink.ConntrackTable, netlink.FAMILY_V4)) {
		tracked[f.Forward.DstIP.String()] = true
	}
	if !tracked[vip4.String()] || tracked[spare4.String()] {
		t.Errorf("connections to %v are tracked; want those to %v, and none to %v", tracked, vip4, spare4)
	}
}

// Connections that the firewall tracks are forgotten with the address.
func TestTrackedConnectionsAreForgotten(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	s.onNode("nft", "add table inet fw; add chain inet fw in { type filter hook input priority 0; }; add rule inet fw in ct state established accept")
	tracked := func() string { return s.onNode("sh", "-c", "cat /proc/net/nf_conntrack 2>/dev/null || echo none") }
	if strings.TrimSpace(tracked()) == "none" {
		need.Missing(t, "needs /proc/net/nf_conntrack to look at")
	}
	s.bind(k, "db", time.Minute)
	s.talk(vip4)
	other, _ := s.talk(netip.MustParseAddr("10.99.0.1"))
	if !strings.Contains(tracked(), "dst="+vip4.String()) {
		t.Fatalf("nothing is tracked:\n%s", tracked())
	}
	if err := k.Unbind("db"); err != nil {
		t.Fatal(err)
	}
	within(t, patience, "nothing of the address is tracked", func() bool { return !strings.Contains(tracked(), vip4.String()) })
	out := tracked()
	port := fmt.Sprintf("sport=%d", other.LocalAddr().(*net.TCPAddr).Port)
	if !slices.ContainsFunc(strings.Split(out, "\n"), func(line string) bool { return strings.Contains(line, port) }) {
		t.Errorf("another address's connection was forgotten, too:\n%s", out)
	}
}

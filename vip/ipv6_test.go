package vip

import (
	"bytes"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/mdlayher/ndp"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/vip/internal/header"
)

var vipLocal = netip.MustParseAddr("fe80::100")

// dual is a group with an address of each kind.
func dual(o *Options) {
	o.Addresses = map[string][]Address{"db": {
		{Prefix: netip.PrefixFrom(vip4, 24), Interface: "wire"},
		{Prefix: netip.PrefixFrom(vipLocal, 64), Interface: "wire"},
		{Prefix: netip.PrefixFrom(vip6, 64), Interface: "wire"},
	}}
}

// The announcement is an unsolicited neighbour advertisement that overrides (RFC 4861 §7.2.6), and it says that the
// node is a router where it is one.
func TestAnnouncementOverIPv6(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, r := range []struct {
		name, forwarding string
		router           bool
	}{{"host", "0", false}, {"router", "1", true}} {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			s.onNode("sysctl", "-qw", "net.ipv6.conf.wire.forwarding="+r.forwarding)
			k := s.kernel(dual)
			fd := 0
			s.inside(s.clientFile, func() { fd = packetSocket(t) })
			defer unix.Close(fd)
			s.bind(k, "db", time.Minute)
			if err := k.Announce(t.Context(), "db"); err != nil {
				t.Fatal(err)
			}
			heard := map[netip.Addr]bool{}
			frame := make([]byte, 2048)
			within(t, patience, "one for each address", func() bool {
				n, _, err := unix.Recvfrom(fd, frame, 0)
				if err == nil && s.advertised(frame[:n], r.router) {
					heard[netip.AddrFrom16([16]byte(frame[22:38]))] = true
				}
				return heard[vipLocal] && heard[vip6]
			})
		})
	}
}

// advertised reports whether a frame is a neighbour advertisement to all nodes, and holds it to what it must be.
func (s *stage) advertised(frame []byte, router bool) bool {
	s.t.Helper()
	const headers = 14 + 40
	if len(frame) < headers+24 || frame[12] != 0x86 || frame[13] != 0xdd || frame[20] != unix.IPPROTO_ICMPV6 || frame[headers] != header.NeighbourAdvertise {
		return false
	}
	from, to := netip.AddrFrom16([16]byte(frame[22:38])), netip.AddrFrom16([16]byte(frame[38:54]))
	if from != vipLocal && from != vip6 || to != netip.IPv6LinkLocalAllNodes() {
		return false // the kernel's own
	}
	m, err := ndp.ParseMessage(frame[headers:])
	if err != nil {
		s.t.Fatal(err)
	}
	na := m.(*ndp.NeighborAdvertisement)
	var mac string
	for _, o := range na.Options {
		if l, is := o.(*ndp.LinkLayerAddress); is && l.Direction == ndp.Target {
			mac = l.Addr.String()
		}
	}
	switch {
	case na.TargetAddress != from || !na.Override || na.Solicited || na.Router != router || mac != s.nodeMAC.String():
		s.t.Fatalf("from %v: %+v", from, na)
	case frame[21] != 255 || !bytes.Equal(frame[:6], []byte{0x33, 0x33, 0, 0, 0, 1}):
		s.t.Fatalf("hop limit %d, to %x", frame[21], frame[:6])
	}
	return true
}

// A link-local address, as every IPv6 virtual router has one, is held and kept off like the others, and is used at once:
// nobody waits for duplicate address detection.
func TestLinkLocalAddress(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(dual)
	pings := s.asksFor(s.client)
	within(t, patience, "the client has a link-local address to ask from", func() bool {
		out := s.run("ip", "-n", s.client, "-6", "addr", "show", "dev", "wire", "scope", "link")
		return strings.Contains(out, "fe80") && !strings.Contains(out, "tentative")
	})
	// Something else put it there: nobody hears of it.
	s.run("ip", "-n", s.node, "addr", "add", vipLocal.String()+"/128", "dev", "wire", "nodad")
	for range 3 {
		if pings() {
			t.Fatal("answers without a permit")
		}
	}
	s.bind(k, "db", time.Minute)
	if out := s.run("ip", "-n", s.node, "addr", "show", "to", vipLocal.String()); !strings.Contains(out, "nodad") || strings.Contains(out, "tentative") {
		t.Errorf("bound as:\n%s", out)
	}
	within(t, patience, "it answers", pings)
	until := s.bind(k, "db", 500*time.Millisecond).Until()
	within(t, patience, "the permit is over", func() bool { return s.now() > until })
	if err := k.Announce(t.Context(), "db"); !errors.Is(err, ErrNoPermit) {
		t.Errorf("announced after the permit's end: %v", err)
	}
	for range 3 {
		if pings() {
			t.Fatal("answers after the permit's end")
		}
	}
}

// second gives the node another link, called side, and returns a way to ask from there for the link-local address.
func (s *stage) second() (asks func() bool) {
	s.t.Helper()
	inner := s.node + "i"
	s.run("ip", "netns", "add", inner)
	s.t.Cleanup(func() { execute("ip", "netns", "del", inner) })
	s.run("ip", "-n", s.node, "link", "add", "side", "type", "veth", "peer", "name", "wire", "netns", inner)
	s.run("ip", "-n", s.node, "link", "set", "side", "up")
	s.run("ip", "-n", inner, "link", "set", "wire", "up")
	s.run("ip", "-n", inner, "addr", "add", "fe80::2/64", "dev", "wire", "nodad")
	return s.asksFor(inner)
}

// asksFor is a ping of the link-local address from a namespace.
func (s *stage) asksFor(ns string) func() bool {
	return func() bool {
		s.run("ip", "-n", ns, "neigh", "flush", "dev", "wire")
		return succeeds("ip", "netns", "exec", ns, "ping", "-n", "-c1", "-W0.3", vipLocal.String()+"%wire")
	}
}

func (s *stage) on(link string) bool {
	return strings.Contains(s.run("ip", "-n", s.node, "addr", "show", "dev", link), vipLocal.String()+"/")
}

// Bridges for containers and virtual machines commonly have fe80::1, too: what isn't on the configured link is none of ours.
func TestLinkLocalAddressOfOtherLinksIsLeftAlone(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	asks := s.second()
	s.run("ip", "-n", s.node, "addr", "add", vipLocal.String()+"/64", "dev", "side", "nodad")
	within(t, patience, "it answers before there is a daemon", asks)
	k := s.kernel(dual, func(o *Options) { o.Addresses["db"][1].Deaf = true })
	for _, step := range []struct {
		name string
		does func() error
	}{
		{"swept", func() error { return k.Sweep(nil) }},
		{"reconciled", func() error { _, err := k.Reconcile(); return err }},
		{"bound", func() error { return k.Bind(s.permit("db", time.Minute)) }},
		{"unbound", func() error { return k.Unbind("db") }},
	} {
		if err := step.does(); err != nil || !s.on("side") {
			t.Fatalf("%s (%v): still on the other link: %v", step.name, err, s.on("side"))
		}
		within(t, patience, step.name+": it answers on the other link", asks)
	}
}

func TestOneLinkLocalAddressOnTwoLinks(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	side, wire := s.second(), s.asksFor(s.client)
	k := s.kernel(func(o *Options) {
		o.Addresses = map[string][]Address{}
		for group, link := range map[string]string{"db": "wire", "web": "side"} {
			o.Addresses[group] = []Address{{Prefix: netip.PrefixFrom(vipLocal, 64), Interface: link}}
		}
	})
	s.bind(k, "db", time.Minute)
	s.run("ip", "-n", s.node, "addr", "add", vipLocal.String()+"/128", "dev", "side", "nodad") // somebody else does
	within(t, patience, "the one that is up answers", wire)
	for range 3 {
		if side() {
			t.Fatal("the other one answers without a permit")
		}
	}
	if changes := s.reconcile(k); len(changes) != 1 || changes[0].Group != "web" || s.on("side") {
		t.Errorf("changes %v; still there: %v", changes, s.on("side"))
	}
	s.bind(k, "web", time.Minute)
	within(t, patience, "both answer", func() bool { return side() && wire() })
	if changes := s.reconcile(k); len(changes) > 0 {
		t.Errorf("changes %v with all as it should be", changes)
	}
	if err := k.Unbind("db"); err != nil {
		t.Fatal(err)
	}
	if !s.on("side") || s.on("wire") || wire() {
		t.Errorf("with one group down: on its link %v, on the other's %v", s.on("wire"), s.on("side"))
	}
	within(t, patience, "the other one still answers", side)
}

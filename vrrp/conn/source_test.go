package conn_test

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/vrrp/conn"
)

func TestSourceOfAnotherInterface(t *testing.T) {
	tier.Lab(t)
	l := newLink(t)
	for _, x := range []struct {
		source, peer netip.Addr
		host         string
	}{
		{netip.MustParseAddr("198.51.100.1"), right, "198.51.100.1/32"},
		{netip.MustParseAddr("2001:db8:ff::1"), global2, "2001:db8:ff::1/128"},
	} {
		six, a := x.source.Is6(), advert(7)
		if six {
			a = advert6(7)
		}
		addAddress(t, l.a, "lo", x.host)
		command(t, "ip", "-n", l.b, "route", "add", x.host, "dev", "right")
		from := listen(t, l.a, conn.Options{Interface: "left", IPv6: six, Source: x.source, Peers: []netip.Addr{x.peer}})
		to := listen(t, l.b, conn.Options{Interface: "right", IPv6: six, Peers: []netip.Addr{x.source}})
		if err := from.Send(a); err != nil {
			t.Fatal(err)
		}
		if got := to.next(t); got.From != x.source {
			t.Errorf("heard %+v, want it from %v", got, x.source)
		}
	}
}

func TestSourcesThatNoOtherInterfaceProvides(t *testing.T) {
	tier.Lab(t)
	l := newLink(t)
	addAddress(t, l.a, "lo", "fe80::9/64")
	addAddress(t, l.a, "lo", "198.51.100.1/32")
	for name, o := range map[string]conn.Options{
		"link-local": {IPv6: true, Source: netip.MustParseAddr("fe80::9"), Peers: []netip.Addr{right6}},
		"loopback":   {Source: netip.MustParseAddr("127.0.0.1"), Peers: []netip.Addr{right}},
		"not chosen": {Source: netip.MustParseAddr("198.51.100.1"), SourceOnInterface: true, Peers: []netip.Addr{right}},
		"virtual":    {Source: netip.MustParseAddr("198.51.100.1"), Virtual: []netip.Addr{netip.MustParseAddr("198.51.100.1")}},
	} {
		o.Interface = "left"
		within(t, l.a, func() error {
			c, err := conn.Listen(o)
			if !errors.Is(err, conn.ErrNoSource) {
				t.Errorf("%s: %v", name, err)
			}
			if err == nil {
				return c.Close()
			}
			return nil
		})
	}
}

func TestSharedPeers(t *testing.T) {
	tier.Lab(t)
	l := newLink(t)
	all := []netip.Addr{left, right2}
	a := listen(t, l.a, conn.Options{Interface: "left", Peers: all, SharedPeers: true})
	b := listen(t, l.b, conn.Options{Interface: "right", Peers: all, SharedPeers: true})
	if err := b.Send(advert(7)); err != nil {
		t.Fatal(err)
	}
	if got := a.next(t); got.From != right2 {
		t.Errorf("heard %+v, want it from the listed address and not from the interface's first", got)
	}
	if s := b.Stats(); s.Sent != 1 {
		t.Errorf("b sent %d packets to its one peer", s.Sent)
	}
}

// The peer would drop adverts from the interface's own address, which isn't listed.
func TestSharedPeersWithAnAddressOnLo(t *testing.T) {
	tier.Lab(t)
	l := newLink(t)
	routed := netip.MustParseAddr("198.51.100.1")
	addAddress(t, l.a, "lo", "198.51.100.1/32")
	command(t, "ip", "-n", l.b, "route", "add", "198.51.100.1/32", "dev", "right")
	all := []netip.Addr{routed, right}
	a := listen(t, l.a, conn.Options{Interface: "left", Peers: all, SharedPeers: true})
	b := listen(t, l.b, conn.Options{Interface: "right", Peers: all, SharedPeers: true})
	if a.Source() != routed {
		t.Fatalf("adverts come from %v, want %v", a.Source(), routed)
	}
	if err := errors.Join(a.Send(advert(7)), b.Send(advert(8))); err != nil {
		t.Fatal(err)
	}
	if atA, atB := a.next(t), b.next(t); atA.From != right || atB.From != routed {
		t.Errorf("a heard %+v, and b %+v", atA, atB)
	}
}

// TestAnySource sends the same packets to a Conn that checks sources and to one that doesn't.
func TestAnySource(t *testing.T) {
	tier.Lab(t)
	l := newLink(t)
	o := conn.Options{Interface: "right", Peers: []netip.Addr{left}, MinTTL: map[netip.Addr]uint8{left: 64}}
	strict := listen(t, l.b, o)
	o.AnySource = true
	lenient := listen(t, l.b, o)
	outsider := netip.MustParseAddr("192.0.2.9")
	for i, p := range []forged{{outsider, right, 63, nil}, {outsider, right, 64, nil}, {left, right2, 255, nil}, {left, right, 255, nil}} {
		var err error
		if p.payload, err = advert(uint8(i+1)).Marshal(p.src, p.dst); err != nil {
			t.Fatal(err)
		}
		forge(t, l.a, "left", p)
	}
	if got := strict.next(t); got.Advert.VRID != 4 {
		t.Errorf("a Conn that checks sources took %+v", got)
	}
	heard := map[uint8]bool{}
	for range 3 { // a packet to another address may wait for ARP, and be overtaken
		heard[lenient.next(t).Advert.VRID] = true
	}
	if heard[1] {
		t.Error("a stranger came from farther away than a peer may")
	}
}

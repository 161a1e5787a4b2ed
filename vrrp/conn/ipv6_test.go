package conn_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/vrrp"
	"github.com/solevip/solevip/vrrp/conn"
)

func TestMulticastOverIPv6(t *testing.T) {
	tier.Lab(t)
	l := newLink(t)
	a := listen(t, l.a, conn.Options{Interface: "left", IPv6: true})
	b := listen(t, l.b, conn.Options{Interface: "right", IPv6: true})
	four := listen(t, l.b, conn.Options{Interface: "right"})
	if a.Source() != left6 || b.Source() != right6 {
		t.Fatalf("sources %v and %v, want the link-local ones", a.Source(), b.Source())
	}
	long := advert6(250) // as long as an advert can be: 4,088 bytes, in fragments
	for i := len(long.Addresses); i < 255; i++ {
		long.Addresses = append(long.Addresses, netip.AddrFrom16([16]byte{0x20, 1, 0xd, 0xb8, 15: byte(i)}))
	}
	var adverts []vrrp.Advert
	for i := range 249 {
		adverts = append(adverts, advert6(uint8(i+1)))
	}
	adverts = append(adverts, long)
	if err := a.Send(adverts...); err != nil {
		t.Fatal(err)
	}
	for _, want := range adverts {
		w := vrrp.Heard{Advert: want, From: left6, To: conn.Group6, Interface: "right"}
		if d := cmp.Diff(w, b.next(t), compareAddrs); d != "" {
			t.Fatal(d)
		}
	}
	if err := b.Send(advert6(1)); err != nil {
		t.Fatal(err)
	}
	if got := a.next(t); got.From != right6 {
		t.Errorf("a heard %+v", got)
	}
	if s := a.Stats(); s.Sent != 250 || s.Received != 1 || s.Dropped[conn.OwnSource] != 0 {
		t.Errorf("a counted %+v", s)
	}
	// The families don't hear each other.
	if s := four.Stats(); s.Received != 0 || s.Dropped[conn.Malformed] != 0 {
		t.Errorf("the IPv4 Conn counted %+v", s)
	}
}

// TestNeighbourWithALinkLocalAddressOfAnotherLink is no loop: containers' bridges commonly have fe80::1, and so have routers.
func TestNeighbourWithALinkLocalAddressOfAnotherLink(t *testing.T) {
	tier.Lab(t)
	l := newLink(t)
	command(t, "ip", "-n", l.b, "link", "add", "inner", "type", "veth", "peer", "name", "outer")
	command(t, "ip", "-n", l.b, "link", "set", "inner", "up")
	addAddress(t, l.b, "inner", left6.String()+"/64")
	a := listen(t, l.a, conn.Options{Interface: "left", IPv6: true})
	b := listen(t, l.b, conn.Options{Interface: "right", IPv6: true})
	if err := a.Send(advert6(1)); err != nil {
		t.Fatal(err)
	}
	if got := b.next(t); got.From != left6 {
		t.Errorf("b heard %+v", got)
	}
}

// TestGroupIsJoined: switches learn by MLD who wants the group, so the kernel must be in it, also after the cable
// was away for a while.
func TestGroupIsJoined(t *testing.T) {
	tier.Lab(t)
	l := newLink(t)
	a := listen(t, l.a, conn.Options{Interface: "left", IPv6: true})
	b := listen(t, l.b, conn.Options{Interface: "right", IPv6: true})
	joined := func() bool {
		out, err := exec.Command("ip", "-n", l.b, "-6", "maddr", "show", "dev", "right").Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(string(out), conn.Group6.String())
	}
	if !joined() {
		t.Error("the kernel isn't in the group")
	}
	command(t, "ip", "-n", l.b, "link", "set", "right", "down")
	command(t, "ip", "-n", l.b, "link", "set", "right", "up")
	awaitUp(t, l.b, "right")
	awaitUp(t, l.a, "left")
	addAddress(t, l.b, "right", "fe80::2/64")
	if !joined() {
		t.Error("the kernel isn't in the group after the link was down")
	}
	if err := errors.Join(a.Send(advert6(1)), b.Send(advert6(2))); err != nil {
		t.Fatal(err)
	}
	if got := b.next(t); got.Advert.VRID != 1 {
		t.Errorf("heard %+v", got)
	}
	if got := a.next(t); got.Advert.VRID != 2 {
		t.Errorf("heard %+v", got)
	}
}

func TestUnicastOverIPv6(t *testing.T) {
	tier.Lab(t)
	rows := []struct {
		name     string
		from, to netip.Addr
	}{
		{"between global addresses", global1, global2},
		{"between link-local addresses", left6, right6},
	}
	for _, r := range rows {
		t.Run(r.name, func(t *testing.T) {
			l := newLink(t)
			a := listen(t, l.a, conn.Options{Interface: "left", IPv6: true, Peers: []netip.Addr{r.to}})
			b := listen(t, l.b, conn.Options{Interface: "right", IPv6: true, Source: r.to, Peers: []netip.Addr{r.from}})
			if err := a.Send(advert6(7)); err != nil {
				t.Fatal(err)
			}
			want := vrrp.Heard{Advert: advert6(7), From: r.from, To: r.to, Interface: "right"}
			if d := cmp.Diff(want, b.next(t), compareAddrs); d != "" {
				t.Error(d)
			}
			if err := b.Send(advert6(7)); err != nil {
				t.Fatal(err)
			}
			if got := a.next(t); got.From != r.to {
				t.Errorf("a heard %+v", got)
			}
		})
	}
}

// TestSourceIsNoVirtualAddress: a virtual address that is up already, as after a restart, is newer than the node's
// own, and the kernel lists it first.
func TestSourceIsNoVirtualAddress(t *testing.T) {
	tier.Lab(t)
	l := newLink(t)
	addAddress(t, l.b, "right", "fe80::50/128")
	addAddress(t, l.b, "right", "fe80::1:0/128")
	b := listen(t, l.b, conn.Options{Interface: "right", IPv6: true, Virtual: vips6})
	if b.Source() != right6 {
		t.Errorf("source %v, want %v: the least that isn't virtual", b.Source(), right6)
	}
	// Others send from it, and are heard while it is up here, too: FRR does, where it is the only link-local one.
	foreign, err := advert6(50).Marshal(vips6[0], conn.Group6)
	if err != nil {
		t.Fatal(err)
	}
	forge6(t, l.a, "left", forged{vips6[0], conn.Group6, 255, foreign})
	if got := b.next(t); got.From != vips6[0] {
		t.Errorf("heard %+v", got)
	}
}

func TestDropsOverIPv6(t *testing.T) {
	tier.Lab(t)
	l := newLink(t)
	unicast := listen(t, l.b, conn.Options{Interface: "right", IPv6: true, Source: global2, Peers: []netip.Addr{global1}})
	group := listen(t, l.b, conn.Options{Interface: "right", IPv6: true})
	outsider := netip.MustParseAddr("2001:db8:1::9")
	good := func(src, dst netip.Addr) []byte {
		b, err := advert6(50).Marshal(src, dst)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	broken := good(left6, conn.Group6)
	broken[2]++ // the checksum is wrong now
	forge6(t, l.a, "left",
		forged{left6, conn.Group6, 254, good(left6, conn.Group6)},
		forged{left6, conn.Group6, 255, broken},
		forged{left6, conn.Group6, 255, broken[:5]},
		forged{right6, conn.Group6, 255, good(right6, conn.Group6)},
		forged{global1, global2, 254, good(global1, global2)},
		forged{outsider, global2, 255, good(outsider, global2)},
		// A checksum with another destination's pseudo-header.
		forged{global1, global2, 255, good(global1, conn.Group6)},
		forged{global1, global2, 255, good(global1, global2)},
		forged{left6, conn.Group6, 255, good(left6, conn.Group6)},
	)
	for _, c := range []*listener{unicast, group} {
		if got := c.next(t); got.Advert.VRID != 50 {
			t.Errorf("let pass %+v", got)
		}
	}
	want := map[conn.Reason]uint64{conn.WrongTTL: 1, conn.Malformed: 2, conn.OwnSource: 1, conn.NotPeer: 0, conn.Elsewhere: 4}
	if d := cmp.Diff(want, group.Stats().Dropped); d != "" {
		t.Errorf("multicast dropped (-want +got):\n%s\n%s", d, group.log)
	}
	want = map[conn.Reason]uint64{conn.WrongTTL: 1, conn.Malformed: 1, conn.OwnSource: 0, conn.NotPeer: 1}
	got := unicast.Stats().Dropped
	delete(got, conn.Elsewhere) // who joined the group decides whether the kernel hands over multicasts
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("unicast dropped (-want +got):\n%s\n%s", d, unicast.log)
	}
}

// TestHopsCanBeAllowed: peers behind a router arrive with less than 255, and how much less is taken is each peer's.
func TestHopsCanBeAllowed(t *testing.T) {
	tier.Lab(t)
	for _, six := range []bool{false, true} {
		l := newLink(t)
		from, to, a := left, right, advert(50)
		send := forge
		if six {
			from, to, a, send = global1, global2, advert6(50), forge6
		}
		b := listen(t, l.b, conn.Options{
			Interface: "right", IPv6: six, Source: to, Peers: []netip.Addr{from}, MinTTL: map[netip.Addr]uint8{from: 64},
		})
		good, err := a.Marshal(from, to)
		if err != nil {
			t.Fatal(err)
		}
		send(t, l.a, "left", forged{from, to, 63, good}, forged{from, to, 64, good}, forged{from, to, 255, good})
		b.next(t)
		b.next(t)
		if n := b.Stats().Dropped[conn.WrongTTL]; n != 1 {
			t.Errorf("IPv6 %v: dropped %d for their TTL, want that with 63", six, n)
		}
		sender := listen(t, l.a, conn.Options{Interface: "left", IPv6: six, Source: from, Peers: []netip.Addr{to}, TTL: 63})
		if err := errors.Join(sender.Send(a), sender.Send(a)); err != nil {
			t.Fatal(err)
		}
		send(t, l.a, "left", forged{from, to, 64, good})
		b.next(t)
		if n := b.Stats().Dropped[conn.WrongTTL]; n != 3 {
			t.Errorf("IPv6 %v: dropped %d for their TTL, want two more of 63", six, n)
		}
	}
}

// TestWiresharkAgreesOverIPv6 has tcpdump catch what we send and tshark take it apart.
func TestWiresharkAgreesOverIPv6(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "tcpdump", "tshark")
	l := newLink(t)
	file := filepath.Join(t.TempDir(), "adverts.pcap")
	caught := capture(t, l.b, "right", file, 3, "ip6 proto 112")
	group := listen(t, l.a, conn.Options{Interface: "left", IPv6: true})
	unicast := listen(t, l.a, conn.Options{Interface: "left", IPv6: true, Peers: []netip.Addr{global2}, TTL: 64})
	farewell := advert6(4)
	farewell.Priority = vrrp.PriorityReleased
	if err := errors.Join(group.Send(advert6(4), farewell), unicast.Send(advert6(5))); err != nil {
		t.Fatal(err)
	}
	if err := caught.Wait(); err != nil {
		t.Fatalf("tcpdump: %v", err)
	}
	want := []string{
		"fe80::1|ff02::12|255|0x000000c0|3|4|100|2|100|1|fe80::50,2001:db8::50",
		"fe80::1|ff02::12|255|0x000000c0|3|4|0|2|100|1|fe80::50,2001:db8::50",
		"2001:db8:1::1|2001:db8:1::2|64|0x000000c0|3|5|100|2|100|1|fe80::50,2001:db8::50",
	}
	got := dissect(t, file, "", "ipv6.src", "ipv6.dst", "ipv6.hlim", "ipv6.tclass", "vrrp.version", "vrrp.virt_rtr_id", "vrrp.prio",
		"vrrp.addr_count", "vrrp.short_adver_int", "vrrp.checksum.status", "vrrp.ipv6_addr")
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

// forge6 sends packets with any source and hop limit; our own sockets don't send such.
func forge6(t *testing.T, ns, device string, packets ...forged) {
	t.Helper()
	within(t, ns, func() error {
		lc := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
			var err error
			outer := raw.Control(func(fd uintptr) {
				err = os.NewSyscallError("freebind", unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_FREEBIND, 1))
			})
			return errors.Join(outer, err)
		}}
		c, err := lc.ListenPacket(context.Background(), "ip6:112", "::")
		if err != nil {
			return err
		}
		defer c.Close()
		ifi, err := net.InterfaceByName(device)
		if err != nil {
			return err
		}
		raw := ipv6.NewPacketConn(c)
		for _, p := range packets {
			to := &net.IPAddr{IP: p.dst.AsSlice(), Zone: device}
			how := &ipv6.ControlMessage{Src: p.src.AsSlice(), IfIndex: ifi.Index, HopLimit: p.ttl}
			if _, err := raw.WriteTo(p.payload, how, to); err != nil {
				return err
			}
		}
		return nil
	})
}

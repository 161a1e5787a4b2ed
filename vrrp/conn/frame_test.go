package conn_test

import (
	"net"
	"net/netip"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/vrrp"
	"github.com/solevip/solevip/vrrp/conn"
)

// TestAdvertsFromTheVirtualMAC has tcpdump catch what is sent with a virtual router's MAC address, tshark take it apart,
// and another Conn hear it: but for the source it is like any other advert (RFC 9568 section 7.2).
func TestAdvertsFromTheVirtualMAC(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "tcpdump", "tshark")
	l := newLink(t)
	file := filepath.Join(t.TempDir(), "adverts.pcap")
	caught := capture(t, l.b, "right", file, 4, "ip proto 112 or ip6 proto 112")
	mac4, mac6 := net.HardwareAddr{0, 0, 0x5e, 0, 1, 7}, net.HardwareAddr{0, 0, 0x5e, 0, 2, 7}
	send := func(six bool, mac net.HardwareAddr, a vrrp.Advert) {
		from := listen(t, l.a, conn.Options{Interface: "left", IPv6: six, Frames: true})
		to := listen(t, l.b, conn.Options{Interface: "right", IPv6: six})
		if err := from.SendAs(mac, a); err != nil {
			t.Fatal(err)
		}
		if err := from.Send(a); err != nil {
			t.Fatal(err)
		}
		as, plain := to.next(t), to.next(t)
		if d := cmp.Diff(plain, as, compareAddrs); d != "" {
			t.Errorf("they differ (-plain +virtual):\n%s", d)
		}
		if s := from.Stats(); s.Sent != 2 || s.Received != 0 {
			t.Errorf("counted %+v", s)
		}
	}
	send(false, mac4, advert(7))
	send(true, mac6, advert6(7))
	if err := caught.Wait(); err != nil {
		t.Fatalf("tcpdump: %v", err)
	}
	want4, want6 := "|0x0800|01:00:5e:00:00:12|224.0.0.18|255|0xc0|1||||1", "|0x86dd|33:33:00:00:00:12|||||ff02::12|255|0x000000c0|1"
	got := dissect(t, file, "frame.number == 1 || frame.number == 3", "eth.src", "eth.type", "eth.dst", "ip.dst", "ip.ttl", "ip.dsfield", "ip.checksum.status",
		"ipv6.dst", "ipv6.hlim", "ipv6.tclass", "vrrp.checksum.status", "-o ip.check_checksum:TRUE")
	if d := cmp.Diff([]string{mac4.String() + want4, mac6.String() + want6}, got); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
}

// TestVirtualMACNeedsFrames refuses what can't be done.
func TestVirtualMACNeedsFrames(t *testing.T) {
	tier.Lab(t)
	l := newLink(t)
	for name, o := range map[string]conn.Options{
		"not asked for": {Interface: "left"},
		"unicast":       {Interface: "left", Frames: true, Peers: []netip.Addr{right}},
	} {
		if err := listen(t, l.a, o).SendAs(net.HardwareAddr{0, 0, 0x5e, 0, 1, 7}, advert(7)); err == nil {
			t.Errorf("%s: sent", name)
		}
	}
}

// TestLongAdvertsAreStillSent: the kernel sends in fragments what is too long for a frame.
func TestLongAdvertsAreStillSent(t *testing.T) {
	tier.Lab(t)
	l := newLink(t)
	a := listen(t, l.a, conn.Options{Interface: "left", IPv6: true, Frames: true})
	b := listen(t, l.b, conn.Options{Interface: "right", IPv6: true})
	long := advert6(7)
	for i := len(long.Addresses); i < 255; i++ {
		long.Addresses = append(long.Addresses, netip.AddrFrom16([16]byte{0x20, 1, 0xd, 0xb8, 15: byte(i)}))
	}
	if err := a.SendAs(net.HardwareAddr{0, 0, 0x5e, 0, 2, 7}, long); err != nil {
		t.Fatal(err)
	}
	if got := b.next(t); len(got.Advert.Addresses) != 255 {
		t.Errorf("heard %d addresses", len(got.Advert.Addresses))
	}
}

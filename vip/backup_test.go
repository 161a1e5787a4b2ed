package vip

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

// A backup has the link of its virtual router, too, with the same MAC address as the active router's. Adverts from
// that address must reach the backup all the same, or it takes the active router for dead.
func TestABackupHearsItsOwnVirtualMAC(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	s.kernel(virtual)
	s.onClient("ip", "link", "add", "link", "wire", "name", "active", "address", virtualMAC, "type", "macvlan", "mode", "private")
	s.onClient("ip", "link", "set", "active", "up")
	s.onClient("ip", "addr", "add", "10.99.0.77/32", "dev", "active")
	s.onClient("ip", "route", "add", "224.0.0.18", "dev", "active")

	group := &net.UDPAddr{IP: net.IPv4(224, 0, 0, 18), Port: 1112}
	var hears *net.UDPConn
	s.inside(s.open(s.node), func() { hears = must(net.ListenMulticastUDP("udp4", must(net.InterfaceByName("wire")), group)) })
	defer hears.Close()
	var says *net.UDPConn
	s.inside(s.open(s.client), func() {
		says = must(net.DialUDP("udp4", &net.UDPAddr{IP: net.IPv4(10, 99, 0, 77)}, group))
	})
	defer says.Close()
	within(t, patience, "the backup hears the active router", func() bool {
		if _, err := says.Write([]byte("advert")); err != nil {
			t.Fatal(err)
		}
		hears.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
		n, from, err := hears.ReadFromUDP(make([]byte, 100))
		return err == nil && n > 0 && from.IP.Equal(net.IPv4(10, 99, 0, 77))
	})
}

// A daemon of an earlier release left the link in a mode that swallows those adverts. It is changed with the addresses up.
func TestALinkInTheFormerModeIsChangedInPlace(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(virtual)
	s.bind(k, "db", time.Minute)
	index := must(s.index("vrrp.50"))
	s.onNode("ip", "link", "set", "vrrp.50", "type", "macvlan", "mode", "private")
	if err := k.ensureVirtualMACs(k.groups.byName["db"]); err != nil {
		t.Fatal(err)
	}
	if got := s.onNode("ip", "-d", "link", "show", "vrrp.50"); !strings.Contains(got, "mode vepa") {
		t.Errorf("it is still in the former mode: %s", got)
	}
	if !s.has(vip4) || must(s.index("vrrp.50")) != index {
		t.Error("the link was made anew")
	}
}

// index is the number of a link of the node.
func (s *stage) index(name string) (n int, err error) {
	s.inside(s.nodeFile, func() {
		var link *net.Interface
		if link, err = net.InterfaceByName(name); err == nil {
			n = link.Index
		}
	})
	return n, err
}

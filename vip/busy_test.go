package vip

import (
	"net"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestABusyMachineLetsGoAtOnce: with many tracked connections the release of one group must neither take long nor hold up the renewal of
// another.
func TestABusyMachineLetsGoAtOnce(t *testing.T) {
	tier.Long(t)
	s := newStage(t)
	k := s.kernel()
	s.bind(k, "db", time.Minute)
	s.bind(k, "web", time.Minute)
	s.track(100_000, net.IP{10, 60, 0, 1})
	// A renewal that waits for the search is late every time; one that waits for a processor is not.
	for try := 1; ; try++ {
		s.track(1, spare4.AsSlice())
		began := time.Now()
		if err := k.Unbind("web"); err != nil {
			t.Fatal(err)
		}
		released := time.Since(began)
		s.bind(k, "db", time.Minute)
		renewed := time.Since(began)
		s.bind(k, "web", time.Minute) // waits for the end of what its address had
		again := time.Since(began)
		t.Logf("released after %v, another group renewed after %v, bound again after %v", released, renewed, again)
		if renewed <= again/4 {
			break
		}
		if try == 5 {
			t.Fatalf("renewed after %v, when it takes %v to look through all connections", renewed, again)
		}
	}
	flows, err := s.conntrack().ConntrackTableList(netlink.ConntrackTable, unix.AF_INET)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range flows {
		if f.Forward.DstIP.Equal(spare4.AsSlice()) {
			t.Errorf("left: %v", f)
		}
	}
}

// conntrack returns a client for the node's connection tracking.
func (s *stage) conntrack() (h *netlink.Handle) {
	s.inside(s.nodeFile, func() { h = must(netlink.NewHandle(unix.NETLINK_NETFILTER)) })
	s.t.Cleanup(func() { h.Close() })
	return h
}

// track has the node's kernel know so many connections to an address.
func (s *stage) track(many int, to net.IP) {
	s.t.Helper()
	var err error
	s.inside(s.nodeFile, func() { err = track(many, to) })
	if err != nil {
		need.Missing(s.t, "needs a kernel that lets connections be made up (nf_conntrack_netlink): %v", err)
	}
}

func track(many int, to net.IP) error {
	h, err := netlink.NewHandle(unix.NETLINK_NETFILTER)
	if err != nil {
		return err
	}
	defer h.Close()
	for i := range many {
		from := net.IP{10, 50, byte(i >> 8), byte(i)}
		port := uint16(1000 + i>>16)
		err := h.ConntrackCreate(netlink.ConntrackTable, unix.AF_INET, &netlink.ConntrackFlow{
			FamilyType: unix.AF_INET, TimeOut: 3600,
			Forward: netlink.IPTuple{SrcIP: from, DstIP: to, SrcPort: port, DstPort: 80, Protocol: unix.IPPROTO_UDP},
			Reverse: netlink.IPTuple{SrcIP: to, DstIP: from, SrcPort: 80, DstPort: port, Protocol: unix.IPPROTO_UDP},
		})
		if err != nil {
			return err
		}
	}
	return nil
}

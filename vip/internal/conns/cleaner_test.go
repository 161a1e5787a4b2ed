package conns

import (
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/nstest"
	"github.com/solevip/solevip/vip/internal/subject"
)

func TestOnlyTheConnectionsOfUsedGroupsEnd(t *testing.T) {
	nstest.Enter(t)
	nstest.Run(t, "nft 'table inet fw { chain out { type filter hook output priority 0; ct state new accept; }; }'")
	conntrack := nstest.Open(t, DialConntrack)
	c := NewCleaner(nstest.Open(t, DialSockets), conntrack, func(a netip.Addr, _ int) subject.Key { return subject.Key{Addr: a} }, slog.New(slog.DiscardHandler))
	server := nstest.Must(net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	defer server.Close()
	connect := func(from netip.Addr) *net.UDPConn {
		conn := nstest.Must(net.DialUDP("udp4", &net.UDPAddr{IP: from.AsSlice()}, server.LocalAddr().(*net.UDPAddr)))
		t.Cleanup(func() { conn.Close() })
		nstest.Must(conn.Write([]byte("x")))
		return conn
	}
	expect := func(name string, conn *net.UDPConn, works, tracked bool) {
		t.Helper()
		all := nstest.Must(conntrack.handle.ConntrackTableList(netlink.ConntrackTable, unix.AF_INET))
		found := slices.ContainsFunc(all, func(f *netlink.ConntrackFlow) bool { return f.Forward.SrcIP.Equal(conn.LocalAddr().(*net.UDPAddr).IP) })
		if _, err := conn.Write([]byte("x")); (err == nil) != works || found != tracked {
			t.Errorf("%s: tracked %v, write: %v", name, found, err)
		}
	}
	nstest.Run(t, "echo 3600 >/proc/sys/net/netfilter/nf_conntrack_udp_timeout")
	strict, lenient := netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.3")
	groups := []*Group{NewGroup([]Address{{subject.Key{Addr: strict}, false}, {subject.Key{Addr: lenient}, true}})}
	first, second, other := connect(strict), connect(lenient), connect(lenient.Next())
	nstest.Check(t, c.EndInBackground(groups))
	nstest.Check(t, c.End(groups))
	expect("an address of the group", first, false, false)
	expect("one that keeps tracked connections", second, false, true)
	expect("another address", other, true, true)

	later := connect(strict)
	nstest.Check(t, c.End(groups))
	expect("a group that was not used again", later, true, true)
	groups[0].MarkUsed()
	nstest.Check(t, c.End(groups))
	expect("a group that was", later, false, false)
}

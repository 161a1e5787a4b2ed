package address

import (
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/nstest"
	"github.com/solevip/solevip/vip/internal/rtnl"
	"github.com/solevip/solevip/vip/internal/subject"
	"github.com/solevip/solevip/vip/internal/sysctl"
)

func TestAnAddressYieldsUntilTheNodesOwnHasBeenGoneForAWhile(t *testing.T) {
	nstest.Enter(t)
	spec := Spec{Prefix: netip.MustParsePrefix("10.99.0.100/24"), Yields: true, Interface: "wire"}
	virtual := func(s subject.Key) bool { return s.Addr == spec.Prefix.Addr() }
	var now time.Duration
	conn := nstest.Open(t, rtnl.Dial)
	links := nstest.Must(conn.Find("wire"))
	table := New(conn, nstest.Open(t, sysctl.Open), virtual, func() time.Duration { return now }, slog.New(slog.DiscardHandler))
	add := func(bits int) Found {
		t.Helper()
		nstest.Check(t, table.DeleteAll(virtual))
		nstest.Check(t, table.Add([]Request{{spec, links["wire"].Index, time.Hour}})[0])
		got := nstest.Must(table.List(virtual))
		if len(got) != 1 || got[0].Bits != bits || !got[0].Matches(spec, links) || got[0].Lifetime == 0 || got[0].Lifetime > 3601 {
			t.Fatalf("got %+v, want a /%d for an hour", got, bits)
		}
		return got[0]
	}
	add(32)
	nstest.Run(t, "ip addr del 10.99.0.1/24 dev wire")
	host := add(32)
	if now += ownMemory; !table.Outdated(host, spec) {
		t.Error("the address is alone in its network, and may stay a /32")
	}
	if table.Outdated(add(24), spec) {
		t.Error("the address yields to itself")
	}
	nstest.Check(t, table.Delete([]Found{host})) // it is already gone
}

func TestALinkLocalAddressKeepsItsKeyWhenTheLinkIsRenamed(t *testing.T) {
	nstest.Enter(t)
	conn := nstest.Open(t, rtnl.Dial)
	table, index := New(conn, nil, nil, nil, nil), nstest.Must(conn.Find("wire"))["wire"].Index
	spec := Spec{Prefix: netip.MustParsePrefix("fe80::100/128"), Interface: "wire"}
	nstest.Check(t, table.Add([]Request{{spec, index, time.Hour}})[0])
	nstest.Run(t, "ip link set wire down; ip link set wire name other")
	if got := table.Key(spec.Prefix.Addr(), index); got.Link != "wire" {
		t.Errorf("got %v", got)
	}
}

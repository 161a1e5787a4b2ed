package rtnl

import (
	"fmt"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/solevip/solevip/test/kit/nstest"
)

func TestAFailureInALaterPacketNamesItsOwnLink(t *testing.T) {
	nstest.Enter(t)
	c := nstest.Open(t, Dial)
	nstest.Run(t, "ip link set wire down; echo 1 >/proc/sys/net/ipv6/conf/wire/forwarding")
	links, err := c.Find("wire", "missing", "wire")
	wire := links["wire"]
	if err == nil || len(links) != 1 || wire.Up || !wire.Ethernet() || c.Name(wire.Index) != "wire" {
		t.Fatalf("found %v, %v", links, err)
	}
	if !nstest.Must(c.ForwardsIPv6(wire.Index)) { // it shares the sequence numbers with Send
		t.Error("the link does not forward")
	}
	err = c.SetUp(append(slices.Repeat([]int{1}, changesPerPacket+1), 999, wire.Index))
	if fmt.Sprint(err) != "set link 999 up: no such device" || !nstest.Must(c.Find("wire"))["wire"].Up {
		t.Errorf("got %v, and:\n%s", err, nstest.Run(t, "ip link"))
	}
}

func TestAnInterruptedListIsRepeated(t *testing.T) {
	calls := 0
	got, err := List(func() ([]int, error) {
		if calls++; calls < 3 {
			return nil, netlink.ErrDumpInterrupted
		}
		return []int{calls}, nil
	})
	if err != nil || !slices.Equal(got, []int{3}) {
		t.Errorf("got %v, %v", got, err)
	}
}

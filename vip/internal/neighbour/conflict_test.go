package neighbour

import (
	"net"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/solevip/solevip/vip/internal/header"
)

func TestWhichRepliesAreConflicts(t *testing.T) {
	mac := func(id byte) net.HardwareAddr { return net.HardwareAddr{2, 0, 0, 0, 0, id} }
	own, virtual, router, other := mac(1), mac(2), mac(3), mac(4)
	d := &Detector{probed: map[location]*probe{}, proxies: map[proxy]time.Time{}, own: []netlink.Link{
		&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 3, HardwareAddr: own}},
		&netlink.Macvlan{LinkAttrs: netlink.LinkAttrs{Index: 4, ParentIndex: 2, HardwareAddr: virtual}},
	}}
	probed, dummy, now := location{vip4, 2}, location{header.DummyAddress, 2}, time.Unix(0, 0)
	d.expect(dummy, Target{})
	for _, step := range []struct {
		name     string
		after    time.Duration
		at       location
		from     net.HardwareAddr
		conflict bool
	}{
		{"the same address on another link", 0, location{vip4, 3}, other, false},
		{"another interface of this node", 0, probed, own, false},
		{"another host", 0, probed, other, true},
		{"the same host too soon", ReportPause / 2, probed, other, false},
		{"another router with this virtual MAC", ReportPause, probed, virtual, true},
		{"a router shows proxy ARP", ReportPause, dummy, router, false},
		{"that router", 0, probed, router, false},
		{"that router much later", proxyMemory, probed, router, true},
	} {
		now = now.Add(step.after)
		d.ownAt = now
		d.expect(probed, Target{Group: "db"})
		if got, _ := d.classify(step.at, step.from, now); (got.Group == "db") != step.conflict {
			t.Errorf("%s: got %+v", step.name, got)
		}
	}
}

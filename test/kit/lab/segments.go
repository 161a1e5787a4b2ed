package lab

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
)

// segmentLink is what machines call their link to a segment. Segment 0 is the one that all are on.
func segmentLink(segment int) string {
	if segment == 0 {
		return nodeLink
	}
	return fmt.Sprintf("seg%d", segment)
}

// plugSegments gives a member the further links that the lab's virtual routers need, each on a
// switch of its own. They go with the machine's power, and cuts don't reach them.
func (l *Lab) plugSegments(n Node) error {
	for segment := 1; n.Member && segment*perLink < l.Extra; segment++ {
		name, ns := segmentLink(segment), l.Namespace(n.Name)
		address := fmt.Sprintf("10.79.%d.%d/24", segment, n.Addr.As4()[3])
		err := inside(l.Namespace("sw"), func() error { return plugSegment(name, n.Name, ns) })
		if err == nil {
			err = inside(ns, func() error { return errors.Join(run("", "ip", "address", "add", address, "dev", name), linkUp(name)) })
		}
		if err != nil {
			return fmt.Errorf("link %s of %s: %w", name, n.Name, err)
		}
	}
	return nil
}

// plugSegment runs in the switch.
func plugSegment(name, node, ns string) error {
	far, err := netns.GetFromName(ns)
	if err != nil {
		return err
	}
	defer far.Close()
	bridge := &netlink.Bridge{LinkAttrs: netlink.NewLinkAttrs(), MulticastSnooping: new(false)}
	bridge.Name = name
	if err := netlink.LinkAdd(bridge); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	cable := netlink.NewVeth(netlink.NewLinkAttrs())
	cable.Name, cable.PeerName, cable.PeerNamespace = name+node, name, netlink.NsFd(far)
	if err := netlink.LinkAdd(cable); err != nil {
		return err
	}
	return errors.Join(netlink.LinkSetMaster(cable, bridge), linkUp(name), linkUp(cable.Name))
}

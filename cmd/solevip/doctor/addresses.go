package doctor

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/solevip/solevip/internal/problem"
)

// Addresses judges the node's own address, the interfaces of those that move, and whether these are where nobody should have
// put them.
func (m Machine) Addresses(n Node) []Finding {
	var out []Finding
	if n.Address.IsValid() {
		out = append(out, m.own(n))
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(n.links(), n.Tracked)))) {
		about := "interface " + name
		switch down := m.link(name).Fault; {
		case down == nil:
			out = append(out, passed(about, "is up"))
		case slices.Contains(n.Untracked, name):
			out = append(out, fault(Warning, problem.InterfaceDown, about, down.Error()+"; the interface is not tracked, so this causes no failover",
				"unless a hook brings it up: ip link set "+name+" up, and check the cable"))
		default:
			out = append(out, fault(Problem, problem.InterfaceDown, about, down.Error(), "a node whose interface is down can't hold a group: ip link set "+name+
				" up, and check the cable; if a hook brings it up, write track_interface: false"))
		}
	}
	// A daemon whose run directory is another one, or was deleted, has its addresses up all the same.
	daemon := m.Daemon || slices.ContainsFunc(m.processes(), func(p process) bool { return p.daemon() && !p.hidden })
	for _, v := range n.Virtual {
		for _, l := range m.on(v.Address) {
			if daemon || v.Address.Is6() && v.Address.IsLinkLocalUnicast() && l != v.Link {
				continue // the daemon's to say; or another one, of another link
			}
			out = append(out, fault(Problem, problem.AddressUnmanaged, "address "+v.Address.String(), fmt.Sprintf("is up on %s, and no daemon is running to take it down", l),
				"only solevip may bring up a VIP: remove it from the machine's own network configuration, and then: ip address del "+v.Address.String()+" dev "+l))
		}
	}
	return out
}

// own is about the address at which others reach the node.
func (m Machine) own(n Node) Finding {
	about := "address " + n.Address.String()
	if by := m.on(n.Address); len(by) > 0 {
		return passed(about, fmt.Sprintf("is the address of %s, on %s", n.Name, by[0]))
	}
	return fault(Problem, problem.OwnAddressMissing, about, fmt.Sprintf("is the address of %s, and on no interface of this machine", n.Name),
		fmt.Sprintf("correct cluster.nodes.%s.address; or give this node's name with --node", n.Name))
}

// on are the links that have an address.
func (m Machine) on(a netip.Addr) []string {
	if a.IsLoopback() {
		return []string{"lo"} // which has all of them
	}
	var out []string
	for _, l := range m.Links {
		if slices.ContainsFunc(l.Addresses, func(p netip.Prefix) bool { return p.Addr() == a }) {
			out = append(out, l.Name)
		}
	}
	return out
}

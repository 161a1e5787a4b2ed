package vip

import "net/netip"

// Balanced is what IPVS could do for a group without a packet to its addresses reaching this node.
type Balanced struct {
	Marks []Mark
	// NAT are addresses that IPVS writes into the replies of real servers.
	NAT []netip.Addr
}

// Mark is a firewall mark that is balanced only while an address is up. It applies to packets of
// that address's family.
type Mark struct {
	Value uint32
	With  netip.Addr
}

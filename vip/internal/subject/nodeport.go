package subject

import "net/netip"

// Each node port has an address in both of these networks, which ends in the port's number. The
// addresses never leave the node. The first network is reserved (RFC 1112 section 4), and the
// second is unique local (RFC 4193). Releases must agree on them, to adopt each other's connections.
var nodePorts4, nodePorts6 = netip.MustParsePrefix("247.86.0.0/16"), netip.MustParsePrefix("fd73:6f6c:6576::/112")

// OfNodePort returns the addresses to which the guard translates a node port.
func OfNodePort(port uint16) []netip.Addr {
	four, six := nodePorts4.Addr().As4(), nodePorts6.Addr().As16()
	four[2], four[3], six[14], six[15] = byte(port>>8), byte(port), byte(port>>8), byte(port)
	return []netip.Addr{netip.AddrFrom4(four), netip.AddrFrom16(six)}
}

// NodePortOf returns the node port that an address stands for.
func NodePortOf(a netip.Addr) uint16 {
	b := a.As16()
	return uint16(b[14])<<8 | uint16(b[15])
}

// IsNodePort reports whether an address stands for a node port.
func IsNodePort(a netip.Addr) bool { return nodePorts4.Contains(a) || nodePorts6.Contains(a) }

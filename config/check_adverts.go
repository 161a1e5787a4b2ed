package config

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
)

// mostInPacket is how many IPv6 addresses an advert holds that fits into one packet of 1500 bytes: less the IPv6 header
// of 40 bytes and VRRP's of 8, 16 for each.
const mostInPacket = (1500 - 40 - 8) / 16

// mostTTL proves that no router was in between (RFC 5082).
const mostTTL = 255

// IPv6 reports whether the adverts are IPv6's. Their family is that of the addresses in them.
func (in Instance) IPv6() bool {
	return len(in.Addresses) > 0 && in.Addresses[0].Prefix.Addr().Is6()
}

func (in Instance) family() string {
	if in.IPv6() {
		return "IPv6"
	}
	return "IPv4"
}

// checkFamily wants addresses of one family, and of IPv6 what RFC 9568 asks for on top.
func (d *document) checkFamily(in *Instance, path string) {
	p := path + ".addresses"
	for i, a := range in.Addresses {
		if ip := a.Prefix.Addr(); ip.IsValid() && in.Addresses[0].Prefix.IsValid() && ip.Is6() != in.IPv6() {
			d.wrong(fmt.Sprintf("%s[%d]", p, i), fmt.Sprintf("%v is not of the family of %v: adverts are IPv4 or IPv6", ip, in.Addresses[0].Prefix.Addr()),
				"give it an instance of its own in this group, with which it moves, or list it under excluded")
			return
		}
	}
	first := path + ".link_local_first"
	if !in.IPv6() {
		if d.mentions(first) {
			d.wrong(first, "is about IPv6, and the addresses are IPv4", "remove it")
		}
		return
	}
	if d.mentions(path+".checksum") && in.Version == 3 {
		d.wrong(path+".checksum", "over IPv6 there is one checksum only", "remove it")
	}
	if in.LinkLocalFirst {
		d.checkLinkLocal(in, p)
	}
	if n := len(in.Addresses); n > mostInPacket {
		d.doubt(p, fmt.Sprintf("an advert of %d IPv6 addresses goes out in fragments: %d fit into a packet of 1500 bytes, and one lost fragment loses it all", n, mostInPacket),
			"move the others to excluded")
	}
}

// checkLinkLocal is RFC 9568 section 5.2.9 with erratum 8300: other routers discard adverts with another first address.
func (d *document) checkLinkLocal(in *Instance, path string) {
	if a := in.Addresses[0].Prefix.Addr(); a.IsLinkLocalUnicast() {
		return
	}
	i := slices.IndexFunc(in.Addresses, func(a Address) bool { return a.Prefix.Addr().IsLinkLocalUnicast() })
	if i > 0 {
		d.wrong(path, "the first IPv6 address must be a link-local one (RFC 9568 §5.2.9)", fmt.Sprintf("put %v first", in.Addresses[i].Prefix))
		return
	}
	d.wrong(path, "the first IPv6 address must be a link-local one (RFC 9568 §5.2.9)",
		fmt.Sprintf("put one first, such as %v/64, or write link_local_first: false to do as keepalived, which doesn't insist on it", routerLinkLocal(in.VRID)))
}

// routerLinkLocal is the link-local address that is made of a virtual router's MAC, 00:00:5e:00:02:VRID (RFC 9568
// section 7.3, RFC 4291 appendix A).
func routerLinkLocal(vrid uint8) netip.Addr {
	return netip.AddrFrom16([16]byte{0: 0xfe, 1: 0x80, 8: 0x02, 10: 0x5e, 11: 0xff, 12: 0xfe, 14: 0x02, 15: vrid})
}

// checkMulticast looks at what there is to choose about the packets around multicast adverts.
func (d *document) checkMulticast(c *Config, g *Group, in *Instance, path string) {
	p := path + ".multicast_group"
	switch a := in.MulticastGroup; {
	case !a.IsValid():
	case in.Unicast:
		d.wrong(p, "is of no use with unicast: true", "remove one of them")
	case len(in.Addresses) > 0 && a.Is6() != in.IPv6():
		d.wrong(p, fmt.Sprintf("%v is not %s, as the addresses are", a, in.family()), "write a group of their family, or remove it")
	case !a.IsMulticast() || a.IsInterfaceLocalMulticast():
		d.wrong(p, fmt.Sprintf("%v is not a multicast group of a link", a), "write one such as 224.0.0.18 or ff02::12, or remove it")
	}
	d.checkSource(c, g, in, path+".source")
}

func (d *document) checkSource(c *Config, g *Group, in *Instance, path string) {
	nodes := slices.Sorted(maps.Keys(in.Source))
	d.checkTable(c, g, path, nodes)
	if len(nodes) > 0 && in.Unicast {
		d.wrong(path, "is of no use with unicast: true", "write the addresses under unicast_addresses")
		return
	}
	for _, n := range nodes {
		switch a := in.Source[n]; {
		case !a.IsValid():
		case len(in.Addresses) > 0 && a.Is6() != in.IPv6():
			d.wrong(join(path, n), fmt.Sprintf("%v is not %s, as the addresses are", a, in.family()), "write an address of their family that "+n+" has")
		case a.Is6() && !a.IsLinkLocalUnicast():
			d.wrong(join(path, n), fmt.Sprintf("%v is not link-local, and adverts over IPv6 are sent from such (RFC 9568 §5.1.2.1)", a), "write "+n+"'s link-local address on the interface")
		case slices.ContainsFunc(in.All(), func(v Address) bool { return v.Prefix.Addr() == a }):
			d.wrong(join(path, n), fmt.Sprintf("%v moves with the group", a), "write an address that stays on "+n)
		}
	}
}

// checkPeers looks at the keys for unicast routers whose addresses the file doesn't know for sure.
func (d *document) checkPeers(g *Group, in *Instance, path string) {
	for _, key := range []string{".unicast_peers", ".unicast_any_source"} {
		if d.mentions(path+key) && !in.Unicast && !d.anyWrong(path+".unicast") {
			d.wrong(path+key, "is of no use while unicast is false", "add unicast: true, or remove it")
		}
	}
	if in.UnicastAnySource && g.Protection != ProtectVRRP && !d.anyWrong("groups."+g.Name+".protection") {
		d.wrong(path+".unicast_any_source", fmt.Sprintf("a group with protection: %s takes unicast adverts from its peers only", g.Protection), "remove it")
	}
	p := path + ".unicast_peers"
	if d.mentions(p) && len(in.UnicastPeers) == 0 && !d.anyWrong(p) {
		d.wrong(p, "is empty", "list the routers' addresses, or remove it")
	}
	for i, a := range in.UnicastPeers {
		switch at := fmt.Sprintf("%s[%d]", p, i); {
		case !a.IsValid():
		case a.IsMulticast() || a.IsUnspecified() || len(in.Addresses) > 0 && a.Is6() != in.IPv6():
			d.wrong(at, fmt.Sprintf("%v is not an %s unicast address", a, in.family()), "write a router's address of the adverts' family")
		case slices.Contains(in.UnicastPeers[:i], a):
			d.wrong(at, fmt.Sprintf("%v is here twice", a), "remove one")
		}
	}
	if len(in.UnicastPeers) == 0 {
		return
	}
	for _, m := range g.Members {
		if a := in.UnicastAddresses[m]; a.IsValid() && len(g.Members) > 1 && !slices.Contains(in.UnicastPeers, a) {
			d.doubt(p, fmt.Sprintf("lacks %v, the address of %s, which may then hear no adverts", a, m), "add it")
		}
	}
	if len(in.UnicastPeers) < len(g.Members) {
		d.doubt(p, "has fewer addresses than the group has members, and a member that hears no adverts becomes active", "list the address of each member")
	}
}

// checkTTLs completes the TTLs of unicast adverts.
func (d *document) checkTTLs(c *Config, g *Group, in *Instance, path string) {
	for _, key := range []string{".unicast_ttl", ".unicast_min_ttl"} {
		if d.mentions(path+key) && !in.Unicast && !d.anyWrong(path+".unicast") {
			d.wrong(path+key, "is about unicast adverts: multicast ones have 255, always", "add unicast: true, or remove it")
		}
	}
	rest := in.UnicastMinTTL["*"]
	named := maps.Clone(in.UnicastMinTTL)
	delete(named, "*")
	d.checkTable(c, g, path+".unicast_min_ttl", slices.Sorted(maps.Keys(named)))
	full := map[string]uint8{}
	for _, m := range g.Members {
		if full[m] = named[m]; full[m] == 0 {
			full[m] = rest
		}
		if full[m] == 0 {
			full[m] = mostTTL
		}
		if in.Unicast && in.UnicastTTL < full[m] && !d.anyWrong(path+".unicast_ttl") && !d.anyWrong(path+".unicast_min_ttl") {
			d.wrong(path+".unicast_ttl", fmt.Sprintf("adverts leave with %d, and %d is required of those of %s", in.UnicastTTL, full[m], m),
				fmt.Sprintf("write unicast_min_ttl: %d, or less where routers are in between", in.UnicastTTL))
		}
	}
	if !in.Unicast {
		full = nil
	}
	in.UnicastMinTTL = full
}

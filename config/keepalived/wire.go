package keepalived

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// six reports whether the adverts are IPv6's: as keepalived does, by the first address in them.
func (in *instance) six() bool {
	i := slices.IndexFunc(in.addresses, func(a address) bool { return !a.excluded })
	return i >= 0 && in.addresses[i].prefix.Addr().Is6()
}

func (v *virtual) six() bool { return v.first().six() }

// fits reports whether an address is of the family of those before it.
func (in *instance) fits(a netip.Addr) bool {
	i := slices.IndexFunc(in.addresses, func(a address) bool { return !a.excluded })
	return i < 0 || in.addresses[i].prefix.Addr().Is6() == a.Is6()
}

// settleFamily makes the other values fit the addresses' family.
func (in *instance) settleFamily(s statement) {
	if in.six() && in.earlyTwo.keyword() != "" && !in.strict {
		in.change(in.earlyTwo, "IPv6 needs version 3, which is written. keepalived does send version 2 here, and both would be active: write version 3 on all routers first")
	}
	if in.six() {
		in.version, in.checksum = 3, false // keepalived's default for IPv6
	}
	of := func(a netip.Addr) bool { return a.Is6() == in.six() }
	in.peers = slices.DeleteFunc(in.peers, func(a netip.Addr) bool {
		if !of(a) {
			in.drop(s, fmt.Sprintf("the peer %v is of another family than the addresses", a))
		}
		return !of(a)
	})
	in.settleUnicast()
	if !in.group.IsValid() {
		in.group = in.router.defaults.group4
		if in.six() {
			in.group = in.router.defaults.group6
		}
	}
	if in.group.IsValid() && in.group.Is6() != in.six() {
		in.drop(s, fmt.Sprintf("the group %v is of another family than the addresses", in.group))
		in.group = netip.Addr{}
	}
	if in.source.IsValid() && (!of(in.source) || in.six() && !in.unicast && !in.source.IsLinkLocalUnicast()) {
		in.drop(s, fmt.Sprintf("adverts of these addresses can't be sent from %v", in.source))
		in.source = netip.Addr{}
	}
}

// settleUnicast decides how adverts travel. As in keepalived, only a peer makes them unicast.
func (in *instance) settleUnicast() {
	in.unicast = len(in.peers) > 0
	if !in.unicast && in.unicastLine.keyword() != "" {
		in.change(in.unicastLine, "there is no usable peer, so adverts are multicast, as keepalived's are then; for unicast list the peers' IP addresses")
	}
}

// linkLocal puts a link-local address first, as RFC 9568 section 5.2.9 wants it of IPv6, where there is one. keepalived
// keeps the order of its file, and its adverts must be accepted nevertheless.
func (c *cluster) linkLocal(v *virtual) {
	if !v.six() {
		return
	}
	in := v.first()
	i := slices.IndexFunc(v.addresses, func(a address) bool { return !a.excluded && a.linkLocal() })
	if i < 0 {
		v.anyFirst = true
		c.log.add(in.at, Changed, "virtual_ipaddress", in.label()+
			"none of the addresses is link-local, and RFC 9568 wants one first; link_local_first: false does as keepalived, which doesn't insist on it. Routers of others may discard such adverts")
		return
	}
	a := v.addresses[i]
	if !v.advertised()[0].linkLocal() {
		v.addresses = slices.Insert(slices.Delete(v.addresses, i, i+1), 0, a)
	}
	for _, in := range v.instances() {
		if len(in.sent) > 0 && !in.sent[0].IsLinkLocalUnicast() {
			v.anyFirst = true
			c.log.add(in.at, Changed, "virtual_ipaddress", in.label()+fmt.Sprintf(
				"%v goes first: the first IPv6 address must be link-local. link_local_first: false accepts keepalived's order; remove it when all routers run solevip", a.prefix.Addr()))
		}
	}
}

func (a address) linkLocal() bool { return a.prefix.Addr().IsLinkLocalUnicast() }

// hostAddress reads an address as keepalived does where it wants a single one: it passes over a prefix length or the end of a range.
func hostAddress(text string) (netip.Addr, bool) {
	if i := strings.IndexAny(text, "/-"); i >= 0 {
		text = text[:i]
	}
	a, err := netip.ParseAddr(text)
	return a, err == nil && plainAddress(a) && !a.IsUnspecified()
}

// plainAddress reports whether solevip's file can hold an address: it has no zone, and isn't IPv4 in the form of IPv6.
func plainAddress(a netip.Addr) bool { return a.Zone() == "" && !a.Is4In6() }

func (in *instance) readPeers(s statement) {
	in.unicastLine = s
	before := len(in.peers)
	for _, p := range s.body {
		a, ok := hostAddress(p.keyword())
		if !ok || a.IsMulticast() {
			in.drop(p, "is not the address of a peer")
			continue
		}
		in.peers = append(in.peers, a)
		in.readLimits(p, a)
	}
	if len(in.peers) > before {
		in.mapped(s, "groups.GROUP.instances[].unicast, and unicast_addresses")
	}
}

// readLimits reads what follows a peer: min_ttl N and max_ttl N. Either makes keepalived check sources.
func (in *instance) readLimits(p statement, a netip.Addr) {
	for i := 1; i < len(p.words); i += 2 {
		key := p.words[i]
		n, err := strconv.Atoi(p.word(i))
		if key != "min_ttl" && key != "max_ttl" || err != nil || n < 0 || n > mostTTL {
			in.drop(p, fmt.Sprintf("%q is not a limit of a peer's TTL; a line has one peer", strings.TrimSpace(key+" "+p.word(i))))
			continue
		}
		in.checksSource = true
		if key == "max_ttl" {
			in.capsTTL = in.capsTTL || n < mostTTL
			in.drop(p, "max_ttl: a peer that is nearer than expected is no worse; there is no limit from above")
			continue
		}
		if in.minTTL == nil {
			in.minTTL = map[netip.Addr]int{}
		}
		in.minTTL[a] = n
		in.mapped(p, "groups.GROUP.instances[].unicast_min_ttl")
	}
}

func (in *instance) readTTL(s statement) {
	n, err := strconv.Atoi(s.word(0))
	if err != nil || n < 1 || n > 255 {
		in.drop(s, fmt.Sprintf("%q is not a TTL from 1 to 255", s.word(0)))
		return
	}
	in.ttl = n
	in.mapped(s, "groups.GROUP.instances[].unicast_ttl")
}

// readSource reads unicast_src_ip and mcast_src_ip, which are the same to keepalived.
func (in *instance) readSource(s statement) {
	if s.keyword() == "unicast_src_ip" && in.unicastLine.keyword() == "" {
		in.unicastLine = s
	}
	a, ok := hostAddress(s.word(0))
	if !ok || a.IsMulticast() {
		in.drop(s, fmt.Sprintf("%q is not an IP address", s.word(0)))
		return
	}
	in.source = a
	if s.keyword() == "mcast_src_ip" {
		in.mapped(s, "groups.GROUP.instances[].source")
		return
	}
	in.mapped(s, "groups.GROUP.instances[].unicast_addresses")
}

func (in *instance) readGroup(s statement) {
	a, ok := multicast(s.word(0))
	if !ok {
		in.drop(s, fmt.Sprintf("%q is not a multicast group", s.word(0)))
		return
	}
	in.group = a
	in.mapped(s, "groups.GROUP.instances[].multicast_group")
}

// group reads vrrp_mcast_group4 and vrrp_mcast_group6.
func (r *router) group(s statement, six bool) {
	a, ok := multicast(s.word(0))
	switch {
	case !ok || a.Is6() != six:
		r.note(s, Dropped, fmt.Sprintf("%q is not a multicast group of its family", s.word(0)))
		return
	case six:
		r.defaults.group6 = a
	default:
		r.defaults.group4 = a
	}
	r.note(s, Mapped, "groups.GROUP.instances[].multicast_group")
}

func multicast(text string) (netip.Addr, bool) {
	a, ok := hostAddress(text)
	return a, ok && a.IsMulticast() && !a.IsInterfaceLocalMulticast()
}

// writeWire writes what is around the adverts: where they go, where they come from, and how far.
func (c *cluster) writeWire(p func(string, ...any), v *virtual) {
	in := v.first()
	if v.anyFirst {
		p("        link_local_first: false")
	}
	if v.unicast == nil {
		if in.group.IsValid() {
			p("        multicast_group: %s", ip(in.group))
		}
		if from := v.sources(); len(from) > 0 {
			p("        source: {%s}", c.byNode(from))
		}
		return
	}
	p("        unicast: true")
	if len(v.unicast) > 0 {
		p("        unicast_addresses: {%s}", c.byNode(v.unicast))
	}
	if v.peers != nil {
		p("        unicast_peers: %s", listYAML(each(v.peers, ip)))
	}
	if v.anySource {
		p("        unicast_any_source: true         # remove it when all routers run solevip, and before you raise the protection")
	}
	if ttl := v.ttl(); ttl < mostTTL {
		p("        unicast_ttl: %d", ttl)
	}
	p("        unicast_min_ttl: %s", v.leastTTL())
}

// sources are the nodes' addresses that multicast adverts come from, as far as the files say.
func (v *virtual) sources() map[string]netip.Addr {
	out := map[string]netip.Addr{}
	for node, in := range v.at {
		if in.source.IsValid() && !slices.ContainsFunc(v.addresses, func(a address) bool { return a.prefix.Addr() == in.source }) {
			out[node] = in.source
		}
	}
	return out
}

const mostTTL = 255

// usualHopLimit is the kernel's, with which keepalived sends over IPv6 unless it has a unicast_ttl.
const usualHopLimit = 64

// ttl is what unicast adverts leave with. A keepalived with max_ttl discards more than it is used to.
func (v *virtual) ttl() int {
	switch {
	case v.first().ttl > 0:
		return v.first().ttl
	case v.six() && slices.ContainsFunc(v.instances(), func(in *instance) bool { return in.capsTTL }):
		return usualHopLimit
	}
	return mostTTL
}

// leastTTL is what is required of unicast adverts. keepalived looks at the TTL of those only where a peer has a min_ttl: there may be a
// router in between.
func (v *virtual) leastTTL() string {
	if !slices.ContainsFunc(v.nodes, func(node string) bool { return v.leastTTLOf(node) > 1 }) {
		return "1"
	}
	return "{" + strings.Join(each(v.nodes, func(node string) string { return fmt.Sprintf("%s: %d", quote(node), v.leastTTLOf(node)) }), ", ") + "}"
}

// leastTTLOf is the lowest TTL that a router accepts of a node. One number is for all receivers, and the farthest must hear it, too.
// An address in a shared list may be any node's.
func (v *virtual) leastTTLOf(node string) int {
	var asked []int
	for _, in := range v.instances() {
		for _, p := range in.peers {
			if v.peers != nil || p == v.unicast[node] && in != v.at[node] {
				asked = append(asked, in.minTTL[p])
			}
		}
	}
	if len(asked) == 0 {
		return 1
	}
	return min(max(slices.Min(asked), 1), v.ttl())
}

// byNode writes addresses for nodes, in the order of the cluster's.
func (c *cluster) byNode(m map[string]netip.Addr) string {
	return strings.Join(each(c.sortedKeys(m), func(n string) string { return quote(n) + ": " + ip(m[n]) }), ", ")
}

// ip is an address as YAML has it: colons are in quotes.
func ip(a netip.Addr) string {
	if a.Is6() {
		return fmt.Sprintf("%q", a)
	}
	return a.String()
}

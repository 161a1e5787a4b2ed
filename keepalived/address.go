package keepalived

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// address is a line of virtual_ipaddress or virtual_ipaddress_excluded.
type address struct {
	at        Place
	prefix    netip.Prefix
	iface     string // where it isn't the instance's
	label     string
	scope     string
	preferred bool
	alone     bool // noprefixroute
	untracked bool // no_track
	excluded  bool // from the adverts
	unbound   bool // scripts move it, or there is none
}

// mostAddresses is more than a machine is likely to have; it bounds what a file can make of the importer.
const mostAddresses = 4096

// readAddresses reads the lines of virtual_ipaddress and virtual_ipaddress_excluded. What doesn't fit into an advert is
// excluded from it, as keepalived does.
func (in *instance) readAddresses(s statement, excluded bool) {
	advertised := 0
	for _, l := range s.body {
		if len(in.addresses) >= mostAddresses {
			in.drop(l, fmt.Sprintf("there are more than %d addresses; this one and what follows is left out", mostAddresses))
			return
		}
		a, ok := in.readAddress(l, excluded)
		if !ok {
			continue
		}
		if advertised++; advertised > maxAddresses && !excluded {
			a.excluded = true
			in.change(l, fmt.Sprintf("an advert holds %d addresses; this one goes to excluded, as keepalived does", maxAddresses))
		}
		in.addresses = append(in.addresses, a)
	}
}

// readAddress reads one line: IP[/mask] and options.
func (in *instance) readAddress(l statement, excluded bool) (address, bool) {
	text := l.keyword()
	if i := strings.IndexByte(text, '-'); i > 0 { // a range, which only IPVS has
		in.drop(l, "is not an address")
		return address{}, false
	}
	p, err := netip.ParsePrefix(text)
	if a, err1 := netip.ParseAddr(text); err1 == nil {
		p, err = netip.PrefixFrom(a, a.BitLen()), nil
	}
	if err != nil {
		in.drop(l, "is not an address")
		return address{}, false
	}
	if !excluded && !in.fits(p.Addr()) {
		in.drop(l, "an advert has addresses of one family, and keepalived ignores it, too; write it under excluded to have it moved with the others")
		return address{}, false
	}
	if why := unfit(p); why != "" {
		in.drop(l, why)
		return address{}, false
	}
	a := address{at: l.at, prefix: p, excluded: excluded}
	in.options(l, &a)
	return a, true
}

// options looks at what follows an address. What is only about how it is written down in the kernel solevip decides itself.
func (in *instance) options(l statement, a *address) {
	var ignored []string
	for i := 1; i < len(l.words); i++ {
		w, value := l.words[i], ""
		if i+1 < len(l.words) {
			value = l.words[i+1]
		}
		carried := false
		switch w {
		case "dev":
			carried = true
			if name := interfaceName(value); name != "" && name != in.iface {
				a.iface = name
			}
		case "label":
			if carried = a.prefix.Addr().Is4() && len(value) <= labelLength && clean(value) == value; carried {
				a.label = value
			}
		case "scope":
			a.scope, carried = scopeNames[value]
			carried = carried && a.prefix.Addr().Is4()
		case "preferred_lft":
			a.preferred = a.prefix.Addr().Is6() && value != "0"
			carried = a.preferred
		case "noprefixroute":
			a.alone = true
			continue
		case "no_track":
			a.untracked = true
			in.change(l, "no_track is track_interface: false where the address has a dev of its own; an address that somebody removes is put back")
			continue
		case "brd", "broadcast", "peer":
		default:
			ignored = append(ignored, w)
			continue
		}
		i++
		if !carried {
			ignored = append(ignored, w)
		}
	}
	if len(ignored) > 0 {
		in.change(l, "the address is carried over without its "+strings.Join(ignored, ", "))
	}
}

// standIn is what the adverts of a virtual router without an address name, as solevip's name at least one. It is for documentation (RFC
// 5737), or for the bench (RFC 2544) where another one has the number, too; both are nobody's, and the same on each node.
func (in *instance) standIn() address {
	n := byte(0)
	for _, o := range in.router.instances {
		if o.vrid == in.vrid && slices.ContainsFunc(o.addresses, func(a address) bool { return a.unbound }) {
			n++
		}
	}
	a := netip.AddrFrom4([4]byte{203, 0, 113, byte(in.vrid)})
	if n > 0 {
		a = netip.AddrFrom4([4]byte{198, 18, n, byte(in.vrid)})
	}
	if in.source.Is6() || len(in.peers) > 0 && in.peers[0].Is6() {
		a = netip.AddrFrom16([16]byte{0: 0xfe, 1: 0x80, 8: 0x02, 10: 0x5e, 11: 0xff, 12: 0xfe, 14: 0x02, 15: byte(in.vrid)}) // RFC 9568 section 7.3
	}
	return address{at: in.at, prefix: netip.PrefixFrom(a, a.BitLen()), unbound: true}
}

const labelLength = 15

// scopeNames are those of iproute2, and what solevip calls them; global needs no word.
var scopeNames = map[string]string{
	"global": "", "0": "", "universe": "", "site": "site", "200": "site", "link": "link", "253": "link", "host": "host", "254": "host",
}

// addressYAML is an address as solevip's file has it: alone, if nothing else is to be said.
func (v *virtual) addressYAML(a address) string {
	if a.unbound {
		return "{address: " + ip(a.prefix.Addr()) + ", bind: false}"
	}
	keys := ""
	if where := v.where(a); where != "" {
		keys += ", interface: " + where
		if tracked := v.tracks(a); tracked == v.first().untracked { // otherwise it is as the instance's
			keys += fmt.Sprintf(", track_interface: %t", tracked)
		}
	}
	// The machine may have no other address of the network, and then the route to it comes with this one.
	if !a.alone && !v.first().vmac.used && !a.linkLocal() && a.prefix.Bits() < a.prefix.Addr().BitLen() {
		keys += ", keep_prefix: true"
	}
	if a.label != "" {
		keys += ", label: " + quote(a.label)
	}
	if a.scope != "" {
		keys += ", scope: " + a.scope
	}
	if a.preferred {
		keys += ", preferred: true"
	}
	text := a.prefix.String()
	if a.prefix.Addr().Is6() {
		text = fmt.Sprintf("%q", text)
	}
	if keys == "" {
		return text
	}
	return "{address: " + text + keys + "}"
}

// tracksForAddress reports whether an address makes keepalived track an interface other than the
// instance's. dont_track_primary has no say in that (vrrp_complete_instance).
func (in *instance) tracksForAddress(name string) bool {
	return slices.ContainsFunc(in.addresses, func(a address) bool { return a.iface == name && !a.untracked })
}

// tracks reports whether the interface of an address is tracked. Where the nodes differ, it isn't:
// a node whose script brings the interface up could never take the group.
func (v *virtual) tracks(a address) bool {
	tracked := !v.first().untracked
	for _, node := range v.nodes {
		in := v.at[node]
		switch i := slices.IndexFunc(in.addresses, a.same); {
		case i < 0 || in.addresses[i].iface == "":
		case in.addresses[i].untracked:
			return false
		default:
			tracked = true
		}
	}
	return tracked
}

// where is the interface of an address, or that of each node; "" when it is the instance's.
func (v *virtual) where(a address) string {
	other := false
	on := make([]string, len(v.nodes))
	for i, node := range v.nodes {
		in := v.at[node]
		on[i] = a.iface
		if j := slices.IndexFunc(in.addresses, a.same); j >= 0 {
			on[i] = in.addresses[j].iface
		}
		other = other || on[i] != ""
		on[i] = cmp.Or(on[i], in.iface)
	}
	switch {
	case !other:
		return ""
	case !slices.ContainsFunc(on, func(name string) bool { return name != on[0] }):
		return quote(on[0])
	}
	for i, node := range v.nodes {
		on[i] = quote(node) + ": " + quote(on[i])
	}
	return "{" + strings.Join(on, ", ") + "}"
}

// unfit says why an address can't be one that moves between machines; "" when it can.
func unfit(p netip.Prefix) string {
	a := p.Addr()
	switch {
	case a.IsUnspecified() || a.IsMulticast() || a.IsLoopback() || a == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
		return "is not an address that can move between machines"
	case p.Bits() == 0:
		return "its prefix length 0 makes every address a neighbour"
	case a.Is4() && p.Bits() < 31 && a == p.Masked().Addr():
		return "is the network itself"
	case a.Is4() && p.Bits() < 31 && a == highest(p):
		return "is the broadcast address of its network"
	}
	return ""
}

// highest is the last address of an IPv4 network.
func highest(p netip.Prefix) netip.Addr {
	b := p.Addr().As4()
	for i := p.Bits(); i < 32; i++ {
		b[i/8] |= 0x80 >> (i % 8)
	}
	return netip.AddrFrom4(b)
}

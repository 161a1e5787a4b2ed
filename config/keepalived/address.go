package keepalived

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/solevip/solevip/config/internal/validate"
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
	nth       int  // of a link-local one of IPv6: on how many other links the instance has it before
}

// mostAddresses is more than a machine is likely to have; it bounds what a file can make of the importer.
const mostAddresses = 4096

// readAddresses reads the lines of virtual_ipaddress and virtual_ipaddress_excluded. What doesn't fit into an advert is
// excluded from it, as keepalived does.
func (in *instance) readAddresses(s statement, excluded bool) {
	for _, l := range s.body {
		if len(in.addresses) >= mostAddresses {
			in.drop(l, fmt.Sprintf("there are more than %d addresses; this one and what follows is left out", mostAddresses))
			return
		}
		a, ok := in.readAddress(l, excluded)
		if !ok {
			continue
		}
		in.addresses = append(in.addresses, a)
	}
}

// readAddress reads one line: IP[/mask] and options.
func (in *instance) readAddress(l statement, excluded bool) (address, bool) {
	p, ok := in.readPrefix(l)
	if !ok {
		in.drop(l, "is not an address")
		return address{}, false
	}
	if !excluded && !in.fits(p.Addr()) {
		in.drop(l, "an advert has addresses of one family, and keepalived ignores it, too; write it under excluded to have it moved with the others")
		return address{}, false
	}
	excluded = excluded || !in.advertise(l, p.Addr())
	if why := whyNotMovable(p); why != "" {
		in.drop(l, why)
		return address{}, false
	}
	// keepalived deprecates an IPv6 address only if it stands alone (keepalived.conf(5), preferred_lft).
	a := address{at: l.at, prefix: p, excluded: excluded, preferred: p.Addr().Is6() && !p.IsSingleIP()}
	in.options(l, &a)
	return a, true
}

// readPrefix reads an address and its length. keepalived takes an address alone if it can't read the length.
func (in *instance) readPrefix(l statement) (netip.Prefix, bool) {
	host, length, hasLength := strings.Cut(l.keyword(), "/")
	a, err := netip.ParseAddr(host)
	if err != nil || !plainAddress(a) {
		return netip.Prefix{}, false
	}
	bits, ok := between(length, 0, int64(a.BitLen()))
	if !ok {
		bits = int64(a.BitLen())
	}
	if !ok && hasLength {
		in.change(l, fmt.Sprintf("%q is not a prefix length; /%d is taken, as by keepalived", length, bits))
	}
	return netip.PrefixFrom(a, int(bits)), true
}

// mostSix is how many IPv6 addresses keepalived puts into an advert on a link with an MTU of 1500.
const mostSix = (1500 - 14 - 40 - 8) / 16

// advertise counts an address among those of keepalived's adverts, and reports whether it has room there.
func (in *instance) advertise(l statement, a netip.Addr) bool {
	switch n := len(in.sent); {
	case a.Is6() && n >= mostSix:
		in.change(l, fmt.Sprintf("an advert holds %d addresses where the MTU is 1500; this one goes to excluded, as keepalived does there", mostSix))
	case n >= maxAddresses:
		in.change(l, fmt.Sprintf("an advert holds %d addresses; this one goes to excluded, as keepalived does", maxAddresses))
	default:
		in.sent = append(in.sent, a)
		return true
	}
	return false
}

// perLink reports whether the same address on another link is another one (RFC 4007 section 6).
func (a address) perLink() bool { return a.prefix.Addr().Is6() && a.linkLocal() }

// numberLinkLocals tells the same link-local address on several links apart. A number does that and
// not the link's name, which may differ from node to node.
func (in *instance) numberLinkLocals() {
	links := map[netip.Addr][]string{}
	for i, a := range in.addresses {
		if !a.perLink() {
			continue
		}
		ip := a.prefix.Addr()
		if !slices.Contains(links[ip], a.iface) {
			links[ip] = append(links[ip], a.iface)
		}
		in.addresses[i].nth = slices.Index(links[ip], a.iface)
	}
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
			carried = a.setScope(value)
		case "preferred_lft":
			seconds, limited := between(value, 0, math.MaxUint32)
			if a.prefix.Addr().Is6() && (limited || value == "forever") {
				a.preferred = !limited || seconds > 0
				carried = !limited || seconds == 0 || seconds == math.MaxUint32
			}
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

// setScope reports whether the address gets that scope. That of an IPv6 address is in the address itself.
func (a *address) setScope(name string) bool {
	scope, known := scopeNames[name]
	if a.prefix.Addr().Is6() {
		return known && (scope == "link" && a.linkLocal() || scope == "" && !a.linkLocal())
	}
	a.scope = scope
	return known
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

// links has the interface of an address on each node, and reports whether any differs from the instance's.
func (v *virtual) links(a address) (on []string, other bool) {
	for _, in := range v.instances() {
		name := a.iface
		if j := slices.IndexFunc(in.addresses, a.same); j >= 0 {
			name = in.addresses[j].iface
		}
		other = other || name != ""
		on = append(on, cmp.Or(name, in.iface))
	}
	return on, other
}

// where is the interface of an address, or that of each node; "" when it is the instance's.
func (v *virtual) where(a address) string {
	on, other := v.links(a)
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

// whyNotMovable says why an address can't move between machines, or is "" if it can.
func whyNotMovable(p netip.Prefix) string {
	a := p.Addr()
	switch {
	case a.IsUnspecified() || a.IsMulticast() || a.IsLoopback() || a == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
		return "is not an address that can move between machines"
	case p.Bits() == 0:
		return "the prefix length 0 makes every address a neighbour"
	case a.Is4() && p.Bits() < 31 && a == p.Masked().Addr():
		return "is the network itself"
	case a.Is4() && p.Bits() < 31 && a == validate.BroadcastOf(p):
		return "is the broadcast address of its network"
	}
	return ""
}

package config

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"
)

func (d *document) checkInstance(c *Config, g *Group, in *Instance, path string) {
	in.Interface = d.checkInterface(c, g, in.Interface, path+".interface")
	d.checkVIPs(in, path+".addresses")
	d.checkVirtualMAC(in, path)
	d.checkAllAddresses(c, g, in, path)
	d.checkWays(c, g, in, path)
	d.checkFamily(in, path)
	d.checkVersion(in, path)
	d.checkMulticast(c, g, in, path)
	d.checkPeers(g, in, path)
	d.checkUnicast(c, g, in, path)
	d.checkTTLs(c, g, in, path)
	if in.DownTimerAdverts == 1 {
		d.doubt(path+".down_timer_adverts", "one advert that is lost or late makes another router take over", "write 2 or more, and shorten advert_interval where it must be quick")
	}
}

// checkInterface gives every member its interface.
func (d *document) checkInterface(c *Config, g *Group, given map[string]string, path string) map[string]string {
	rest := given["*"]
	named := maps.Clone(given)
	delete(named, "*")
	d.checkTable(c, g, path, slices.Sorted(maps.Keys(named)))
	for _, name := range given {
		if !interfaceName(name) {
			d.wrong(path, fmt.Sprintf("%q is not the name of an interface", name), "see ip link")
		}
	}
	full := map[string]string{}
	for _, m := range g.Members {
		if full[m] = named[m]; full[m] == "" {
			full[m] = rest
		}
		if full[m] == "" && len(given) > 0 && !d.anyWrong(path) {
			d.wrong(path, "has none for "+m, fmt.Sprintf("add %s: ..., or \"*\": ... for all the others", m))
		}
	}
	return full
}

func (d *document) checkVIPs(in *Instance, path string) {
	if d.mentions(path) && len(in.Addresses) == 0 && !d.anyWrong(path) {
		d.wrong(path, "is empty", "write addresses: [10.0.0.100/24]")
	}
	if len(in.Addresses) > 255 {
		d.wrong(path, fmt.Sprintf("%d addresses don't fit into an advert, which holds 255", len(in.Addresses)), "split them between instances")
	}
}

// checkAllAddresses looks at each address, whether it is in the adverts or not.
func (d *document) checkAllAddresses(c *Config, g *Group, in *Instance, path string) {
	check := func(a *Address, p string) {
		d.checkUnicastAddress(a.Prefix, p)
		d.checkForm(a, p)
		d.checkUnbound(c, g, a, p)
		if !d.mentions(p + ".track_interface") {
			a.TrackInterface = in.TrackInterface
		}
		if a.Interface == nil {
			a.Interface = in.home()
		} else {
			a.Interface = d.checkInterface(c, g, a.Interface, p+".interface")
		}
	}
	for i := range in.Addresses {
		check(&in.Addresses[i], fmt.Sprintf("%s.addresses[%d]", path, i))
	}
	for i := range in.Excluded {
		check(&in.Excluded[i], fmt.Sprintf("%s.excluded[%d]", path, i))
	}
	if d.mentions(path+".excluded") && len(in.Excluded) == 0 && !d.anyWrong(path+".excluded") {
		d.wrong(path+".excluded", "is empty", "remove it")
	}
}

const longestLabel = 15 // bytes, as for the name of an interface (IFNAMSIZ)

// checkForm looks at how an address is to be on its interface.
func (d *document) checkForm(a *Address, path string) {
	six := a.Prefix.Addr().Is6()
	switch {
	case a.Label == "":
	case six:
		d.wrong(path+".label", "only IPv4 addresses have labels", "remove it")
	case len(a.Label) > longestLabel:
		d.wrong(path+".label", fmt.Sprintf("has %d bytes, more than %d", len(a.Label), longestLabel), "shorten it")
	}
	switch {
	case six && a.Scope != "global":
		d.wrong(path+".scope", "the scope of an IPv6 address is in the address itself", "remove it")
	case !six && a.Preferred:
		d.wrong(path+".preferred", "only IPv6 has it: a machine chooses IPv4 addresses by its routes", "remove it, or add a route with this source under routes")
	}
}

// checkUnbound looks at an address that something else moves.
func (d *document) checkUnbound(c *Config, g *Group, a *Address, path string) {
	switch {
	case a.Bind:
	case g.Protection == ProtectVRRP && slices.ContainsFunc(c.Notify, func(n Notify) bool { return n.starts(g.Name) }): // as keepalived's notify_master
	case g.Hooks.Promote.IsZero():
		tell := d.wrong
		if g.Protection == ProtectVRRP { // as keepalived, which has virtual routers only to say who is active
			tell = d.doubt
		}
		tell(path+".bind", "nothing moves the address: solevip doesn't bind it, and there is no promote hook that could", "add hooks: {promote: ...}, or remove bind: false")
	case a.Interface != nil || a.Label != "" || a.KeepPrefix || a.Preferred:
		d.wrong(path+".bind", "an address that isn't bound needs no interface, label, prefix or preference", "remove these, or bind: false")
	case g.Protection != ProtectVRRP:
		d.doubt(path+".bind", "the kernel's guard doesn't cover the address: when the daemon dies, it stays until this node is fenced or the next one moves it",
			"see that moving it takes it away from everybody else")
	}
}

// checkUnicastAddress wants what can move from one machine to another.
func (d *document) checkUnicastAddress(v netip.Prefix, p string) {
	a := v.Addr()
	switch {
	case !v.IsValid():
	case a.IsUnspecified() || a.IsMulticast() || a.IsLoopback() || a == broadcast:
		d.wrong(p, fmt.Sprintf("%v can't be an address that moves between machines", a), "write a unicast address of the interface's network")
	case v.Bits() == 0:
		d.wrong(p, "the prefix length 0 makes every address a neighbour", "write the network's length, such as /24")
	case a.Is4() && v.Bits() < 31 && a == v.Masked().Addr():
		d.wrong(p, fmt.Sprintf("%v is the network itself", v), "write the address of a host in it")
	case a.Is4() && v.Bits() < 31 && a == last(v):
		d.wrong(p, fmt.Sprintf("%v is the broadcast address of its network", a), "write the address of a host")
	}
}

// last is the highest address of an IPv4 network: its broadcast address.
func last(p netip.Prefix) netip.Addr {
	b := p.Addr().As4()
	for i := p.Bits(); i < 32; i++ {
		b[i/8] |= 0x80 >> (i % 8)
	}
	return netip.AddrFrom4(b)
}

// checkVersion holds the advert's keys to what the version can say on the wire: version 2 has
// whole seconds in eight bits (RFC 3768 §5.3.7), version 3 hundredths in twelve (RFC 9568 §5.2.7).
func (d *document) checkVersion(in *Instance, path string) {
	if d.anyWrong(path + ".version") {
		return
	}
	v := in.AdvertInterval
	if in.Version == 2 && in.IPv6() {
		d.wrong(path+".version", "version 2 carries IPv4 only", "remove it: IPv6 needs version 3")
	}
	switch {
	case in.Version == 2 && v%time.Second != 0:
		d.wrong(path+".advert_interval", fmt.Sprintf("%v is not whole seconds, and version 2 knows no other", v), "write 1s, or use version: 3")
	case in.Version == 3 && v%(10*time.Millisecond) != 0:
		d.wrong(path+".advert_interval", fmt.Sprintf("%v is not a multiple of 10ms, and version 3 counts hundredths of a second", v), "round it to 10ms")
	case in.Version == 3 && v > 4095*10*time.Millisecond:
		d.wrong(path+".advert_interval", fmt.Sprintf("%v is more than version 3 can say, 40.95s", v), "shorten it")
	}
	if in.Version == 2 && d.mentions(path+".checksum") {
		d.wrong(path+".checksum", "version 2 has one checksum only", "remove it")
	}
	if d.mentions(path + ".auth") {
		if in.Version == 3 {
			d.wrong(path+".auth", "version 3 has no authentication", "remove it, or write version: 2")
		}
		if in.Auth != nil {
			d.checkPassword(path+".auth", true)
			d.absolute(path+".auth.password_file", in.Auth.PasswordFile)
		}
	}
}

// checkUnicast gives every member its address; beside unicast_peers a member needs none.
func (d *document) checkUnicast(c *Config, g *Group, in *Instance, path string) {
	p := path + ".unicast_addresses"
	d.checkTable(c, g, p, slices.Sorted(maps.Keys(in.UnicastAddresses)))
	if !in.Unicast {
		if d.mentions(p) && !d.mentions(path+".unicast") {
			d.wrong(p, "is of no use while unicast is false", "add unicast: true, or remove it")
		}
		in.UnicastAddresses = nil
		return
	}
	full := map[string]netip.Addr{}
	for _, m := range g.Members {
		n, _ := c.Node(m)
		a, given := in.UnicastAddresses[m]
		if !given && d.mentions(path+".unicast_peers") {
			continue
		}
		if !given {
			a, in.UnicastByDefault = n.Address, append(in.UnicastByDefault, m)
		}
		at := join(p, m)
		switch {
		case !a.IsValid() && !d.mentions(at) && !d.mentions("cluster.nodes."+m+".address"):
			d.wrong(path+".unicast", "there is no address for "+m, fmt.Sprintf("add %s under unicast_addresses, or an address under cluster.nodes", m))
		case a.IsValid() && len(in.Addresses) > 0 && a.Is6() != in.IPv6():
			d.wrong(at, fmt.Sprintf("the address of %s is %v, and adverts are %s", m, a, in.family()), fmt.Sprintf("write an %s address for %s under unicast_addresses", in.family(), m))
		case a.IsValid():
			full[m] = a
		}
	}
	in.UnicastAddresses = full
}

// lan is what must be unique where the groups meet: addresses, and virtual routers.
type lan struct {
	owners  map[place]string  // whose address it is, in words
	routers [256][]router     // by VRID
	ways    map[string]string // where a route or rule is, by what it is for
	macs    map[string]string // whose a virtual MAC's interface is, by node and name
}

// place is where an address can be once: anywhere, or, if it is link-local, on each interface of a node. Routers commonly have
// the same fe80::1 on all of theirs.
type place struct {
	addr       netip.Addr
	node, link string
}

func (in *Instance) places(a Address) []place {
	addr := a.Prefix.Addr()
	if !addr.Is6() || !addr.IsLinkLocalUnicast() {
		return []place{{addr: addr}}
	}
	var all []place
	for node, link := range in.Links(a) {
		all = append(all, place{addr, node, link})
	}
	return all
}

// router is a virtual router on an interface of a node.
type router struct {
	vrid  uint8
	group *Group
	in    *Instance
	path  string
}

func newLAN(c *Config) *lan {
	l := &lan{owners: map[place]string{}, macs: map[string]string{}, ways: map[string]string{}}
	for _, f := range c.Fencing {
		for _, level := range f.Levels {
			for _, dev := range level {
				if at, err := netip.ParseAddrPort(dev.bmc()); err == nil {
					l.owners[place{addr: at.Addr()}] = "the BMC of " + f.Node
				}
			}
		}
	}
	for _, n := range c.Cluster.Nodes {
		if n.Address.IsValid() {
			l.owners[place{addr: n.Address}] = "the address of node " + n.Name
		}
	}
	return l
}

// add notes an instance, and what it shares with another that it must not.
func (l *lan) add(d *document, g *Group, in *Instance, path string) {
	for i, a := range in.All() {
		v, p := a.Prefix, fmt.Sprintf("%s.addresses[%d]", path, i)
		if n := len(in.Addresses); i >= n {
			p = fmt.Sprintf("%s.excluded[%d]", path, i-n)
		}
		if !v.IsValid() {
			continue
		}
		places := in.places(a)
		if i := slices.IndexFunc(places, func(at place) bool { return l.owners[at] != "" }); i >= 0 {
			d.wrong(p, fmt.Sprintf("%v is %s, too", v.Addr(), l.owners[places[i]]), "choose another address, or remove one")
			continue
		}
		for _, at := range places {
			l.owners[at] = "in " + path
		}
	}
	l.addMAC(d, in, path)
	l.addWays(d, in, path)
	if in.VRID == 0 {
		return
	}
	me := router{in.VRID, g, in, path}
	for _, other := range l.routers[in.VRID] {
		if ifname, ok := other.meets(me); ok {
			d.wrong(path+".vrid", fmt.Sprintf("%d is taken on %s by %s", in.VRID, ifname, other.path), "choose another number from 1 to 255")
			break
		}
	}
	l.routers[in.VRID] = append(l.routers[in.VRID], me)
}

// meets reports whether two routers have the same number on what seems to be the same LAN: the
// same interface of a node, or, without a common node, the same name. Each family has its own numbers.
func (r router) meets(o router) (string, bool) {
	if r.vrid != o.vrid || r.in.IPv6() != o.in.IPv6() {
		return "", false
	}
	common := false
	for node, name := range r.in.Interface {
		if other, ok := o.in.Interface[node]; ok {
			common = true
			if other == name && name != "" {
				return name, true
			}
		}
	}
	for _, name := range r.in.Interface {
		for _, other := range o.in.Interface {
			if !common && name == other && name != "" {
				return name, true
			}
		}
	}
	return "", false
}

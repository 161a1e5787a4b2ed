package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// checkBalancing looks at the virtual servers of the groups and of the nodes.
func (d *document) checkBalancing(c *Config) {
	for _, g := range c.Groups {
		for i := range g.VirtualServers {
			g.VirtualServers[i].Group = g.Name
		}
	}
	taken := map[string]string{} // the path that has a name, or a service on a node
	claim := func(path, node, what string) {
		if other := taken[node+" "+what]; other != "" && !d.anyWrong(path) {
			d.wrong(path, fmt.Sprintf("%s is already used by %s", what, other), "change one of them")
		}
		taken[node+" "+what] = path
	}
	for _, v := range c.virtualServers() {
		p := v.path()
		if d.anyWrong(p) { // its values may be missing
			continue
		}
		d.checkVirtualServer(c, v, p)
		claim(p, "", "the name "+v.Name)
		for _, node := range v.Nodes {
			for i, a := range v.Addresses {
				claim(fmt.Sprintf("%s.addresses[%d]", p, i), node, fmt.Sprint(v.Protocol, " ", a.AddrPort()))
			}
			for i, m := range v.Marks {
				claim(fmt.Sprintf("%s.marks[%d]", p, i), node, fmt.Sprint(v.Family, " mark ", m))
			}
		}
	}
	d.checkIPVS(c)
}

func (d *document) checkVirtualServer(c *Config, v *VirtualServer, p string) {
	if !groupName.MatchString(v.Name) {
		d.wrong(p, fmt.Sprintf("%q is not a name", v.Name), "use letters, digits, hyphens and underscores, at most 32, and begin with a letter or digit")
	}
	if len(v.RealServers) == 0 {
		d.wrong(p+".real_servers", "is empty", "write real_servers: [10.0.0.11, 10.0.0.12]")
		return
	}
	v.Family = cmp.Or(v.Family, familyKey(v.RealServers[0].Address.AddrPort().Addr()))
	d.checkBalancers(c, v, p+".nodes")
	d.checkServices(c, v, p)
	d.checkScheduling(v, p)
	d.checkForwarding(v.Forwarding, p+".forwarding")
	d.checkPrograms(p, v.OnUp, v.OnDown)
	d.checkServerChecks(v, v.Checks, nil, p+".checks")
	for i := range v.RealServers {
		d.checkRealServer(c, v, i, fmt.Sprintf("%s.real_servers[%d]", p, i))
	}
	if s := v.Sorry; s != nil {
		s.Forwarding = d.checkDestination(c, v, s.Address, s.Forwarding, p+".sorry_server")
	}
	d.checkQuorum(v, p)
}

// checkBalancers finds out which nodes run a virtual server.
func (d *document) checkBalancers(c *Config, v *VirtualServer, p string) {
	members := c.members()
	if g, grouped := c.Group(v.Group); grouped {
		members = g.Members
	}
	d.checkNodes(c, v.Nodes, p)
	for i, n := range v.Nodes {
		if at := fmt.Sprintf("%s[%d]", p, i); !slices.Contains(members, n) && !d.anyWrong(at) {
			d.wrong(at, n+" is not a member", "remove it, or make it a member")
		}
	}
	v.Nodes = slices.DeleteFunc(slices.Clone(members), func(n string) bool { return d.mentions(p) && !slices.Contains(v.Nodes, n) })
}

// checkServices looks at the addresses and marks. Those of a group must be ones that its lease
// can stop.
func (d *document) checkServices(c *Config, v *VirtualServer, p string) {
	if len(v.Addresses)+len(v.Marks) == 0 {
		d.wrong(p, "has no addresses and no marks", `write addresses: ["10.0.0.100:80"]`)
	}
	g, grouped := c.Group(v.Group)
	grouped = grouped && !d.anyWrong("groups."+g.Name+".instances")
	if grouped && len(v.Marks) > 0 && !g.MarkAddress(v.Family).IsValid() {
		d.wrong(p+".marks", fmt.Sprintf("the marks are for %s, and the group has no such address", v.Family), "give the group one, or move this to virtual_servers at the top of the file")
	}
	for i, e := range v.Addresses {
		at, a := fmt.Sprintf("%s.addresses[%d]", p, i), e.AddrPort()
		in := slices.IndexFunc(g.Instances, func(in Instance) bool {
			return slices.ContainsFunc(in.All(), func(own Address) bool { return own.Bind && own.Prefix.Addr() == a.Addr() })
		})
		switch {
		case !d.checkServerAddress(at, e):
		case a.Port() == 0 && v.Persistence == nil:
			d.wrong(at, "has no port", fmt.Sprintf("write %q; to balance every port, add persistence: 6m", netip.AddrPortFrom(a.Addr(), 80)))
		case !grouped:
		case in < 0:
			d.wrong(at, fmt.Sprintf("%v is not an address that group %s binds", a.Addr(), g.Name), "add it to an instance, or move this to virtual_servers at the top of the file")
		case !g.Instances[in].AcceptMode:
			d.wrong(at, "accept_mode: false drops its packets before they are balanced", "remove accept_mode from the instance")
		}
	}
}

func (d *document) checkServerAddress(p string, e Endpoint) bool {
	a := e.AddrPort().Addr()
	if !a.IsValid() || a.Zone() != "" || a.Is4In6() || a.IsUnspecified() || a.IsMulticast() {
		d.wrong(p, fmt.Sprintf("%q is not a host's IP address, with or without a port", e), `write "10.0.0.11:80" or "[fd00::11]:80"; names are not looked up`)
		return false
	}
	return true
}

// families lists the address family of each service.
func (v *VirtualServer) families() (all []string) {
	for _, e := range v.Addresses {
		if a := e.AddrPort(); a.IsValid() {
			all = append(all, familyKey(a.Addr()))
		}
	}
	if len(v.Marks) > 0 {
		all = append(all, v.Family)
	}
	return all
}

func (d *document) checkScheduling(v *VirtualServer, p string) {
	if v.OnePacket && v.Protocol != "udp" && len(v.Addresses) > 0 {
		d.wrong(p+".one_packet", "works only with UDP", "remove it, or write protocol: udp")
	}
	if v.Persistence == nil {
		return
	}
	d.wholeSeconds(p+".persistence.timeout", v.Persistence.Timeout)
	if v.Persistence.Prefix > 32 && slices.Contains(v.families(), "ipv4") {
		d.wrong(p+".persistence.prefix", "is longer than an IPv4 address", "write a number from 1 to 32")
	}
}

func (d *document) wholeSeconds(p string, t time.Duration) {
	if t%time.Second != 0 {
		d.wrong(p, "the kernel takes whole seconds", fmt.Sprintf("write %v", t.Round(time.Second)))
	}
}

func (d *document) checkForwarding(f *Forwarding, p string) {
	switch {
	case f.Method != "tunnel" && (f.Encapsulation != "ipip" || f.Port != 0 || f.Checksum != "none"):
		d.wrong(p, "only a tunnel has an encapsulation, a port or a checksum", "remove them, or write method: tunnel")
	case f.Encapsulation == "gue" && f.Port == 0:
		d.wrong(p+".port", "is missing", "write the UDP port on which the real server receives gue")
	case f.Encapsulation != "gue" && f.Port != 0:
		d.wrong(p+".port", "only gue has a port", "remove it")
	case f.Encapsulation == "ipip" && f.Checksum != "none", f.Encapsulation == "gre" && f.Checksum == "remote":
		d.wrong(p+".checksum", fmt.Sprintf("%s has no %s checksum", f.Encapsulation, f.Checksum), "remove it")
	}
}

// checkDestination looks at a real or sorry server, and returns the forwarding that applies to it.
func (d *document) checkDestination(c *Config, v *VirtualServer, e Endpoint, own *Forwarding, p string) *Forwarding {
	if own != nil {
		d.checkForwarding(own, p+".forwarding")
	}
	f, a := cmp.Or(own, v.Forwarding), e.AddrPort()
	mixed := slices.ContainsFunc(v.families(), func(family string) bool { return family != familyKey(a.Addr()) })
	samePort := func(s Endpoint) bool { return s.AddrPort().Port() == a.Port() || s.AddrPort().Port() == 0 }
	switch p += ".address"; {
	case !d.checkServerAddress(p, e):
	case mixed && f.Method != "tunnel":
		d.wrong(p, "is of another address family than the virtual server", "use the same family, or forwarding: tunnel")
	case mixed && c.IPVS.Sync != nil:
		d.wrong(p, "the kernel can't synchronise connections to another address family", "use the virtual server's family, or remove ipvs.sync")
	case f.Method != "nat" && a.Port() != 0 && len(v.Addresses) > 0 && !slices.ContainsFunc(v.Addresses, samePort):
		d.wrong(p, fmt.Sprintf("forwarding: %s can't change the port to %d", f.Method, a.Port()), "leave the port out, or write forwarding: nat")
	}
	return f
}

func (d *document) checkRealServer(c *Config, v *VirtualServer, i int, p string) {
	r := &v.RealServers[i]
	r.Forwarding = d.checkDestination(c, v, r.Address, r.Forwarding, p)
	if !d.mentions(p + ".inhibit_on_failure") {
		r.Inhibit = v.Inhibit
	}
	if j := slices.IndexFunc(v.RealServers[:i], func(o RealServer) bool { return v.collide(*r, o) }); j >= 0 && !d.anyWrong(p) {
		d.wrong(p, fmt.Sprintf("is the same server as real_servers[%d]", j), "remove one, and raise the other's weight")
	}
	if r.ResumeConnections > r.MaxConnections {
		d.wrong(p+".resume_connections", "needs a max_connections that is at least as high", "add or raise max_connections")
	}
	d.checkPrograms(p, r.OnUp, r.OnDown)
	d.checkServerChecks(v, r.Checks, v.Checks, p+".checks")
	for _, k := range slices.Concat(v.Checks, r.Checks) {
		if k.needsPort() && k.Target(v, *r).Port() == 0 && !d.anyWrong(v.path()) {
			d.wrong(p, "check "+k.Name+" has no port to connect to", "add port: to the check")
		}
	}
}

// collide reports whether two real servers would be one entry of some service.
func (v *VirtualServer) collide(a, b RealServer) bool {
	in := func(r RealServer, service Endpoint) netip.AddrPort {
		at := r.Address.AddrPort()
		if r.Forwarding.Method == "nat" && at.Port() != 0 {
			return at
		}
		return netip.AddrPortFrom(at.Addr(), service.AddrPort().Port())
	}
	same := func(service Endpoint) bool { return in(a, service) == in(b, service) }
	return same("") || a.Address.AddrPort().Addr() == b.Address.AddrPort().Addr() && slices.ContainsFunc(v.Addresses, same)
}

func (d *document) checkPrograms(p string, up, down *ScriptCheck) {
	if up != nil {
		d.checkProbe(&Check{Script: up}, p+".on_up")
	}
	if down != nil {
		d.checkProbe(&Check{Script: down}, p+".on_down")
	}
}

func (d *document) checkQuorum(v *VirtualServer, p string) {
	var total int64
	for _, r := range v.RealServers {
		total += int64(r.Weight)
	}
	switch needed := int64(v.Quorum) + int64(v.Hysteresis); {
	case v.Hysteresis >= v.Quorum:
		d.wrong(p+".hysteresis", fmt.Sprintf("%d is not below the quorum of %d", v.Hysteresis, v.Quorum), "write a smaller number")
	case needed > total:
		d.doubt(p+".quorum", fmt.Sprintf("gaining the quorum takes a weight of %d, and all real servers together have %d", needed, total), "lower quorum or hysteresis, or raise the weights")
	}
}

func (d *document) checkIPVS(c *Config) {
	if d.mentions("ipvs") && len(c.virtualServers()) == 0 {
		d.doubt("ipvs", "has no effect without virtual_servers", "remove it")
	}
	d.wholeSeconds("ipvs.tcp_timeout", c.IPVS.TCPTimeout)
	d.wholeSeconds("ipvs.tcp_fin_timeout", c.IPVS.TCPFinTimeout)
	d.wholeSeconds("ipvs.udp_timeout", c.IPVS.UDPTimeout)
	s := c.IPVS.Sync
	if s == nil || d.anyWrong("ipvs.sync") {
		return
	}
	if !s.MulticastGroup.IsMulticast() {
		d.wrong("ipvs.sync.multicast_group", "is not a multicast address", "remove it to use 224.0.0.81")
	}
	const p = "ipvs.sync.interface"
	for node, name := range s.Interface {
		if node == "*" {
			d.checkLink(p, name)
		} else if d.knows(c, join(p, node), node) {
			d.checkLink(join(p, node), name)
		}
	}
	for _, node := range c.members() {
		if s.InterfaceOf(node) == "" && len(c.VirtualServersOf(node)) > 0 {
			d.wrong(p, "has none for "+node, "add it")
		}
	}
}

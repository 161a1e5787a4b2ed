package config

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/solevip/solevip/config/internal/report"
)

// conflicts records what must be unique across all groups, and reports the second use.
type conflicts struct {
	owners  map[scopedAddr]string // the user of each address, in words
	routers [256][]router         // by VRID
	routes  map[string]string     // the path of each route or rule, by its selector
	macs    map[string]string     // the path of each virtual MAC's instance, by node and name
}

// newConflicts starts with the addresses of the nodes and their BMCs.
func newConflicts(c *Config) *conflicts {
	seen := &conflicts{owners: map[scopedAddr]string{}, macs: map[string]string{}, routes: map[string]string{}}
	for _, f := range c.Fencing {
		for _, level := range f.Levels {
			for _, dev := range level {
				if at, err := netip.ParseAddrPort(dev.bmc()); err == nil {
					seen.owners[scopedAddr{addr: at.Addr()}] = "the BMC of " + f.Node
				}
			}
		}
	}
	for _, n := range c.Cluster.Nodes {
		if n.Address.IsValid() {
			seen.owners[scopedAddr{addr: n.Address}] = "the address of node " + n.Name
		}
	}
	return seen
}

// add records an instance, and reports what it shares with an earlier one.
func (seen *conflicts) add(rep *report.Report, g *Group, in *Instance, path string) {
	for i, a := range in.All() {
		v, p := a.Prefix, fmt.Sprintf("%s.addresses[%d]", path, i)
		if n := len(in.Addresses); i >= n {
			p = fmt.Sprintf("%s.excluded[%d]", path, i-n)
		}
		if !v.IsValid() {
			continue
		}
		scopes := scopesOf(in, a)
		if i := slices.IndexFunc(scopes, func(at scopedAddr) bool { return seen.owners[at] != "" }); i >= 0 {
			rep.Error(p, fmt.Sprintf("%v is %s, too", v.Addr(), seen.owners[scopes[i]]), "choose another address, or remove one")
			continue
		}
		for _, at := range scopes {
			seen.owners[at] = "in " + path
		}
	}
	seen.addMAC(rep, in, path)
	seen.addRoutes(rep, in, path)
	if in.VRID == 0 {
		return
	}
	me := router{in.VRID, g, in, path}
	for _, other := range seen.routers[in.VRID] {
		if ifname, ok := other.collides(me); ok {
			rep.Error(path+".vrid", fmt.Sprintf("%d is taken on %s by %s", in.VRID, ifname, other.path), "choose another number from 1 to 255")
			break
		}
	}
	seen.routers[in.VRID] = append(seen.routers[in.VRID], me)
}

// addMAC records a virtual MAC's interface, whose name must be unique on each node.
func (seen *conflicts) addMAC(rep *report.Report, in *Instance, path string) {
	if !in.VirtualMAC.Enabled {
		return
	}
	for node := range in.Interface {
		key := node + " " + in.VirtualMAC.Name
		if other, taken := seen.macs[key]; taken {
			rep.Error(path+".virtual_mac", fmt.Sprintf("the interface name %s is already used by %s", in.VirtualMAC.Name, other), "write virtual_mac: {name: ...} with another name")
			return
		}
	}
	for node := range in.Interface {
		seen.macs[node+" "+in.VirtualMAC.Name] = path
	}
}

// addRoutes records an instance's routes and rules, and refuses duplicates.
func (seen *conflicts) addRoutes(rep *report.Report, in *Instance, path string) {
	note := func(what, p, hint string) {
		if first, taken := seen.routes[what]; taken {
			rep.Error(p, "is the same as "+first, hint)
			return
		}
		seen.routes[what] = p
	}
	for i, r := range in.Routes {
		if r.To.IsValid() {
			note(fmt.Sprint("route ", r.To, r.Table, r.Metric), fmt.Sprintf("%s.routes[%d]", path, i), "remove one, or give it another metric or table")
		}
	}
	for i, r := range in.Rules {
		note(fmt.Sprint("rule ", r, r.IPv6(*in)), fmt.Sprintf("%s.rules[%d]", path, i), "remove one")
	}
}

// scopedAddr is an address with the scope in which it must be unique. For a link-local address that
// is one interface of one node, because routers commonly have fe80::1 on all interfaces.
type scopedAddr struct {
	addr       netip.Addr
	node, link string
}

func scopesOf(in *Instance, a Address) []scopedAddr {
	addr := a.Prefix.Addr()
	if !addr.Is6() || !addr.IsLinkLocalUnicast() {
		return []scopedAddr{{addr: addr}}
	}
	var all []scopedAddr
	for node, link := range in.Links(a) {
		all = append(all, scopedAddr{addr, node, link})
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

// collides reports whether two routers have the same VRID and family on what seems to be one LAN,
// and names the interface. One LAN means the same interface of a common node or, without a common
// node, the same interface name.
func (r router) collides(o router) (string, bool) {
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

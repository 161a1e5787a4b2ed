package keepalived

import (
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
)

// cluster is what the routers are together.
type cluster struct {
	sources []string
	nodes   []string // in the order of the sources, and then peers of whom there was no file
	peers   []string // the latter
	groups  []*group
	routers []*router
	told    []told
	log     *journal

	protected bool // the groups get protection lease or fence
	balancers []*balancer
	ipvs      pairs
}

// group is one entry of groups.
type group struct {
	name    string
	virtual []*virtual
	own     map[string][]check // of the sync group itself, by node
	// sync is the sync group itself, by node; nil: it is none.
	sync     map[string]*instance
	syncName string
	checks   []placed
	left     []string
	preempt  bool
	delay    string // the value of preempt_delay; "" if no node waits
}

// virtual is one virtual router, with the instance of each node that runs it.
type virtual struct {
	vrid      int
	at        map[string]*instance // by node
	nodes     []string             // the keys of at, in the order of the cluster's
	addresses []address
	unicast   map[string]netip.Addr // nil: multicast
	peers     []netip.Addr          // where adverts go if unicast lacks a node; otherwise nil
	anySource bool                  // adverts are taken from every sender
	anyFirst  bool                  // IPv6: a router's first address is not link-local
	grouped   bool
	vmacName  string // of the virtual MAC's interface; "": the name that solevip gives
	password  string // the name of its file
}

func (v *virtual) first() *instance { return v.at[v.nodes[0]] }

// instances are those of the nodes, in their order.
func (v *virtual) instances() (all []*instance) {
	for _, node := range v.nodes {
		all = append(all, v.at[node])
	}
	return all
}

// merge finds the virtual routers that are the same on several nodes, and what moves together.
func merge(routers []*router, protected bool, log *journal) *cluster {
	c := &cluster{routers: routers, protected: protected, log: log}
	var all []*virtual
	for _, r := range routers {
		c.nodes = append(c.nodes, r.name)
		if !slices.Contains(c.sources, r.source.Path) {
			c.sources = append(c.sources, r.source.Path)
		}
	}
	for _, r := range routers {
		for _, in := range r.instances {
			all = c.join(all, in)
		}
	}
	all = c.withoutConflicts(all)
	for _, v := range all {
		c.findPeers(v)
	}
	all = c.withoutConflicts(all) // peers without a file are nodes by now, on which more may meet
	for _, v := range all {
		c.compareAdverts(v)
		c.linkLocal(v)
	}
	c.syncGroups(all)
	for _, v := range all {
		if !v.grouped {
			c.addGroup(v.first().name, []*virtual{v}, nil)
		}
	}
	for _, g := range c.groups {
		c.compare(g)
		g.checks = c.checks(g)
		c.preempts(g)
		c.notified(g)
	}
	c.compareNotify()
	c.nameVMACs()
	c.namePasswords()
	c.withoutDoubles()
	c.mergeBalancers()
	return c
}

// join adds an instance to the virtual router that it is part of: one with its number that another node has, and an
// address, the name, or else the interface in common. A link-local address counts last: every LAN may have its fe80::1.
func (c *cluster) join(all []*virtual, in *instance) []*virtual {
	node := in.router.name
	same := []func(v *virtual) bool{
		func(v *virtual) bool {
			return slices.ContainsFunc(v.addresses, func(a address) bool { return !a.perLink() && in.has(a) })
		},
		func(v *virtual) bool { return v.first().name == in.name },
		func(v *virtual) bool { return v.first().iface == in.iface },
		func(v *virtual) bool { return slices.ContainsFunc(v.addresses, in.has) },
	}
	for _, is := range same {
		for _, v := range all {
			if v.vrid == in.vrid && v.six() == in.six() && v.at[node] == nil && is(v) {
				v.add(c, node, in)
				return all
			}
		}
	}
	v := &virtual{vrid: in.vrid, at: map[string]*instance{}}
	v.add(c, node, in)
	return append(all, v)
}

func (in *instance) has(a address) bool { return slices.ContainsFunc(in.addresses, a.same) }

// same reports whether it is the same address, however it is to be bound.
func (a address) same(o address) bool { return a.prefix.Addr() == o.prefix.Addr() && a.nth == o.nth }

func (v *virtual) add(c *cluster, node string, in *instance) {
	missing := 0
	for _, a := range in.addresses {
		i := slices.IndexFunc(v.addresses, a.same)
		switch {
		case i < 0:
			v.addresses = append(v.addresses, a)
			missing++
		case len(v.nodes) == 0:
			c.log.add(a.at, Dropped, a.prefix.Addr().String(), in.label()+"is here twice")
		case v.addresses[i].prefix != a.prefix:
			c.log.add(a.at, Changed, a.prefix.String(), in.label()+"another node has another prefix length, which is taken for all")
		case v.addresses[i].untracked != a.untracked && a.iface != "":
			c.log.add(a.at, Changed, a.prefix.String(), in.label()+"only some nodes say no_track, which is taken for all")
		}
	}
	if len(v.nodes) > 0 && (missing > 0 || len(in.addresses) < len(v.addresses)) {
		c.log.add(in.at, Changed, "virtual_ipaddress", in.label()+"the nodes have different addresses; each gets all of them")
	}
	v.at[node] = in
	v.nodes = append(v.nodes, node)
}

// withoutConflicts leaves out what can't be twice: an address, and a number on an interface.
func (c *cluster) withoutConflicts(all []*virtual) []*virtual {
	owner := map[site]*instance{}
	var kept []*virtual
	for _, v := range all {
		in := v.first()
		v.addresses = slices.DeleteFunc(v.addresses, func(a address) bool {
			sites := v.sites(a)
			if i := slices.IndexFunc(sites, func(s site) bool { return owner[s] != nil }); i >= 0 {
				c.log.add(in.at, Dropped, a.prefix.Addr().String(), in.label()+"the address is in "+owner[sites[i]].name+", too; it stays there")
				return true
			}
			for _, s := range sites {
				owner[s] = in
			}
			return false
		})
		if n := len(v.advertised()); n > maxAddresses {
			c.log.add(in.at, Changed, "virtual_ipaddress", in.label()+fmt.Sprintf("an advert holds %d addresses; %d more go to excluded", maxAddresses, n-maxAddresses))
			v.exclude(maxAddresses)
		}
		i := slices.IndexFunc(kept, v.meets)
		switch {
		case len(v.advertised()) == 0:
			c.log.add(in.at, Dropped, "vrrp_instance", in.label()+"the virtual router is left out: no address is left")
		case i >= 0:
			c.log.add(in.at, Dropped, "vrrp_instance", in.label()+fmt.Sprintf("the virtual router is left out: %s has the number %d on the same interface", kept[i].first().name, v.vrid))
		default:
			kept = append(kept, v)
		}
	}
	return kept
}

// site is where an address can be once: anywhere, or, if it is link-local, on one interface of a node.
type site struct {
	addr       netip.Addr
	node, link string
}

func (v *virtual) sites(a address) (all []site) {
	if !a.perLink() {
		return []site{{addr: a.prefix.Addr()}}
	}
	on, _ := v.links(a)
	for i, node := range v.nodes {
		all = append(all, site{a.prefix.Addr(), node, on[i]})
	}
	return all
}

// compareAdverts reports a router whose keepalived won't accept the adverts: it wants just its own addresses there, in any order.
func (c *cluster) compareAdverts(v *virtual) {
	var ours []netip.Addr
	for _, a := range v.advertised() {
		ours = append(ours, a.prefix.Addr())
	}
	slices.SortFunc(ours, netip.Addr.Compare)
	for _, in := range v.instances() {
		if len(in.sent) > 0 && !slices.Equal(ours, slices.SortedFunc(slices.Values(in.sent), netip.Addr.Compare)) {
			c.log.add(in.at, Changed, "virtual_ipaddress", in.label()+
				"the adverts list other addresses than this file; keepalived discards them, and both would be active: give it the same list first")
		}
	}
}

// advertised are the addresses in the adverts.
func (v *virtual) advertised() []address {
	return slices.DeleteFunc(slices.Clone(v.addresses), func(a address) bool { return a.excluded })
}

// excluded are the others.
func (v *virtual) excluded() []address {
	return slices.DeleteFunc(slices.Clone(v.addresses), func(a address) bool { return !a.excluded })
}

// exclude takes addresses out of the adverts, beyond the first ones.
func (v *virtual) exclude(beyond int) {
	n := 0
	for i := range v.addresses {
		if !v.addresses[i].excluded {
			n++
			v.addresses[i].excluded = n > beyond
		}
	}
}

const maxAddresses = 255 // RFC 9568 section 5.2.5: the count is one byte

// meets reports whether two virtual routers have the same number on what seems to be the same LAN. Each family has
// its own numbers.
func (v *virtual) meets(o *virtual) bool {
	if v.vrid != o.vrid || v.six() != o.six() {
		return false
	}
	common := false
	for node, in := range v.at {
		if other := o.at[node]; other != nil {
			common = true
			if other.iface == in.iface {
				return true
			}
		}
	}
	for _, in := range v.at {
		for _, other := range o.at {
			if !common && in.iface == other.iface {
				return true
			}
		}
	}
	return false
}

// syncGroups makes groups of what moves together. The first router's word counts.
func (c *cluster) syncGroups(all []*virtual) {
	for _, r := range c.routers {
		for _, sg := range r.groups {
			var vs []*virtual
			for _, name := range sg.members {
				i := slices.IndexFunc(all, func(v *virtual) bool { in := v.at[r.name]; return in != nil && in.name == name })
				switch {
				case i < 0:
					c.log.add(sg.at, Dropped, "group", fmt.Sprintf("%s: %s is no virtual router that was carried over", sg.name, name))
				case slices.Contains(vs, all[i]):
				case !all[i].grouped && (len(vs) == 0 || slices.Equal(vs[0].nodes, all[i].nodes)):
					vs = append(vs, all[i])
				case !all[i].grouped:
					c.log.add(sg.at, Changed, "group", fmt.Sprintf("%s: %s runs on other nodes than %s, so it becomes a group of its own", sg.name, name, vs[0].at[r.name].name))
				}
			}
			if len(vs) > 0 {
				c.addGroup(sg.name, vs, sg)
			}
		}
	}
}

// ownOf is what the sync groups of a name track and notify themselves, on every node of a virtual router. A peer without a
// file does as the first.
func (c *cluster) ownOf(sg *syncGroup, v *virtual) map[string]*instance {
	own := map[string]*instance{}
	for _, node := range v.nodes {
		own[node] = sg.own
		for _, r := range c.routers {
			if r.name != node {
				continue
			}
			own[node] = &instance{router: r}
			for _, o := range r.groups {
				if o.name == sg.name {
					own[node] = o.own
				}
			}
		}
	}
	return own
}

// addGroup makes a group of virtual routers; sg is the sync group that they are, if they are one.
func (c *cluster) addGroup(name string, vs []*virtual, sg *syncGroup) {
	g := &group{virtual: vs, own: map[string][]check{}}
	if sg != nil {
		g.left, g.syncName, g.sync = slices.Clone(sg.own.left), sg.name, c.ownOf(sg, vs[0])
		for node, in := range g.sync {
			g.own[node] = in.checks
		}
	}
	g.name = unique(entryName(name, groupLength, "group"), groupLength, func(n string) bool {
		return slices.ContainsFunc(c.groups, func(o *group) bool { return strings.EqualFold(o.name, n) })
	})
	for _, v := range vs {
		v.grouped = true
		for _, node := range v.nodes {
			for _, l := range v.at[node].left {
				if !slices.Contains(g.left, l) {
					g.left = append(g.left, l)
				}
			}
		}
	}
	c.groups = append(c.groups, g)
}

// oneOwner leaves one node the priority of an address owner.
func (c *cluster) oneOwner(v *virtual) {
	owner := ""
	for _, node := range v.nodes {
		in := v.at[node]
		switch {
		case in.priority != 255:
		case owner == "":
			owner = node
		default:
			in.priority = 254
			c.log.add(in.at, Changed, "priority", in.label()+"255 is for the one owner of the addresses, and that is "+owner+" already; it becomes 254")
		}
	}
}

// compare tells where a group has one value, and its instances have several.
func (c *cluster) compare(g *group) {
	lead := g.virtual[0]
	c.oneOwner(lead)
	for _, v := range g.virtual {
		for _, node := range v.nodes {
			in, base, same := v.at[node], lead.at[node], v.first()
			if in.priority != base.priority {
				c.log.add(in.at, Changed, "priority", fmt.Sprintf("%spriority %d; the group has one for each node, %d as in %s", in.label(), in.priority, base.priority, base.name))
			}
			if d := in.differs(same); len(d) > 0 {
				c.log.add(in.at, Changed, "vrrp_instance", fmt.Sprintf("%sthe nodes differ, and the settings of %s are used for all: %s", in.label(), same.router.name, strings.Join(d, ", ")))
			}
		}
		if v.first().announce.keys() != lead.first().announce.keys() {
			c.log.add(v.first().at, Changed, "garp_master_*", v.first().label()+"the group has one announce, that of "+lead.first().name)
		}
	}
}

// differs names what a virtual router has once, and another node has otherwise.
func (in *instance) differs(o *instance) (keywords []string) {
	ways := func(in *instance) string { return fmt.Sprint(in.waysYAML(false), in.waysYAML(true)) }
	for _, k := range []struct {
		keyword string
		same    bool
	}{
		{"version", in.version == o.version},
		{"advert_int", in.interval == o.interval},
		{"authentication", in.pass == o.pass},
		{"v3_checksum_as_v2", in.checksum == o.checksum},
		{"down_timer_adverts", in.downTimer == o.downTimer},
		{"mcast_dst_ip", in.group == o.group},
		{"unicast_ttl", in.ttl == o.ttl},
		{"no_accept", in.deaf == o.deaf},
		{"use_vmac", in.vmac == o.vmac},
		{"dont_track_primary", in.untracked == o.untracked},
		{"virtual_routes, virtual_rules", ways(in) == ways(o)},
		{"garp_master_*", in.announce.keys() == o.announce.keys()},
		{"vrrp_startup_delay", in.router.defaults.startDelay == o.router.defaults.startDelay},
	} {
		if !k.same {
			keywords = append(keywords, k.keyword)
		}
	}
	return keywords
}

// nameRouters gives every router the name of a node: router_id, else the config-id, the host (of a lone file) or the file.
func nameRouters(rs []*router, host string, log *journal) {
	count := map[string]int{}
	for _, r := range rs {
		count[strings.ToLower(r.name)]++
	}
	taken := map[string]bool{}
	for _, r := range rs {
		was, name := r.name, r.name
		if was != "" && count[strings.ToLower(was)] > 1 {
			log.add(r.named, Changed, "router_id", "several routers say that they are "+was+", so they are named otherwise")
			name = ""
		}
		switch {
		case name != "":
		case r.source.ID != "":
			name = r.source.ID
		case len(rs) == 1 && host != "":
			name = host
		default:
			name = fileName(r.source.Path)
		}
		r.name = unique(entryName(name, nodeLength, "node"), nodeLength, func(n string) bool { return taken[strings.ToLower(n)] })
		taken[strings.ToLower(r.name)] = true
		if r.name != was {
			log.add(Place{File: r.source.Path}, Changed, "node", "is named "+r.name+": this must be the host name, or what solevip run --node says")
		}
	}
}

// fileName is what a file says of its router: its name, or that of its directory when it is like any other.
func fileName(path string) string {
	base := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
	if base == "keepalived" {
		if dir := filepath.Base(filepath.Dir(path)); dir != "." && dir != "/" && dir != "keepalived" {
			return dir
		}
	}
	return base
}

const (
	nodeLength  = 63
	groupLength = 32
)

// entryName makes a name of a text: letters, digits, hyphens and underscores, in nodes' names also dots.
func entryName(s string, length int, otherwise string) string {
	s = strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '_', r == '-', r == '.' && length == nodeLength:
			return r
		}
		return '-'
	}, s)
	s = strings.TrimLeft(s, "._-")
	s = strings.TrimRight(s[:min(len(s), length)], "._-")
	if s == "" {
		return otherwise
	}
	return s
}

// unique numbers a name that is taken.
func unique(name string, length int, taken func(string) bool) string {
	out := name
	for i := 2; taken(out); i++ {
		end := fmt.Sprintf("-%d", i)
		out = name[:min(len(name), length-len(end))] + end
	}
	return out
}

// sortedKeys lists the keys of a mapping by node, in the order of the cluster's nodes.
func (c *cluster) sortedKeys(m map[string]netip.Addr) []string {
	return slices.SortedFunc(maps.Keys(m), func(a, b string) int { return slices.Index(c.nodes, a) - slices.Index(c.nodes, b) })
}

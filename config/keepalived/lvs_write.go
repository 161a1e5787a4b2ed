package keepalived

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// balancer is a virtual server of the new file, with the nodes that have it alike.
type balancer struct {
	name  string
	group *group // nil: it stands at the top of the file
	nodes []string
	lines []string
}

// mergeBalancers places the virtual servers. A peer without a file does as the first router.
func (c *cluster) mergeBalancers() {
	for _, node := range c.nodes {
		r := c.fileOf(node)
		for _, v := range r.lvs.servers {
			g, why := c.groupFor(v, node)
			b := c.balancerLike(v, g)
			b.nodes = append(b.nodes, node)
			if g == nil {
				r.note(v.head, Changed, "virtual_servers."+b.name+", outside of the groups: "+why)
			} else {
				r.note(v.head, Mapped, "groups."+g.name+".virtual_servers."+b.name)
			}
			if g != nil && v.forwarding != "nat" {
				r.note(v.head, Changed, "no node of this group may be one of its real servers: a backup takes the address off lo, and drops packets to it")
			}
			if g == nil && v.suspend {
				r.note(v.head, Changed, "ha_suspend has no effect outside of a group: the checks always run")
			}
		}
	}
	c.mergeIPVS()
}

func (c *cluster) fileOf(node string) *router {
	return c.routers[max(0, slices.IndexFunc(c.routers, func(r *router) bool { return r.name == node }))]
}

// groupFor finds the node's group that has every address of a virtual server.
func (c *cluster) groupFor(v *virtualServer, node string) (_ *group, why string) {
	if slices.ContainsFunc(v.services, func(s service) bool { return s.mark != 0 }) {
		return nil, "a firewall mark doesn't say which group it belongs to; move it there, so that only the holder balances it"
	}
	for _, g := range c.groups {
		deaf := false
		foreign := func(s service) bool {
			return !slices.ContainsFunc(g.virtual, func(in *virtual) bool {
				has := slices.ContainsFunc(in.addresses, func(a address) bool { return !a.unbound && a.prefix.Addr() == s.address.Addr() })
				deaf = deaf || has && in.first().deaf
				return has
			})
		}
		switch {
		case !slices.Contains(g.virtual[0].nodes, node) || slices.ContainsFunc(v.services, foreign):
		case deaf:
			return nil, "no_accept drops its packets before they are balanced; remove accept_mode: false"
		default:
			return g, ""
		}
	}
	return nil, "no single group has all its addresses"
}

func (c *cluster) balancerLike(v *virtualServer, g *group) *balancer {
	lines := v.lines(g != nil)
	if i := slices.IndexFunc(c.balancers, func(b *balancer) bool { return b.group == g && slices.Equal(b.lines, lines) }); i >= 0 {
		return c.balancers[i]
	}
	name := strings.Join(v.head.words[1:], "-")
	if v.head.word(0) == "group" {
		name = v.head.word(1)
	} else if v.services[0].mark == 0 {
		name = v.protocol + "-" + name
	}
	b := &balancer{group: g, lines: lines}
	b.name = unique(entryName(name, groupLength, "server"), groupLength, func(n string) bool {
		return slices.ContainsFunc(c.balancers, func(o *balancer) bool { return o.name == n })
	})
	c.balancers = append(c.balancers, b)
	return b
}

// lines is the virtual server as YAML. Checks that all real servers have alike are written once.
func (v *virtualServer) lines(grouped bool) []string {
	lines := slices.Clone([]string(v.keys))
	addChecks := func(indent string, checks []pairs) {
		for i, k := range checks {
			if i == 0 {
				lines = append(lines, indent+"checks:")
			}
			k = slices.Clone(k)
			k.add("holder_only", v.suspend && grouped)
			lines = append(lines, indent+"  - "+k.String())
		}
	}
	shared := !slices.ContainsFunc(v.reals, func(r realServer) bool { return !slices.EqualFunc(r.checks, v.reals[0].checks, slices.Equal) })
	if shared {
		addChecks("", v.reals[0].checks)
	}
	lines = append(lines, "real_servers:")
	for _, r := range v.reals {
		lines = append(lines, "  - "+r.keys[0])
		for _, key := range r.keys[1:] {
			lines = append(lines, "    "+key)
		}
		if !shared {
			addChecks("    ", r.checks)
		}
	}
	return lines
}

// mergeIPVS takes each setting from the first router that has it.
func (c *cluster) mergeIPVS() {
	var sync *router
	mixed := false
	for _, r := range slices.Backward(c.routers) {
		if r.lvs.timeouts != nil {
			c.ipvs = slices.Clone(r.lvs.timeouts)
		}
		if r.lvs.sync != nil {
			sync = r
		}
		mixed = mixed || slices.ContainsFunc(r.lvs.servers, func(v *virtualServer) bool { return v.mixed })
	}
	for _, r := range c.routers {
		if !slices.Equal(r.lvs.timeouts, c.ipvs) || sync != nil && !slices.Equal(r.lvs.sync, sync.lvs.sync) {
			c.log.add(Place{File: r.source.Path}, Changed, "lvs_*", "the routers differ in lvs_sync_daemon or lvs_timeouts; the first that has them counts for all")
		}
	}
	switch {
	case sync == nil:
	case mixed:
		sync.note(sync.lvs.syncLine, Dropped, "the kernel can't synchronise while a tunnel leads to another address family")
	default:
		var interfaces pairs
		for _, node := range c.nodes {
			interfaces.text(quote(node), cmp.Or(c.fileOf(node).lvs.syncInterface, sync.lvs.syncInterface))
		}
		c.ipvs.add("sync", append(pairs{"interface: " + interfaces.String()}, sync.lvs.sync...))
	}
}

// writeBalancers writes those of a group, or with nil the others and the section ipvs.
func (c *cluster) writeBalancers(p func(string, ...any), g *group) {
	indent, nodes := "", c.nodes
	if g != nil {
		indent, nodes = "    ", g.virtual[0].nodes
	}
	for i, b := range slices.DeleteFunc(slices.Clone(c.balancers), func(b *balancer) bool { return b.group != g }) {
		if i == 0 {
			p("%svirtual_servers:", indent)
		}
		p("%s  %s:", indent, quote(b.name))
		if len(b.nodes) < len(nodes) {
			p("%s    nodes: %s", indent, listYAML(each(b.nodes, quote)))
		}
		for _, l := range b.lines {
			p("%s    %s", indent, l)
		}
	}
	if g == nil && c.ipvs != nil {
		p("ipvs:\n  %s", strings.Join(c.ipvs, "\n  "))
	}
}

// writeWithoutGroups writes the file of routers that only balance.
func (c *cluster) writeWithoutGroups() []byte {
	var b bytes.Buffer
	p := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	p("# Imported from keepalived: %s", comment(strings.Join(c.sources, ", ")))
	p("cluster:\n  nodes: %v", pairs(each(c.nodes, func(n string) string { return quote(n) + ": {}" })))
	c.writeBalancers(p, nil)
	return b.Bytes()
}

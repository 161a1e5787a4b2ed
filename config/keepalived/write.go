package keepalived

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/text/printable"
)

// The file is text, so that it can say things between the keys. Lines in which a key follows the # at once are what
// raises a group to protection fence.

func (c *cluster) write() []byte {
	if len(c.groups) == 0 {
		return c.writeWithoutGroups()
	}
	var b bytes.Buffer
	p := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	for i, s := range c.sources {
		if i == 0 {
			p("# Imported from keepalived: %s", comment(s))
		} else {
			p("# and %s", comment(s))
		}
	}
	p("# The same file goes to every node. Check it with: solevip check -c FILE")
	p("#")
	p("# As in keepalived, the groups use VRRP only, so two nodes can have a VIP at once. To prevent that, import again")
	p("# with --cluster, --members, --arbiters and a fence device or --protection lease: see solevip import --help.")
	p("# Follow the steps that it prints, also if solevip runs already: a mix of protected and unprotected nodes is unsafe.")
	p("# To add fencing by hand instead, uncomment the lines below that have no space after the #, fill in their values,")
	p("# and remove the lines that they replace. These commands make the certificates, the second once for each node:")
	p("#")
	p("# $ solevip cert init --cluster %s", c.name())
	p("# $ solevip cert issue %s", c.nodes[0])
	p("cluster:")
	p("  #name: %s", quote(c.name()))
	p(`  #tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}`)
	p("  nodes:")
	e := c.examples()
	for _, n := range c.nodes {
		p("    %s: {}", quote(n))
		p("    #%s: {address: %s}", quote(n), ip(c.address(n, e)))
	}
	if len(c.nodes) == 1 {
		p("    # Only one router was given: add the others, or import all files at once.")
	}
	if len(c.nodes)%2 == 0 {
		p("    #%s: {address: %v, role: arbiter}", unique("arb", nodeLength, func(n string) bool { return slices.Contains(c.nodes, n) }), e.next())
	}
	p("#fencing:")
	for _, n := range c.nodes {
		p("#  %s: {levels: [[{ipmi: {address: %v, username: fence, password_file: /etc/solevip/%s.pass}}]]}",
			quote(n), e.next(), n)
	}
	c.writeSections(p, style{})
	return b.Bytes()
}

// name is a name for the cluster. Unlike a group's, it can't end with a hyphen or an underscore.
func (c *cluster) name() string { return entryName(c.groups[0].name, nodeLength, "cluster") }

func (c *cluster) writeSections(p func(string, ...any), s style) {
	p("groups:")
	for _, g := range c.groups {
		c.writeGroup(p, g, s)
		c.writeBalancers(p, g)
	}
	c.writeBalancers(p, nil)
	c.writeNotify(p)
}

// address is the node's, as far as unicast says, or an example.
func (c *cluster) address(node string, e *examples) netip.Addr {
	for _, g := range c.groups {
		for _, v := range g.virtual {
			if a, ok := v.unicast[node]; ok {
				return a
			}
		}
	}
	return e.next()
}

// examples are addresses to be replaced, which nothing in the file has.
type examples struct {
	used map[netip.Addr]bool
	last netip.Addr
}

func (c *cluster) examples() *examples {
	e := &examples{used: map[netip.Addr]bool{}, last: netip.AddrFrom4([4]byte{198, 51, 100, 0})} // RFC 5737
	for _, g := range c.groups {
		for _, v := range g.virtual {
			for _, a := range v.addresses {
				e.used[a.prefix.Addr()] = true
			}
			for _, a := range v.unicast {
				e.used[a] = true
			}
		}
	}
	return e
}

func (e *examples) next() netip.Addr {
	for e.last = e.last.Next(); e.used[e.last]; e.last = e.last.Next() {
	}
	return e.last
}

func (c *cluster) writeGroup(p func(string, ...any), g *group, s style) {
	lead := g.virtual[0]
	in := lead.first()
	p("  %s:", quote(g.name))
	p("%s", cmp.Or(s.protection, "    protection: vrrp\n    #protection: fence           # instead of the line above"))
	if len(lead.nodes) < len(c.nodes) {
		p("    members: [%s]", strings.Join(each(lead.nodes, quote), ", "))
	}
	asGiven := lead.priorities(func(node string) int { return lead.at[node].priority })
	if lowered := lead.priorities(lead.withoutOwner); s.protection != "" || lowered == asGiven {
		p("    priority: {%s}", lowered)
	} else {
		p("    priority: {%s}", asGiven)
		p("    #priority: {%s}           # instead of the line above: a protected group has no address owner (255)", lowered)
	}
	if g.preempt {
		p("    preempt: true")
		if g.delay != "" {
			p("    preempt_delay: %s", g.delay)
		}
	}
	if d := in.router.defaults.startDelay; d > 0 {
		p("    start_delay: %v", d)
	}
	p("    instances:")
	for i, name := range c.instanceNames(g) {
		c.writeInstance(p, g.virtual[i], name, s)
	}
	if len(g.checks) > 0 {
		p("    checks:")
	}
	names := g.checkNames()
	for i, k := range g.checks {
		p("      - name: %s", quote(names[i]))
		p("        %s", k.probe)
		if len(k.nodes) < len(lead.nodes) {
			p("        nodes: [%s]", strings.Join(each(k.nodes, quote), ", "))
		}
		for _, t := range strings.Split(k.timing, ", ") {
			p("        %s", t)
		}
		if k.failed {
			p("        initial: bad")
		}
		if k.turned {
			p("        reverse: true")
		}
		if k.weight != 0 {
			p("        weight: %d", k.weight)
		}
	}
	if a := in.announce.keys(); a != "" {
		p("    announce: {%s}", a)
	}
	if slices.ContainsFunc(g.virtual, func(v *virtual) bool {
		return slices.ContainsFunc(v.addresses, func(a address) bool { return a.unbound })
	}) {
		p("    #hooks: {promote: /etc/solevip/promote.sh, demote: /etc/solevip/demote.sh}   # these move the VIP")
	}
	for _, l := range g.left {
		p("    # not carried over: %s", comment(l))
	}
}

func (v *virtual) priorities(of func(node string) int) string {
	return strings.Join(each(v.nodes, func(n string) string { return fmt.Sprintf("%s: %d", quote(n), of(n)) }), ", ")
}

// withoutOwner is a node's priority where none may be 255. Those just below the owner move down with it.
func (v *virtual) withoutOwner(node string) int {
	own := v.at[node].priority
	for above := own + 1; above <= 255; above++ {
		if !slices.ContainsFunc(v.instances(), func(in *instance) bool { return in.priority == above }) {
			return own
		}
	}
	return own - 1
}

func (c *cluster) writeInstance(p func(string, ...any), v *virtual, name string, s style) {
	in := v.first()
	p("      - interface: %s", v.interfaces())
	if name != "" {
		p("        name: %s", quote(name))
	}
	if in.untracked {
		p("        track_interface: false")
	}
	p("        vrid: %d", v.vrid)
	p("        version: %d", in.version)
	p("        advert_interval: %v", in.interval)
	if in.downTimer != 0 && in.downTimer != 3 {
		p("        down_timer_adverts: %d", in.downTimer)
	}
	p("        addresses: [%s]", strings.Join(each(v.advertised(), v.addressYAML), ", "))
	if more := v.excluded(); len(more) > 0 {
		p("        excluded: [%s]", strings.Join(each(more, v.addressYAML), ", "))
	}
	for _, key := range []string{"routes", "rules"} {
		for i, w := range in.waysYAML(key == "rules") {
			if i == 0 {
				p("        %s:", key)
			}
			p("          - %s", w)
		}
	}
	if in.deaf {
		p("        accept_mode: false")
	}
	if in.vmac.used {
		p("        virtual_mac: %s", v.vmacKey())
	}
	if in.checksum {
		p("        checksum: no-pseudo-header")
	}
	c.writeWire(p, v)
	if in.pass && s.path != nil {
		p("        auth: {password_file: %s}", s.path(v.password))
	} else if in.pass {
		p("        auth: {password_file: %s}         # write keepalived's auth_pass into it, mode 0600", filepath.Join("/etc/solevip", v.password))
	}
}

// interfaces is one name, or one for each node.
func (v *virtual) interfaces() string {
	one := v.first().iface
	if !slices.ContainsFunc(v.nodes, func(n string) bool { return v.at[n].iface != one }) {
		return quote(one)
	}
	return "{" + strings.Join(each(v.nodes, func(n string) string { return quote(n) + ": " + quote(v.at[n].iface) }), ", ") + "}"
}

func (a announce) keys() string {
	var keys []string
	if a.repeat != nil {
		keys = append(keys, fmt.Sprintf("repeat: %d", *a.repeat))
	}
	if a.interval != nil {
		keys = append(keys, fmt.Sprintf("interval: %v", a.interval.Round(time.Millisecond)))
	}
	if a.delay != nil {
		keys = append(keys, fmt.Sprintf("delay: %v", a.delay.Round(time.Millisecond)))
	}
	if a.refresh != nil {
		keys = append(keys, fmt.Sprintf("refresh: %v", a.refresh.Round(time.Millisecond)))
	}
	if a.refreshRepeat != nil {
		keys = append(keys, fmt.Sprintf("refresh_repeat: %d", *a.refreshRepeat))
	}
	return strings.Join(keys, ", ")
}

func each[T any](list []T, f func(T) string) []string {
	out := make([]string, len(list))
	for i, x := range list {
		out[i] = f(x)
	}
	return out
}

// instanceName is what instances may be called.
var instanceName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.:-]{0,31}$`)

var plain = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_.-]*$`)

// quote writes a name so that YAML takes it for a text.
func quote(s string) string {
	switch strings.ToLower(s) {
	case "y", "n", "yes", "no", "on", "off", "true", "false", "null":
		return `"` + s + `"`
	}
	if plain.MatchString(s) {
		return s
	}
	return fmt.Sprintf("%q", s)
}

// comment makes a text fit for a comment: one line, and not endless.
func comment(s string) string {
	const longest = 300
	return printable.Truncate(clean(s), longest, " ...")
}

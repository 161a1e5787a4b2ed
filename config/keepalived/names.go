package keepalived

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// namePasswords gives each virtual router a file of its own for its password. A group may have one number on several links.
func (c *cluster) namePasswords() {
	used := map[string]bool{}
	for _, g := range c.groups {
		for _, v := range g.virtual {
			if v.first().pass {
				name := unique(fmt.Sprintf("%s-%d", g.name, v.vrid), nodeLength, func(n string) bool { return used[n] })
				v.password, used[name] = name+".vrrp", true
			}
		}
	}
}

// instanceNames are what is written for a group's instances. One without a name is called GROUP-N
// by solevip, so it gets another where keepalived has that name for one of the others.
func (c *cluster) instanceNames(g *group) []string {
	names := each(g.virtual, func(v *virtual) string { return c.nameOf(g, v) })
	usual := func(i int) string { return fmt.Sprintf("%s-%d", g.name, i+1) }
	for i := range names {
		if names[i] == "" && slices.Contains(names, usual(i)) {
			names[i] = unique(usual(i), groupLength, func(n string) bool { return slices.Contains(names, n) })
		}
	}
	return names
}

// checkNames are those of a group's checks, of which no node has two with one name.
func (g *group) checkNames() (names []string) {
	for _, k := range g.checks {
		name := cmp.Or(strings.TrimSpace(comment(g.called(k))), k.kind)
		names = append(names, unique(name, len(name)+len("-99"), func(n string) bool {
			for i, other := range names {
				if other == n && slices.ContainsFunc(g.checks[i].nodes, func(node string) bool { return slices.Contains(k.nodes, node) }) {
					return true
				}
			}
			return false
		}))
	}
	return names
}

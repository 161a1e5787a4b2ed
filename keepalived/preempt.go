package keepalived

import (
	"fmt"
	"slices"
)

// preempts settles for the group what keepalived has for each node. Weights move a group only to a node that preempts, so
// one that does is enough where there are any; and a delay is then the shortest, as it delays that move, too.
func (c *cluster) preempts(g *group) {
	weighted := slices.ContainsFunc(g.checks, func(k placed) bool { return k.weight != 0 })
	deciding := g.deciding(weighted)
	stays := func(in *instance) bool { return in.nopreempt }
	g.preempt = !slices.ContainsFunc(deciding, stays) || weighted && slices.ContainsFunc(deciding, func(in *instance) bool { return !in.nopreempt })
	for i, in := range deciding {
		if shorter := in.delay < g.delay; i == 0 || shorter == weighted {
			g.delay = in.delay
		}
	}
	for _, v := range g.virtual {
		for _, in := range v.instances() {
			decides := slices.Contains(deciding, in)
			if text := g.preemptNote(in, decides, weighted); text != "" {
				c.log.add(in.at, Changed, "nopreempt", in.label()+text)
			}
			if in.delay > 0 && !g.preempt {
				c.log.add(in.at, Changed, "preempt_delay", in.label()+"there is nothing to delay beside nopreempt")
			} else if in.delay != g.delay && g.preempt && decides {
				c.log.add(in.at, Changed, "preempt_delay", fmt.Sprintf("%sthe nodes have different ones; %v is taken for all", in.label(), g.delay))
			}
		}
	}
}

// deciding are the instances whose nopreempt and preempt_delay have an effect. The node of the lowest priority never
// preempts, unless weights change the order. Where all have one priority, all count.
func (g *group) deciding(weighted bool) (all []*instance) {
	lead := g.virtual[0]
	lowest, highest := 255, 0
	for _, in := range lead.instances() {
		lowest, highest = min(lowest, in.priority), max(highest, in.priority)
	}
	for _, v := range g.virtual {
		for _, node := range v.nodes {
			if weighted || lowest == highest || lead.at[node].priority > lowest {
				all = append(all, v.at[node])
			}
		}
	}
	return all
}

// preemptNote says how the group differs from what an instance's file says; "" if it doesn't.
func (g *group) preemptNote(in *instance, decides, weighted bool) string {
	switch {
	case in.overruled && g.preempt:
		return "keepalived ignores nopreempt beside state MASTER, and preempts; so does this. Remove preempt: true to have what it says"
	case in.overruled && decides:
		return "keepalived ignores nopreempt beside state MASTER, but another node's counts: the group doesn't preempt"
	case !decides && in.nopreempt && g.preempt:
		return "has no effect on the node of the lowest priority; the others preempt, and so does the group"
	case !decides:
	case in.nopreempt && g.preempt:
		return "another node preempts, and weights could move nothing without; the group preempts, so this node takes it back, too"
	case !in.nopreempt && !g.preempt:
		return "one says nopreempt and another doesn't; the group doesn't preempt"
	case in.nopreempt && weighted:
		return "no node preempts, so that weights don't move the group, as in keepalived: write preempt: true, or leave the weight out"
	}
	return ""
}

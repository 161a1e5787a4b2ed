package keepalived

import (
	"fmt"
	"slices"
	"time"
)

// preempts settles for the group what keepalived has for each node. Weights move a group only to a node that preempts, so
// one that does is enough where there are any.
func (c *cluster) preempts(g *group) {
	weighted := slices.ContainsFunc(g.checks, func(k placed) bool { return k.weight != 0 })
	deciding := g.deciding(weighted)
	stays := func(in *instance) bool { return in.nopreempt }
	g.preempt = !slices.ContainsFunc(deciding, stays) || weighted && slices.ContainsFunc(deciding, func(in *instance) bool { return !in.nopreempt })
	g.delay = g.delays(deciding, func(in *instance) time.Duration { return in.delay })
	meant := g.delays(deciding, func(in *instance) time.Duration { return in.meantDelay })
	for _, v := range g.virtual {
		for _, in := range v.instances() {
			decides := slices.Contains(deciding, in)
			if text := g.preemptNote(in, decides, weighted); text != "" {
				c.log.add(in.at, Changed, "nopreempt", in.label()+text)
			}
			if in.delay > 0 && !g.preempt {
				c.log.add(in.at, Changed, "preempt_delay", in.label()+"there is nothing to delay beside nopreempt")
			}
			if in.meantDelay != in.delay {
				in.adviseDelay(g.preempt && decides && !in.nopreempt, meant)
			}
		}
	}
}

// delays returns the value of preempt_delay: one duration if the nodes agree, else one for each. A
// node with several instances waits for the slowest.
func (g *group) delays(deciding []*instance, delay func(*instance) time.Duration) string {
	var all []time.Duration
	var byNode pairs
	for _, node := range g.virtual[0].nodes {
		longest := time.Duration(-1)
		for _, v := range g.virtual {
			if slices.Contains(deciding, v.at[node]) {
				longest = max(longest, delay(v.at[node]).Round(time.Millisecond))
			}
		}
		if longest >= 0 {
			all, byNode = append(all, longest), append(byNode, fmt.Sprintf("%s: %v", quote(node), longest))
		}
	}
	switch {
	case slices.Max(all) == 0:
		return ""
	case slices.Min(all) == slices.Max(all):
		return all[0].String()
	}
	return byNode.String()
}

// adviseDelay reports a preempt_delay that keepalived ignores. If the delay would have an effect,
// the note has the group's delays as they were meant.
func (in *instance) adviseDelay(effective bool, meant string) {
	s := in.delayLine
	n := Note{Fate: Dropped, Text: fmt.Sprintf("%q is not a number of seconds", s.word(0))}
	switch _, number := seconds(s.word(0)); {
	case in.master:
		n.Text = "keepalived ignores preempt_delay beside state MASTER"
	case in.strict:
		n.Text = "keepalived ignores preempt_delay under vrrp_strict"
	case in.nopreempt:
		n.Text = "preempt_delay has nothing to delay beside nopreempt"
	case !number:
		n.KeepalivedLine = "preempt_delay " + secondsText(in.meantDelay)
	}
	if n.Text = in.label() + n.Text; effective && meant != "" {
		n.setKey("groups.GROUP.preempt_delay", meant)
	}
	in.router.advise(s, n)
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
		return "keepalived ignores nopreempt beside state MASTER, and preempts; so does this. Remove preempt: true and any preempt_delay to have what it says"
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

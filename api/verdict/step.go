package verdict

import (
	"cmp"
	"maps"
	"slices"

	"github.com/solevip/solevip/internal/problem"
)

// Step is a planned step: a group moves, a node stops for a while, or both.
type Step struct {
	Group *Group // nil if nothing moves
	To    string // the member that gets Group
	Stops string // "" if no node does
}

// Cost forecasts the cluster after a planned step, and returns what the step would take from it: the
// quorum, or a group's failover. It is zero if the cluster would be no worse off.
//
// A node that stops is expected back. So a failover that is missing only during its absence is no cost.
func (c *Cluster) Cost(s Step) Cause {
	if !c.Quorum || !c.Joined { // nothing is known of the other nodes, and no step can be agreed
		return Cause{}
	}
	return cmp.Or(c.costOfStop(s.Stops), c.costOfMove(s.Group, s.To))
}

// costOfStop is why some other node would have no quorum while a node is stopped. Failsafe mode is no
// substitute, because it needs the promise of every member.
func (c *Cluster) costOfStop(node string) Cause {
	if node == "" {
		return Cause{}
	}
	if why := c.againstQuorumWithout(node); !why.IsZero() {
		return why
	}
	for _, other := range slices.Sorted(maps.Keys(c.Nodes)) {
		if c.needs(other, node) {
			return tooFewReached(node, other)
		}
	}
	return Cause{}
}

// costOfMove is why a group would have no failover on another member, if it has one where it is.
// Adverts and the database decide where vrrp groups and readers' VIPs are, so no step chooses that.
func (c *Cluster) costOfMove(g *Group, to string) Cause {
	if g == nil || g.VRRP || g.Readers || to == g.Holder {
		return Cause{}
	}
	if !g.Held || c.Nodes[g.Holder].Presence < IsAwaited || !g.Broken.IsZero() && !g.Broken.Passing {
		return Cause{} // a group that doesn't serve has nothing to lose
	}
	after := c.againstFailoverFrom(g, to)
	if len(after) == 0 {
		return Cause{}
	}
	why, before := together(after), c.againstFailoverFrom(g, g.Holder)
	// An obstacle that ends by itself must not make the present holder look as bad as the target.
	ends := func(o obstacle) bool { return o.Passing && o.Code != why.Code || o.Code == problem.FenceLocked }
	if len(before) > 0 && !slices.ContainsFunc(before, ends) {
		return Cause{}
	}
	why.What = "no failover would be possible from " + to + ": " + why.What
	return why
}

// againstFailoverFrom is what would keep each other member from taking a group over, once the group has
// settled on a holder. It is empty if one of them could, or if there is none.
func (c *Cluster) againstFailoverFrom(g *Group, holder string) (all []obstacle) {
	later, moved := *c, *g
	later.Maintenance, moved.Holder = problem.Problem{}, holder // a maintenance has an end
	moved.Watched = slices.ContainsFunc(g.Members, func(m Member) bool { return m.Name == holder && m.Watched })
	for _, m := range g.Members {
		if m.Name == holder || m.Passive {
			continue
		}
		o := later.againstTakeOver(&moved, m.settled(g, holder))
		if o.IsZero() {
			return nil
		}
		all = append(all, o)
	}
	return all
}

// settled returns a member's facts without those that hold only under the group's present holder.
func (m Member) settled(g *Group, holder string) Member {
	if m.Asynchronous { // a primary replaces a standby that can't take over
		m.Asynchronous, m.Data = false, m.NoSpare
	}
	if holder == g.Holder {
		return m
	}
	m.NoSuccessor = problem.Problem{} // the next holder names its own successors
	if m.Name == g.Holder {
		m.FailingCheck = problem.Problem{} // the move doesn't cause that, and may be its remedy
	}
	if m.Doubt.Code == problem.FencePathBroken {
		m.Doubt = Cause{}
	}
	return m
}

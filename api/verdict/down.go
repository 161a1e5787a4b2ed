package verdict

import "slices"

// whyDown is the cause for a group in the ledger that no node has up.
func (c *Cluster) whyDown(g *Group) Cause {
	able, obstacles := c.candidates(g)
	claimed := c.Nodes[g.Holder].Presence >= IsAwaited
	former := g.Suspect
	if former == "" && !claimed {
		former = g.Holder
	}
	// What needs a human comes before what is under way.
	switch {
	case !g.Blocked.IsZero():
		return Cause{Problem: g.Blocked}
	case !c.Halted.IsZero() && !claimed:
		return Cause{Problem: c.Halted}
	case claimed && !g.Services.Down.IsZero():
		return g.Services.Down
	case !claimed && !g.Services.Stopped.IsZero():
		return g.Services.Stopped
	case former == "" && !g.Services.Blocked.IsZero() && !g.Services.Blocked.Passing:
		return g.Services.Blocked
	case able == "" && len(obstacles) > 0:
		return stuck(g, obstacles)
	case !g.Broken.IsZero() && !g.Broken.Passing && g.Fencer == "":
		return g.Broken
	case !c.Maintenance.IsZero() && g.Fence && former != "":
		return unfenced(g, former, c.Maintenance)
	case !c.Maintenance.IsZero() && g.Database && former != "" && !claimed:
		p := c.Maintenance
		p.What = former + " has lost its lease, and maintenance mode prevents a failover"
		return Cause{Problem: p}
	case g.Fencer != "":
		return fencing(g)
	case g.Suspect != "":
		return suspected(g, able)
	case claimed && g.Next != "" && g.Next != g.Holder:
		return moving(g)
	case claimed:
		return starting(g)
	case former != "":
		return lost(g, able)
	}
	if i := slices.IndexFunc(g.Members, func(m Member) bool { return !m.Contest.IsZero() }); i >= 0 {
		return contested(g.Members[i].Contest)
	}
	return untaken(g, able)
}

// candidates returns the first member that could hold a group now, or else what is in each one's way.
func (c *Cluster) candidates(g *Group) (able string, obstacles []obstacle) {
	for _, m := range g.Members {
		o := c.Nodes[m.Name].againstHolding(g, m)
		if m.Name == g.Suspect && o.stage != stagePresence && o.stage != stageFailure {
			o = againstSuspect(g, m)
		}
		if o.IsZero() {
			return m.Name, nil
		}
		obstacles = append(obstacles, o)
	}
	return "", obstacles
}

// againstSuspect is why a group's suspect can't hold it. One whose stop fails does not release it by
// itself, whatever else is in its way.
func againstSuspect(g *Group, m Member) obstacle {
	if m.Failure.IsZero() || g.FormerBoot {
		return obstacle{stage: stageFailure, Cause: unreleased(g)}
	}
	return failed(g, m)
}

// stuck is the cause where no member can hold a group. The database's own account is the better one,
// unless a member got as far as to try.
func stuck(g *Group, obstacles []obstacle) Cause {
	if !g.Broken.IsZero() && !g.Broken.Passing && nearest(obstacles).stage < stageFailure {
		return g.Broken
	}
	return together(obstacles)
}

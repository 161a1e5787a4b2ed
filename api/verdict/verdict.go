package verdict

import (
	"cmp"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Of is the verdict on a group.
func (c *Cluster) Of(g *Group) api.Verdict { return withHolderChecks(g, c.ofFailover(g)) }

// routineCauses prevent a failover and page nobody at first, so they must not hide a holder's check.
var routineCauses = []problem.Code{
	problem.NodeOutOfService, problem.Maintenance, problem.OnlyMember, problem.FenceLocked,
}

// withHolderChecks takes the ✓ from a holder whose health check fails. That is no proof of an outage.
func withHolderChecks(g *Group, v api.Verdict) api.Verdict {
	i := slices.IndexFunc(g.Members, func(m Member) bool { return m.Name == v.UpOn && !m.FailingCheck.IsZero() })
	if i < 0 || v.State == api.StateNoFailover && !slices.Contains(routineCauses, v.Cause.Code) {
		return v
	}
	return because(api.StateNoFailover, v.UpOn, Cause{Problem: g.Members[i].FailingCheck})
}

// ofFailover is the verdict if the holder's health checks pass.
func (c *Cluster) ofFailover(g *Group) api.Verdict {
	v := c.ofAddresses(g)
	// A doubt about the holder hides nothing that is known to be wrong.
	switch {
	case v.UpOn == "" || v.State == api.StateNoFailover:
	case !g.Services.Unsure.IsZero():
		return because(api.StateUnknown, "", g.Services.Unsure)
	case !g.Unanswered.IsZero():
		return because(api.StateUnknown, "", Cause{Problem: g.Unanswered})
	case g.VRRP && g.Services.Unheard:
		return because(api.StateUnknown, g.Holder, servicesUnheard(g.Holder))
	}
	return v
}

// ofAddresses is the verdict if the services run wherever the group is held.
func (c *Cluster) ofAddresses(g *Group) api.Verdict {
	// What can't be known comes first, then what is down.
	switch holder := c.Nodes[g.Holder].Presence; {
	case g.VRRP:
		return c.ofVRRP(g)
	case c.Nodes[g.Holder].Failsafe && (g.Held || !g.Services.Down.IsZero()):
		return ofFailsafe(g)
	case !c.Quorum:
		return because(api.StateUnknown, "", noQuorum(c.Self))
	case !c.Joined:
		return because(api.StateUnknown, "", joining(c.Self))
	case g.Held && holder == IsAwaited:
		return because(api.StateUnknown, "", awaited(g.Holder))
	case !g.Held || holder != IsAlive:
		return because(api.StateDown, "", c.whyDown(g))
	case g.Broken.Code == problem.DatabaseUnreported || g.Broken.Code == problem.LoginsRefused || g.Broken.Code == problem.ServerNotFound:
		return because(api.StateUnknown, "", g.Broken)
	case g.Broken.Passing && g.Next != "" && g.Next != g.Holder: // a switchover pauses writes on purpose
		return because(api.StateDown, "", moving(g))
	case !g.Broken.IsZero():
		return because(api.StateDown, "", g.Broken)
	}
	return c.ofUp(g)
}

// ofUp is the verdict on a group that serves: the first member without an obstacle can take over.
func (c *Cluster) ofUp(g *Group) api.Verdict {
	var obstacles []obstacle
	lastResort := ""
	for _, m := range g.Members {
		if m.Name == g.Holder || m.Passive {
			continue
		}
		switch o := c.againstTakeOver(g, m); {
		case !o.IsZero():
			obstacles = append(obstacles, o)
		case m.FitOnceAlone:
			lastResort = m.Name
		default:
			return c.ready(g, m.Name)
		}
	}
	if lastResort != "" {
		return c.ready(g, lastResort)
	}
	if len(obstacles) == 0 {
		return because(api.StateNoFailover, g.Holder, onlyMember(g))
	}
	why := together(obstacles)
	if g.Overdue && why.Passing { // every failover after a crash begins like this
		return because(api.StateUnknown, "", overdue(g))
	}
	return because(api.StateNoFailover, g.Holder, why)
}

// ofVRRP is the verdict on a group that adverts alone decide. A backup sends none, so without a
// ledger a node can vouch only for itself.
func (c *Cluster) ofVRRP(g *Group) api.Verdict {
	self := slices.IndexFunc(g.Members, func(m Member) bool { return m.Name == c.Self })
	var own obstacle
	if self >= 0 && g.Held {
		own = c.againstTakeOver(g, g.Members[self])
	} else if self >= 0 {
		own = c.Nodes[c.Self].againstHolding(g, g.Members[self])
	}
	switch {
	case !g.Held && g.Services.Step != "":
		return because(api.StateDown, "", cmp.Or(g.Services.Down, starting(g)))
	case g.Deaf && !g.Held && !own.IsZero():
		return because(api.StateUnknown, "", together([]obstacle{own}))
	case g.Deaf && !g.Held:
		return because(api.StateUnknown, "", noAdverts(c.Self))
	case !g.Held && !own.IsZero():
		return because(api.StateDown, "", together([]obstacle{own}))
	case !g.Held:
		return because(api.StateDown, "", untaken(g, c.Self))
	case !g.Broken.IsZero():
		return because(api.StateDown, "", g.Broken)
	case c.Quorum && c.Joined && c.Nodes[g.Holder].Presence == IsAlive:
		return c.ofUp(g)
	case g.Holder != c.Self && own.IsZero():
		return c.ready(g, c.Self)
	case g.Holder != c.Self && len(g.Members) <= 2:
		return because(api.StateNoFailover, g.Holder, together([]obstacle{own}))
	}
	return because(api.StateUnknown, g.Holder, backupsUnheard())
}

func (c *Cluster) ready(g *Group, successor string) api.Verdict {
	return api.Verdict{State: api.StateReady, UpOn: g.Holder, Successor: successor, Manager: c.Nodes[successor].Managers[g.Name]}
}

func because(state api.State, upOn string, cause Cause) api.Verdict {
	return api.Verdict{State: state, UpOn: upOn, Cause: cause.Problem, Passing: cause.Passing}
}

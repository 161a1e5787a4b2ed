package verdict

import (
	"cmp"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Forecast says whether one member could get a group, by a failover or by a planned move.
type Forecast struct {
	api.Candidate
	// Refusal is why a switchover to the member is refused. Any other obstacle only warns.
	Refusal Cause
	// WorseChecks is why the member's health checks rule out an operator's switchover without force.
	// It is the last of the obstacles to a handover.
	WorseChecks problem.Problem
	// Cost is the [Cluster.Cost] of a move to the member.
	Cost Cause
	// IsSpare says that the member lacks nothing for a planned move but to be the synchronous standby.
	IsSpare bool
}

// Forecast returns the verdict on a group, and the forecast for each member, first choice first.
func (c *Cluster) Forecast(g *Group) (api.Verdict, []Forecast) {
	v, all := c.ofFailover(g), make([]Forecast, len(g.Members))
	for i, m := range g.Members {
		f := &all[i]
		f.Node = m.Name
		if m.Name != g.Holder {
			f.Obstacle = c.failover(g, m, v)
			f.CanTakeOver = f.Obstacle.IsZero()
			f.WorseChecks = cmp.Or(m.FailingCheck, m.Outweighed)
			f.Cost = c.Cost(Step{Group: g, To: m.Name})
			f.HandoverCost = f.Cost.Problem
			f.IsSpare = m.Asynchronous && m.Unready.IsZero() && m.Doubt.IsZero() && f.WorseChecks.IsZero() &&
				c.Nodes[m.Name].againstHolding(g, m.settled(g, g.Holder)).IsZero()
		}
		n := c.presumedAlive(g, m.Name)
		f.Handover, f.HandoverObstacle = c.handover(g, n, m)
		if f.Handover == api.HandoverPossible && !f.WorseChecks.IsZero() {
			f.Handover, f.HandoverObstacle = api.HandoverDoubtful, f.WorseChecks
		}
		f.Refusal = n.againstHolding(g, Member{Name: m.Name, Data: m.HandoverData}).Cause
		if f.Refusal.IsZero() && m.Unready.Code.Row().RefusesSwitchover {
			f.Refusal.Problem = m.Unready
		}
	}
	return withHolderChecks(g, v), all
}

// Candidates returns the part of the forecasts that the status publishes.
func Candidates(all []Forecast) []api.Candidate {
	out := make([]api.Candidate, len(all))
	for i, f := range all {
		out[i] = f.Candidate
	}
	return out
}

// IneligibleFor returns why a running node would not ask for a group, or zero. It is the part of the
// forecast that is certain, so a holder may rely on it to decide whether it gives the group up.
func (n Node) IneligibleFor(name, group string) problem.Problem {
	n.Presence = IsAlive
	return n.againstHolding(&Group{Name: group}, Member{Name: name}).Problem
}

// failover returns why a member would not take over. It never promises more than the verdict does.
func (c *Cluster) failover(g *Group, m Member, v api.Verdict) problem.Problem {
	switch {
	case m.Name == v.Successor:
		return problem.Problem{}
	case !c.Quorum || !c.Joined: // nothing is known of the other nodes
		return cmp.Or(v.Cause, backupsUnheard().Problem)
	case v.UpOn != "" && !c.Nodes[g.Holder].Failsafe:
		return cmp.Or(c.againstTakeOver(g, m).Problem, v.Cause)
	}
	return cmp.Or(c.Nodes[m.Name].againstHolding(g, m).Problem, v.Cause)
}

// presumedAlive returns a node's facts for a planned move. The commands wait for its next lease
// renewal themselves, so it counts as running unless the opposite is known.
func (c *Cluster) presumedAlive(g *Group, name string) Node {
	n := c.Nodes[name]
	if !c.Quorum || n.Presence == IsAwaited || n.Failsafe {
		n.Presence = IsAlive
	}
	n.Failsafe = n.Failsafe && !g.VRRP
	return n
}

// handover says whether a member would get a group that its holder released.
func (c *Cluster) handover(g *Group, n Node, m Member) (api.Handover, problem.Problem) {
	// A member is ineligible for the read-only VIP for as long as another one has that VIP.
	certain := n.againstHolding(g, Member{Name: m.Name, FitOnceAlone: g.Readers})
	m.Data, m.FitOnceAlone = Cause{}, g.Readers
	// Certain obstacles come before doubts.
	switch doubt := cmp.Or(n.againstHolding(g, m).Cause, Cause{Problem: m.Unready}, m.Doubt); {
	case !c.Halted.IsZero() && !g.VRRP:
		return api.HandoverImpossible, c.Halted
	case !g.Services.Blocked.IsZero() && !g.Services.Blocked.Passing:
		return api.HandoverImpossible, g.Services.Blocked.Problem
	case !certain.IsZero():
		return api.HandoverImpossible, certain.Problem
	case !m.HandoverData.IsZero() && m.Synchronous:
		return api.HandoverDelayed, m.HandoverData.Problem
	case !m.HandoverData.IsZero():
		return api.HandoverImpossible, m.HandoverData.Problem
	case !g.Services.Stopped.IsZero():
		return api.HandoverImpossible, g.Services.Stopped.Problem
	case !doubt.IsZero() && !doubt.Passing && doubt.Code != problem.FencePathBroken: // nothing is fenced
		return api.HandoverDoubtful, doubt.Problem
	}
	return api.HandoverPossible, problem.Problem{}
}

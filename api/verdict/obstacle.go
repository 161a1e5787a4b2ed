package verdict

import (
	"cmp"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// stage is how near a member is to holding a group: the checks before it have passed.
type stage int

const (
	stageReplica stage = iota + 1 // no fault, so any other member's obstacle comes first
	stagePresence
	stageOperator
	stageData
	stageFitness
	stageFailure
	stageCluster
	stageFence
)

// obstacle is what keeps one member from a group; zero for nothing.
type obstacle struct {
	Cause
	stage stage
	// Members with the same reason to be ineligible, or with the same failure, are named together.
	ineligible string
	failure    problem.Failure
}

// againstHolding is why a member could not hold a group that was free. Every forecast is built on
// this one list of conditions.
func (n Node) againstHolding(g *Group, m Member) obstacle {
	switch ineligible := n.Ineligible[g.Name]; {
	case m.Passive:
		return obstacle{stage: stageReplica, Cause: m.HandoverData}
	case n.Presence == IsFenced:
		return obstacle{stage: stagePresence, Cause: Cause{Problem: n.fenced(m.Name)}}
	case n.Failsafe:
		return obstacle{stage: stagePresence, Cause: noQuorum(m.Name)}
	case n.Presence == IsSilent:
		return obstacle{stage: stagePresence, Cause: Cause{Problem: problem.NewNodeSilent(m.Name)}}
	case n.Presence == IsAwaited:
		return obstacle{stage: stagePresence, Cause: awaited(m.Name)}
	case n.OutOfService != "" && m.Asynchronous: // putting it back in service would not be enough
		return obstacle{stage: stageReplica, Cause: Cause{Problem: problem.NewNodeOutOfService(m.Name, n.OutOfService)}}
	case n.OutOfService != "":
		why := problem.NewNodeOutOfService(m.Name, n.OutOfService)
		return obstacle{stage: stageOperator, Cause: Cause{Problem: why}}
	case n.Barred && !g.VRRP:
		return obstacle{stage: stageOperator, Cause: Cause{Problem: problem.NewNodeBarred(m.Name)}}
	case m.OtherFile:
		return obstacle{stage: stageOperator, Cause: otherFile(m.Name)}
	case !m.NoSuccessor.IsZero():
		return obstacle{stage: stageOperator, Cause: Cause{Problem: m.NoSuccessor}}
	case m.Asynchronous:
		return obstacle{stage: stageReplica, Cause: Asynchronous(g.Name, m.Name, "")}
	case !m.Data.IsZero():
		return obstacle{stage: stageData, Cause: m.Data}
	case !m.Service.IsZero():
		return obstacle{stage: stageFitness, Cause: m.Service}
	case m.Resting: // one cause, and the failure has the remedy
		return failed(g, m)
	case n.Managers[g.Name] != "" && !m.FitOnceAlone:
		return obstacle{stage: stageFitness, Cause: notPromoted(g.Name, m.Name, n.Managers[g.Name])}
	case ineligible != "" && !m.FitOnceAlone:
		why := ineligibleFor(g.Name, ineligible, m.Name)
		return obstacle{stage: stageFitness, ineligible: ineligible, Cause: Cause{Problem: why}}
	case !m.Failure.IsZero():
		return failed(g, m)
	}
	return obstacle{}
}

// failed is the obstacle of a member whose last start or stop has failed.
func failed(g *Group, m Member) obstacle {
	return obstacle{stage: stageFailure, failure: m.Failure, Cause: Cause{Problem: m.Failure.On(g.Name, m.Name)}}
}

// againstTakeOver is why a member would not get a group if its holder crashed now.
func (c *Cluster) againstTakeOver(g *Group, m Member) obstacle {
	m.FitOnceAlone = m.FitOnceAlone || c.Nodes[m.Name].Managers[g.Name] != ""
	unready := obstacle{stage: stageFitness, Cause: Cause{Problem: m.Unready}}
	if o := c.Nodes[m.Name].againstHolding(g, m); !o.IsZero() {
		return o
	}
	if unready.IsZero() && !m.FailingCheck.IsZero() { // it would get the group, and serve nobody
		return obstacle{stage: stageFitness, Cause: Cause{Problem: m.FailingCheck}}
	}
	if g.VRRP || !unready.IsZero() {
		return unready
	}
	if o := c.againstClaiming(g, m); !o.IsZero() {
		return o
	}
	if blocked := g.Services.Blocked; !blocked.IsZero() {
		return obstacle{stage: stageCluster, Cause: blocked}
	}
	if !c.Expired.IsZero() {
		return obstacle{stage: stageCluster, Cause: Cause{Problem: c.Expired}}
	}
	// A lock comes last: it is notified late, and must not hide another cause.
	if lock := c.Nodes[m.Name].Locks[g.Holder]; !lock.IsZero() && m.Doubt.IsZero() && g.Fence && !g.Watched {
		return obstacle{stage: stageFence, Cause: Cause{Problem: lock}}
	}
	return obstacle{stage: stageData, Cause: m.Doubt}
}

// againstClaiming is why a member would not win the lease, or not prove the holder off.
func (c *Cluster) againstClaiming(g *Group, m Member) obstacle {
	n := c.Nodes[m.Name]
	can, checked := n.CanFence[g.Holder]
	switch noQuorum := c.againstQuorumWithout(g.Holder); {
	case !c.Halted.IsZero():
		return obstacle{stage: stageCluster, Cause: Cause{Problem: c.Halted}}
	case !noQuorum.IsZero():
		return obstacle{stage: stageCluster, Cause: noQuorum}
	case c.needs(m.Name, g.Holder):
		return obstacle{stage: stageCluster, Cause: tooFewReached(g.Holder, m.Name)}
	case !g.Fence && !g.Database:
		return obstacle{}
	case !c.Maintenance.IsZero():
		return obstacle{stage: stageCluster, Cause: Cause{Problem: c.Maintenance}}
	case can || g.Watched || !g.Fence:
		return obstacle{}
	case checked:
		return obstacle{stage: stageFence, Cause: Cause{Problem: problem.NewCannotFence(m.Name, g.Holder, "")}}
	case c.Nodes[g.Holder].Watchdog:
		return obstacle{stage: stageFence, Cause: unarmed(g.Holder, m.Name)}
	case m.Doubt.Code == problem.FencePathBroken: // a standby under protection lease has no device to check
		return obstacle{stage: stageFence, Cause: m.Doubt}
	}
	return obstacle{stage: stageFence, Cause: unchecked(g.Holder, m.Name)}
}

// nearest is the obstacle of the member that is nearest to the group. One that passes wins, since the
// others don't matter then.
func nearest(all []obstacle) obstacle {
	rank := func(o obstacle) int {
		if o.Passing {
			return int(stageFence + o.stage)
		}
		return int(o.stage)
	}
	return slices.MaxFunc(all, func(a, b obstacle) int { return cmp.Compare(rank(a), rank(b)) })
}

// mostNamed bounds the obstacles in one cause.
const mostNamed = 3

// together is one cause for the obstacles of all members. It has the code and the remedy of the
// nearest, and names that one first.
func together(all []obstacle) Cause {
	first := nearest(all)
	if first.Passing || first.stage == stageCluster {
		return first.Cause
	}
	var texts []string
	for i, o := range slices.Concat([]obstacle{first}, all) {
		if i > 0 && o.Code == problem.NodeFenced && o.Code == first.Code && o.Node == first.Node {
			continue // another member's obstacle has named that node in other words
		}
		if text := o.amongAlike(all); len(texts) < mostNamed && !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	first.What = strings.Join(texts, "; ")
	return first.Cause
}

// amongAlike words an obstacle for all members that have it.
func (o obstacle) amongAlike(all []obstacle) string {
	var nodes []string
	for _, other := range all {
		if other.ineligible == o.ineligible && other.failure == o.failure {
			nodes = append(nodes, other.Node)
		}
	}
	switch {
	case o.ineligible != "":
		return ineligibleFor(o.Group, o.ineligible, nodes...).What
	case !o.failure.IsZero():
		return o.failure.On(o.Group, nodes...).What
	}
	return o.What
}

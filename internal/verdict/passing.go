package verdict

import (
	"cmp"
	"fmt"

	"github.com/solevip/solevip/internal/problem"
)

// These are the words for what ends by itself, and for what VRRP does not tell.

// waitRemedy leads up to a look at the node that has to act.
const waitRemedy = "wait; if it lasts, see why"

// underWay is a step of a move or a start, which a node has to take.
func underWay(g *Group, node, what string) Cause {
	return Cause{Passing: true, Problem: problem.Problem{
		Code: problem.UnderWay, Group: g.Name, Node: node, What: what, Remedy: waitRemedy, Command: problem.Solevip("status", g.Name), RunOn: node,
	}}
}

func fencing(g *Group) Cause { return underWay(g, g.Fencer, g.Fencer+" is fencing "+g.Suspect) }

func suspected(g *Group, able string) Cause {
	return underWay(g, able, fmt.Sprintf("%s may still have it up; %s takes it once that is ruled out", g.Suspect, able))
}

func moving(g *Group) Cause {
	return underWay(g, g.Holder, fmt.Sprintf("it is moving from %s to %s", g.Holder, g.Next))
}

func starting(g *Group) Cause {
	return underWay(g, g.Holder, cmp.Or(g.Services.Step, g.Services.Blocked.What, g.Holder+" has claimed it, and does not have it up"))
}

// Probing is the cause for a member whose first probe of a group's services has no answer yet.
func Probing(group, node string) Cause {
	return underWay(&Group{Name: group}, node, node+" is still probing its services")
}

func lost(g *Group, able string) Cause {
	return underWay(g, able, fmt.Sprintf("its holder %s is silent; %s is about to take over", g.Holder, able))
}

func untaken(g *Group, able string) Cause {
	if g.Next != "" {
		return underWay(g, g.Next, "it is moving to "+g.Next)
	}
	return underWay(g, able, "no member has taken it yet")
}

func awaited(node string) Cause {
	return Cause{Passing: true, Problem: problem.Problem{Code: problem.NotHeardYet, Node: node, What: "no beat of " + node + " was seen yet", Remedy: "wait a few seconds"}}
}

func unchecked(holder, node string) Cause {
	return Cause{Passing: true, Problem: problem.Problem{
		Code: problem.FencePathUnchecked, Node: holder, What: fmt.Sprintf("%s has not reported a check of its fence path to %s", node, holder),
		Remedy: "wait, or check it now", Command: problem.Solevip("fence", "test", holder), RunOn: node,
	}}
}

func noAdverts(self string) Cause {
	return Cause{Passing: true, Problem: problem.Problem{Code: problem.VRRPUnknown, What: self + " receives no adverts of it; ask a member"}}
}

func backupsUnheard() Cause {
	return Cause{Passing: true, Problem: problem.Problem{Code: problem.VRRPUnknown, What: "VRRP does not tell whether a backup is ready; ask one"}}
}

func servicesUnheard(holder string) Cause {
	return Cause{Passing: true, Problem: problem.Problem{Code: problem.VRRPUnknown, What: "VRRP does not tell whether its services run; ask " + holder}}
}

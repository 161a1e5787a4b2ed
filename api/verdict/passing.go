package verdict

import (
	"cmp"
	"fmt"

	"github.com/solevip/solevip/internal/problem"
)

// These are the words for what ends by itself, and for what VRRP does not tell.

// waitRemedy leads up to a look at the node that has to act.
const waitRemedy = "wait; if this persists, check"

// underWay is a step of a move or a start, which a node has to take.
func underWay(g *Group, node, what string) Cause {
	return Cause{Passing: true, Problem: problem.Problem{
		Code: problem.UnderWay, Group: g.Name, Node: node, What: what, Remedy: waitRemedy, Command: problem.Solevip("status", g.Name), RunOn: node,
	}}
}

func fencing(g *Group) Cause { return underWay(g, g.Fencer, g.Fencer+" is fencing "+g.Suspect) }

func suspected(g *Group, able string) Cause {
	return underWay(g, able, fmt.Sprintf("%s may still have the %s; %s takes over once %[1]s has released it or is confirmed stopped", g.Suspect, g.endpoint(), able))
}

func moving(g *Group) Cause {
	return underWay(g, g.Holder, fmt.Sprintf("a switchover from %s to %s is in progress", g.Holder, g.Next))
}

func starting(g *Group) Cause {
	return underWay(g, g.Holder, cmp.Or(g.Services.Step, g.Services.Blocked.What, g.Holder+" has taken the lease, but has not brought up the "+g.endpoint()+" yet"))
}

// Probing is the cause for a member whose first probe of a group's services has no answer yet.
func Probing(group, node string) Cause {
	return underWay(&Group{Name: group}, node, node+" is still checking the state of its services")
}

func lost(g *Group, able string) Cause {
	return underWay(g, able, fmt.Sprintf("%s stopped responding; %s is about to take over", g.Holder, able))
}

func untaken(g *Group, able string) Cause {
	if g.Next != "" {
		return underWay(g, g.Next, "a switchover to "+g.Next+" is in progress")
	}
	return underWay(g, able, able+" is about to take the "+g.endpoint())
}

func awaited(node string) Cause {
	return Cause{Passing: true, Problem: problem.Problem{Code: problem.NotHeardYet, Node: node, What: "solevip has just started, and is waiting for the first report from " + node, Remedy: "wait a few seconds"}}
}

func overdue(g *Group) Cause {
	return Cause{Passing: true, Problem: problem.Problem{
		Code: problem.DatabaseSettling, Group: g.Name, Node: g.Holder, What: "the last report from " + g.Holder + " is overdue, but its lease has not expired yet",
		Remedy: "wait a few seconds",
	}}
}

func joining(self string) Cause {
	c := awaited(self)
	c.What = "solevip on " + self + " is still joining the cluster"
	return c
}

func unchecked(holder, node string) Cause {
	return Cause{Passing: true, Problem: problem.Problem{
		Code: problem.FencePathUnchecked, Node: holder, What: fmt.Sprintf("%s has not yet checked the fence device of %s", node, holder),
		Remedy: "wait, or check it now", Command: problem.Solevip("fence", "test", holder), RunOn: node,
	}}
}

func noAdverts(self string) Cause {
	return Cause{Passing: true, Problem: problem.Problem{Code: problem.VRRPUnknown, What: self + " receives no VRRP adverts for the group; run solevip status on a member"}}
}

func backupsUnheard() Cause {
	return Cause{Passing: true, Problem: problem.Problem{Code: problem.VRRPUnknown, What: "VRRP does not show whether a backup is ready; run solevip status on a backup"}}
}

func servicesUnheard(holder string) Cause {
	return Cause{Passing: true, Problem: problem.Problem{Code: problem.VRRPUnknown, What: "VRRP does not show whether the services are running; run solevip status on " + holder}}
}

func (g *Group) endpoint() string { return cmp.Or(g.Endpoint, "VIP") }

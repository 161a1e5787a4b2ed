package verdict

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// These are the words for what keeps a member from a group. None names the group.

func (n Node) fenced(name string) problem.Problem {
	if n.PoweredOn {
		return problem.NewNodePoweredOn(name, n.FencedFor)
	}
	if n.PowerOwed {
		return problem.NewNodeAwaitsPower(name, n.FencedFor)
	}
	return problem.NewNodeFenced(name, n.FencedFor)
}

// OutOfReach is the cause for addresses that are up where clients get no answer, from the holder's problem.
func OutOfReach(p problem.Problem) Cause {
	if p.ReportedBy = ""; !p.LacksListener() {
		p.What = "clients can't reach the VIP on " + p.Node
	}
	return Cause{Problem: p}
}

// contested is the cause for a group that is not claimed, from a member's problem.
func contested(p problem.Problem) Cause {
	p.What = "another host already uses the VIP, so solevip does not bring it up"
	return Cause{Problem: p}
}

// MayNotOpen is the cause for a member that the ledger would refuse a group's database.
func MayNotOpen(group, node string, refusal error) Cause {
	p := problem.Of(refusal, problem.NoStandby)
	p.Group, p.Node = group, node
	if p.Advice() == "" {
		p = p.WithServerStates(group)
	}
	return Cause{Problem: p}
}

// Asynchronous is the cause for a replica that is not the synchronous standby, which may be "".
func Asynchronous(group, node, standby string) Cause {
	p := problem.Problem{
		Code: problem.MayLackWrites, Group: group, Node: node, What: node + " is not the synchronous standby",
	}.WithServerStates(group)
	if standby != "" {
		p.Remedy, p.Command = "to make "+node+" the synchronous standby, and then the primary", problem.Solevip("switchover", group, "--to", node)
	}
	return Cause{Problem: p}
}

// AlwaysAsynchronous is the cause for a member that database.async lists.
func AlwaysAsynchronous(group, node string) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.MayLackWrites, Group: group, Node: node, What: node + " is asynchronous by configuration",
		Remedy: "remove it from database.async on every node, and reload; or, if the other members' data are lost: " + problem.Solevip("db", "accept-loss", group, "--to", node) + " --reason TEXT",
	}}
}

func noQuorum(self string) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.NoQuorum, Node: self, What: self + " has no quorum",
		Remedy: "a majority of the voting nodes must be running and reachable; to see which are missing", Command: problem.Solevip("doctor"), RunOn: self,
	}}
}

func otherFile(node string) Cause {
	return Cause{Problem: problem.NewOtherFile(node, node+" is not a member of the group in its own configuration")}
}

func onlyMember(g *Group) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.OnlyMember, Group: g.Name, What: g.Holder + " is the group's only member",
		Remedy: "add a second member to the group's configuration, then on every node", Command: problem.Solevip("reload"),
	}}
}

func ineligibleFor(group, why string, nodes ...string) problem.Problem {
	return problem.Problem{
		Code: problem.NodeIneligible, Group: group, Node: nodes[0],
		What:   printable.List(nodes) + " can't hold the group: " + why,
		Remedy: "to see the state and the health checks of " + nodes[0], Command: problem.Solevip("status", group), RunOn: nodes[0],
	}
}

// notPromoted is the cause for a healthy replica, where the VIP follows another program's primary.
func notPromoted(group, node, manager string) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.NotPromoted, Group: group, Node: node, What: node + " is a replica, and only " + manager + " can promote it",
		Remedy: "the VIP follows the primary, so check the cluster or switch over with " + manager,
	}}
}

// unreleased is why the suspect's own node can't have a group.
func unreleased(g *Group) Cause {
	node := g.Suspect
	if !g.FormerBoot {
		return underWay(g, node, node+" has not released the "+g.endpoint()+" yet")
	}
	if g.AwaitsSuccessor {
		return underWay(g, node, node+" has rebooted, and waits for its previous lease to expire")
	}
	return Cause{Problem: problem.NewBootNotProvedOff(node)}
}

func (c *Cluster) noSpareVote(holder string, missing []string) Cause {
	p := problem.NewNoSpareVote(holder)
	if len(missing) == 0 {
		return Cause{Problem: p}
	}
	if i := slices.IndexFunc(missing, func(node string) bool { return c.Nodes[node].Presence == IsAwaited }); i >= 0 {
		return awaited(missing[i])
	}
	absent := problem.NewNodeSilent(missing[0])
	if n := c.Nodes[missing[0]]; n.Presence == IsFenced {
		absent = n.fenced(missing[0])
	} else if n.Failsafe {
		absent = noQuorum(missing[0]).Problem
	} else if n.Presence == IsAlive {
		absent = n.NoVote
	}
	absent.Code, absent.What = p.Code, absent.What+", so "+p.What
	return Cause{Problem: absent}
}

func tooFewReached(holder, node string) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.NoSpareVote, Node: node, What: fmt.Sprintf("if %s failed, too few voting nodes would remain for %s to have a quorum", holder, node),
		Remedy: "start the missing voting node, or fix the connection to it; to see which one", Command: problem.Solevip("doctor"), RunOn: node,
	}}
}

func unarmed(holder, node string) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.NoFenceDevice, Node: holder, What: fmt.Sprintf("%s has no armed hardware watchdog, and %s has no fence device for it", holder, node),
		Remedy: "repair the watchdog, or configure a device under fencing." + holder + "; for details", Command: problem.Solevip("doctor"), RunOn: holder,
	}}
}

func unfenced(g *Group, former string, maintenance problem.Problem) Cause {
	maintenance.What = former + " may still have the " + g.endpoint() + ", and maintenance mode prevents fencing it"
	return Cause{Problem: maintenance}
}

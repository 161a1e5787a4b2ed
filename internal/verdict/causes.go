package verdict

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/internal/problem"
)

// These are the words for what keeps a member from a group. None names the group.

// Silent is the problem of a node that does not beat.
func Silent(node string) problem.Problem {
	return problem.Problem{
		Code: problem.NodeSilent, Node: node, What: node + " is silent",
		Remedy: "check that the machine is up and reachable, then start the daemon there", Command: problem.Command("systemctl", "start", "solevip"), RunOn: node,
	}
}

// Fenced is the problem of a node that was proved off. The reason may be "".
func Fenced(node, why string) problem.Problem {
	p := problem.Problem{Code: problem.NodeFenced, Node: node, What: node + " was fenced off, and is not back", Remedy: "find out why it failed, then switch the machine on"}
	if why != "" {
		p.What, p.Remedy = p.What+" ("+why+")", "switch the machine on, and mend the cause"
	}
	return p
}

// CannotFence is the problem of a member whose check of another's fence devices failed. The reason may be "".
func CannotFence(node, target, why string) problem.Problem {
	p := problem.Problem{
		Code: problem.FencePathBroken, Node: target, What: node + " can't fence " + target,
		Remedy: "repair the fence device of " + target + ", then", Command: problem.Solevip("fence", "test", target), RunOn: node,
	}
	if why != "" {
		p.What += " (" + why + ")"
	}
	return p
}

// OutOfReach is the cause for addresses that are up where clients get no answer, from the holder's problem.
func OutOfReach(p problem.Problem) Cause {
	p.What, p.ReportedBy = "clients can't reach it on "+p.Node, ""
	return Cause{Problem: p}
}

// contested is the cause for a group that is not claimed, from a member's problem.
func contested(p problem.Problem) Cause {
	p.What = "another machine has one of its addresses, so it is not claimed"
	return Cause{Problem: p}
}

// MayNotOpen is the cause for a member that the ledger would refuse a group's database.
func MayNotOpen(group, node string, refusal error) Cause {
	p := problem.Of(refusal, problem.NoPartner)
	p.Group, p.Node = group, node
	if p.Advice() == "" {
		p.Remedy, p.Command = "to see what each server has", problem.Solevip("db", "status", group)
	}
	return Cause{Problem: p}
}

func noQuorum(self string) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.NoQuorum, Node: self, What: self + " has no quorum",
		Remedy: "a majority of the ledger must run, and be reached; to see what is missing", Command: problem.Solevip("doctor"), RunOn: self,
	}}
}

func onStandby(node, why string) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.NodeOnStandby, Node: node, What: fmt.Sprintf("%s is on standby (%s)", node, why),
		Remedy: "it takes nothing until", Command: problem.Solevip("node", "online", node),
	}}
}

func barred(node string) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.NodeBarred, Node: node, What: node + " was fenced and came back",
		Remedy: "it holds nothing until", Command: problem.Solevip("fence", "unfence", node),
	}}
}

func otherFile(node string) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.OtherFile, Node: node, What: node + " was started with a file that does not give it the group",
		Remedy: "use the same file on every node, then", Command: problem.Solevip("reload"), RunOn: node,
	}}
}

func onlyMember(g *Group) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.OnlyMember, Group: g.Name, What: g.Holder + " is its only member",
		Remedy: "give the group a second member in the file, then on every node", Command: problem.Solevip("reload"),
	}}
}

func unfitFor(group, why string, nodes ...string) problem.Problem {
	return problem.Problem{
		Code: problem.NodeUnfit, Group: group, Node: nodes[0], What: listed(nodes) + " can't hold it: " + why,
		Remedy: "mend that; for details", Command: problem.Solevip("status", group), RunOn: nodes[0],
	}
}

// unreleased is why the suspect's own node can't have a group.
func unreleased(g *Group) Cause {
	node := g.Suspect
	if !g.FormerBoot {
		return underWay(g, node, node+" has not released it yet")
	}
	return Cause{Problem: problem.Problem{
		Code: problem.NotProvedOff, Node: node, What: "a former boot of " + node + " may still have it up",
		Remedy: "bring another member back to fence it, or, if no other copy of " + node + " runs", Command: problem.Solevip("fence", "confirm", node),
	}}
}

func (c *Cluster) noSpareVote(holder string, missing []string) Cause {
	p := problem.Problem{
		Code: problem.NoSpareVote, What: "without " + holder + " there would be no quorum",
		Remedy: "the ledger needs three voters: add an arbiter to the file, and give it a vote with solevip cluster add",
	}
	if len(missing) == 0 {
		return Cause{Problem: p}
	}
	if i := slices.IndexFunc(missing, func(node string) bool { return c.Nodes[node].Presence == IsAwaited }); i >= 0 {
		return awaited(missing[i])
	}
	absent := Silent(missing[0])
	if n := c.Nodes[missing[0]]; n.Presence == IsFenced {
		absent = Fenced(missing[0], n.FencedFor)
	} else if n.Failsafe {
		absent = noQuorum(missing[0]).Problem
	}
	absent.Code, absent.What = p.Code, absent.What+", so "+p.What
	return Cause{Problem: absent}
}

func tooFewReached(holder, node string) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.NoSpareVote, Node: node, What: fmt.Sprintf("without %s, %s would reach no majority of the ledger", holder, node),
		Remedy: "start the missing voter, or repair the way to it; to see which one", Command: problem.Solevip("doctor"), RunOn: node,
	}}
}

func unarmed(holder, node string) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.NoFenceDevice, Node: holder, What: fmt.Sprintf("the watchdog of %s is no proof, and %s has no fence path to it", holder, node),
		Remedy: "repair the watchdog, or name a device under fencing." + holder + "; for details", Command: problem.Solevip("doctor"), RunOn: holder,
	}}
}

func unfenced(former string, maintenance problem.Problem) Cause {
	maintenance.What = former + " may still have it up, and is not fenced during the maintenance"
	return Cause{Problem: maintenance}
}

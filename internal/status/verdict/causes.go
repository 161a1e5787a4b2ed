package verdict

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// These are the words for what keeps a member from a group. None names the group.

// Silent is the problem of a node that does not beat.
func Silent(node string) problem.Problem {
	return problem.Problem{
		Code: problem.NodeSilent, Node: node, What: node + " is not responding",
		Remedy: "check that the machine is up and reachable, then start solevip", Command: problem.Command("systemctl", "start", "solevip"), RunOn: node,
	}
}

// Fenced is the problem of a node that was proved off. The reason may be "".
func Fenced(node, why string) problem.Problem {
	p := problem.Problem{Code: problem.NodeFenced, Node: node, What: node + " was fenced or confirmed dead, and has not rejoined", Remedy: "find out why " + node + " failed, then power it on"}
	if why != "" {
		p.What, p.Remedy = p.What+" ("+why+")", "power the node on, and fix the cause"
	}
	return p
}

// AwaitsPower is [Fenced] for a node that solevip is going to switch on again.
func AwaitsPower(node, why string) problem.Problem {
	p := Fenced(node, why)
	p.Remedy = "solevip will power " + node + " on again; find out why it failed"
	return p
}

// PoweredOn is the problem of a fenced node whose machine has power again. The reason may be "".
func PoweredOn(node, why string) problem.Problem {
	p := problem.Problem{
		Code: problem.NodeFenced, Node: node, What: node + " was fenced and is powered on again, but has not rejoined",
		Remedy: "wait until " + node + " has booted; if it doesn't rejoin, check its console, and that solevip starts there",
	}
	if why != "" {
		p.What += " (" + why + ")"
	}
	return p
}

func (n Node) fenced(name string) problem.Problem {
	if n.PoweredOn {
		return PoweredOn(name, n.FencedFor)
	}
	if n.PowerOwed {
		return AwaitsPower(name, n.FencedFor)
	}
	return Fenced(name, n.FencedFor)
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
	if p.ReportedBy = ""; p.Code != problem.NodePortUnserved {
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
	p := problem.Of(refusal, problem.NoPartner)
	p.Group, p.Node = group, node
	if p.Advice() == "" {
		p.Remedy, p.Command = "to see the state of each server", problem.Solevip("db", "status", group)
	}
	return Cause{Problem: p}
}

// Asynchronous is the cause for a replica that is not the synchronous standby, which may be "".
func Asynchronous(group, node, standby string) Cause {
	p := problem.Problem{
		Code: problem.MayLackWrites, Group: group, Node: node, What: node + " is not the synchronous standby",
		Remedy: "to see the state of each server", Command: problem.Solevip("db", "status", group),
	}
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

// Sealed is the problem of a ledger that gives no group to another node.
func Sealed() problem.Problem {
	return problem.Problem{Code: problem.LedgerSealed, What: "the ledger is sealed for a migration, so no node takes over"}
}

func noQuorum(self string) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.NoQuorum, Node: self, What: self + " has no quorum",
		Remedy: "a majority of the voting nodes must be running and reachable; to see which are missing", Command: problem.Solevip("doctor"), RunOn: self,
	}}
}

func onStandby(node, why string) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.NodeOnStandby, Node: node, What: fmt.Sprintf("%s is out of service (set by %s)", node, why),
		Remedy: "to put the node back in service", Command: problem.Solevip("node", "online", node),
	}}
}

func barred(node string) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.NodeBarred, Node: node, What: node + " has rejoined after being fenced, and needs an operator's approval to take over",
		Remedy: "check the node, then", Command: problem.Solevip("fence", "unfence", node),
	}}
}

func otherFile(node string) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.OtherFile, Node: node, What: node + " is not a member of the group in its own configuration",
		Remedy: "use the same configuration on every node, then", Command: problem.Solevip("reload"), RunOn: node,
	}}
}

func onlyMember(g *Group) Cause {
	return Cause{Problem: problem.Problem{
		Code: problem.OnlyMember, Group: g.Name, What: g.Holder + " is the group's only member",
		Remedy: "add a second member to the group's configuration, then on every node", Command: problem.Solevip("reload"),
	}}
}

func unfitFor(group, why string, nodes ...string) problem.Problem {
	return problem.Problem{
		Code: problem.NodeUnfit, Group: group, Node: nodes[0],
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
	if g.AwaitsHeir {
		return underWay(g, node, node+" has rebooted, and waits for its previous lease to expire")
	}
	return Cause{Problem: problem.Problem{
		Code: problem.NotProvedOff, Node: node, What: node + " has rebooted; the group stays down until its previous boot is confirmed stopped, because a second copy of that virtual machine could still be running",
		Remedy: "another member does that automatically, so start one if none is running; or, if no other instance of " + node + " is running", Command: problem.Solevip("fence", "confirm", node),
	}}
}

func (c *Cluster) noSpareVote(holder string, missing []string) Cause {
	p := problem.Problem{
		Code: problem.NoSpareVote, What: "without " + holder + " there would be no quorum",
		Remedy: "failover needs three voting nodes: add an arbiter to the configuration, and give it a vote with solevip cluster add",
	}
	if len(missing) == 0 {
		return Cause{Problem: p}
	}
	if i := slices.IndexFunc(missing, func(node string) bool { return c.Nodes[node].Presence == IsAwaited }); i >= 0 {
		return awaited(missing[i])
	}
	absent := Silent(missing[0])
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

package problem

import "github.com/solevip/solevip/internal/text/printable"

// NewNodeSilent is the problem of a node that does not renew its lease.
func NewNodeSilent(node string) Problem {
	return Problem{
		Code: NodeSilent, Node: node, What: node + " is not responding",
		Remedy:  "check that the machine is up and reachable, then start solevip",
		Command: Command("systemctl", "start", "solevip"), RunOn: node,
	}
}

// NewNodeFenced is the problem of a node that was proved off. The reason may be "".
func NewNodeFenced(node, why string) Problem {
	p := Problem{
		Code: NodeFenced, Node: node,
		What:   printable.WithReason(node+" was fenced or confirmed dead, and has not rejoined", why),
		Remedy: "find out why " + node + " failed, then power it on",
	}
	if why != "" {
		p.Remedy = "power the node on, and fix the cause"
	}
	return p
}

// NewNodeOff is [NewNodeFenced] in few words, as the reason why a replica is missing.
func NewNodeOff(node string) Problem {
	p := NewNodeFenced(node, "")
	p.What = node + " is powered off"
	return p
}

// NewNodeAwaitsPower is [NewNodeFenced] for a node that solevip is going to switch on again.
func NewNodeAwaitsPower(node, why string) Problem {
	p := NewNodeFenced(node, why)
	p.Remedy = "solevip will power " + node + " on again; find out why it failed"
	return p
}

// NewNodePoweredOn is [NewNodeFenced] for a node whose machine has power again.
func NewNodePoweredOn(node, why string) Problem {
	return Problem{
		Code: NodeFenced, Node: node,
		What: printable.WithReason(node+" was fenced and is powered on again, but has not rejoined", why),
		Remedy: "wait until " + node + " has booted; " +
			"if it doesn't rejoin, check its console, and that solevip starts there",
	}
}

// NewNodeBarred is the problem of a node that came back after a fence, and must be unfenced.
func NewNodeBarred(node string) Problem {
	return Problem{
		Code: NodeBarred, Node: node,
		What:   node + " has rejoined after being fenced, and needs an operator's approval to take over",
		Remedy: "check the node, then", Command: Solevip("fence", "unfence", node),
	}
}

// NewNodeOutOfService is the problem of a node that an operator took out of service.
func NewNodeOutOfService(node, setBy string) Problem {
	return Problem{
		Code: NodeOutOfService, Node: node, What: node + " is out of service (set by " + setBy + ")",
		Remedy: "to put the node back in service", Command: Solevip("node", "online", node),
	}
}

// NewOtherFile is the problem of a node whose configuration lacks what a group needs.
func NewOtherFile(node, what string) Problem {
	return Problem{
		Code: OtherFile, Node: node, What: what,
		Remedy: "use the same configuration on every node, then", Command: Solevip("reload"), RunOn: node,
	}
}

// NewFilesDiffer is a problem that ends when all nodes run with the same configuration file.
func NewFilesDiffer(code Code, node, what string) Problem {
	return Problem{
		Code: code, Node: node, What: what,
		Remedy: "copy the same configuration file to every node, then run on each in turn", Command: Solevip("reload"),
	}
}

// ReloadInTurn is the remedy for a daemon that is older than its binary or its configuration file.
const ReloadInTurn = "solevip reload, on one node after the other"

// NewCheckFailing is the problem of a health check that fails on a member. Its words don't name the
// group, so that groups with the same check share it.
func NewCheckFailing(group, node, check, why string) Problem {
	return Problem{
		Code: CheckFailing, Group: group, Node: node, Device: check,
		What:   join("the health check '"+check+"' fails on "+node, ": ", why),
		Remedy: "repair what it checks; to see the checks of " + node, Command: Solevip("status", group), RunOn: node,
	}
}

package claim

import (
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// WhyNoCycle says why, by the ledger alone, no member power-cycles a stranded writer, or "".
func WhyNoCycle(r arbiter.Record, node string) string {
	n := r.Nodes[node]
	_, open := r.OpenCycle(node)
	switch {
	case r.Sealed():
		return node + " is not power-cycled while the ledger is sealed"
	case r.Involves(n.Boot):
		return node + " holds another group, so it is not power-cycled"
	case r.Maintenance.On:
		return node + " is not power-cycled during the maintenance"
	case n.OutOfService != "":
		return node + " is not power-cycled while it is out of service"
	case r.RunsOrdinary(node):
		return node + " is not power-cycled, because its detached database server may have clients"
	case r.Involves(n.Cycle.Suspect) && !open:
		return "the one automatic power cycle did not confirm a power-off"
	}
	return ""
}

// cycleWaits is after how many takeover times a power cycle should have begun.
const cycleWaits = 3

// WhyStranded says why a database waits for a human although its last primary is back, and what to
// type. It is zero otherwise, and while a member can be expected to bring the evidence. Every node
// comes to the same answer.
func WhyStranded(r arbiter.Record, g arbiter.Group, primary Pulse, now, ttl, margin time.Duration) problem.Problem {
	if !r.Stranded(g) || now >= primary.SilentAt(ttl, margin) {
		return problem.Problem{}
	}
	node := g.Suspect.Node
	_, open := r.OpenFence(node)
	why := WhyNoCycle(r, node)
	switch f, failed := lastFailure(r, primary.Node.Boot); {
	case failed && why == "":
		why = fmt.Sprintf("the power cycle failed (%s)", f.Detail)
	case why != "":
	case open || now < primary.Began+cycleWaits*TakeoverFrom(primary.Node, ttl, margin):
		return problem.Problem{}
	default:
		why = fmt.Sprintf("no member has power-cycled %[1]s: that needs a fence device that can power it off and on, and a quorum without %[1]s", node)
	}
	p := problem.Problem{
		Code: problem.PrimaryStranded, Node: node,
		What:   fmt.Sprintf("%s was the last primary and has rebooted, but its previous boot may still run on another host, and %s", node, why),
		Remedy: "power off " + node + ", wait until another member has confirmed that, then power it on",
	}
	if g.Accept.Takes(arbiter.OperatorAttested) {
		p.Remedy, p.Command = "if no other instance of "+node+" is running", confirm(node)
	}
	return p
}

// lastFailure returns the last finished fence of a boot, if it failed.
func lastFailure(r arbiter.Record, target arbiter.Boot) (arbiter.Fence, bool) {
	for _, f := range slices.Backward(r.Fences) {
		if f.Target == target && f.State != arbiter.FenceOpen {
			return f, f.State == arbiter.FenceFailed
		}
	}
	return arbiter.Fence{}, false
}

// cycledBy names the member that is about to cut this node's power, or is "".
func (f *facts) cycledBy() string {
	if cycle, open := f.rec.OpenCycle(f.cfg.Self.Node); open {
		return cycle.By.Node
	}
	return ""
}

package status

import (
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/drainproof"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
)

// A drain is stuck when one of its states lasts for longestDrainStep, or its node has been away for
// longestReboot. The first is judged by the wall clock, because only alerts depend on it.
const longestDrainStep, longestReboot = 30 * time.Minute, 10 * time.Minute

// Drain is nil unless a node has the drain lock.
func Drain(cl *snapshot.Cluster) *api.Drain {
	d, _ := drainLock(cl)
	return d
}

// drainLock also says what is overdue, in words that don't change while it lasts.
func drainLock(cl *snapshot.Cluster) (_ *api.Drain, overdue string) {
	node, d := cl.Record.DrainLock()
	failed := d.State == arbiter.DrainFailed || d.State == arbiter.DrainUnhealthy || d.State == arbiter.DrainAborted
	switch {
	case node == "":
		return nil, ""
	case failed:
	case cl.Now-cl.Pulses[node].At > longestReboot:
		overdue = fmt.Sprintf("; the node has not responded for %.0f minutes or more", longestReboot.Minutes())
	case time.Since(time.UnixMilli(d.At)) > longestDrainStep:
		overdue = fmt.Sprintf("; that has lasted for %.0f minutes or more", longestDrainStep.Minutes())
	}
	proof := drainproof.Answer(cl.Record.Nodes[node], drainproof.Request{Node: node, Serial: d.Serial})
	return &api.Drain{
		Node: node, State: api.DrainState(d.State), Since: wallTime(d.At), Operator: d.Operator, Reason: d.Reason,
		Failure: d.Failure, Awaits: proof.Text(), Stuck: failed || overdue != "",
	}, overdue
}

// DrainStuck is zero unless the drain lock needs an operator.
func DrainStuck(cl *snapshot.Cluster) api.Problem {
	d, overdue := drainLock(cl)
	if d == nil || !d.Stuck {
		return api.Problem{}
	}
	p := api.Problem{
		Code: problem.DrainStuck, Node: d.Node, What: d.Text() + overdue, Command: problem.Solevip("node", "drain", "--release"),
		Remedy: "no other node is drained until " + d.Node + " is repaired; to end the lock without that",
	}
	switch {
	case DrainMayDisrupt(cl):
		p.Remedy = "only if the command has ended on " + d.Node + ", and no reboot is pending there"
		p.Command = problem.Solevip("node", "drain", "--release", "--force")
	case d.State == api.DrainFailed, d.State == api.DrainAborted:
		p.Remedy = "no other node is drained until solevip node drain succeeds on " + d.Node + "; to end the lock without that"
	}
	return p
}

// DrainMayDisrupt reports whether the node with the lock is up, and may yet be stopped by its command.
func DrainMayDisrupt(cl *snapshot.Cluster) bool {
	node, d := cl.Record.DrainLock()
	return d.State.Disrupts() && !cl.Silent(node)
}

// ExpectedAway names the node whose drain goes as planned, so that its absence is no news; or "".
func ExpectedAway(cl *snapshot.Cluster) string {
	if d := Drain(cl); d != nil && !d.Stuck {
		return d.Node
	}
	return ""
}

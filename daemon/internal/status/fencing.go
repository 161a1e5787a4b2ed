package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
)

// Two things prevent a failover. A group is unprotected if this node could not take it over from a
// peer. It is blocked if its suspect could not be proved harmless.

// obstacles lists why a group is unprotected or blocked. Each text names the group.
func obstacles(cl *snapshot.Cluster, g *snapshot.Group) (out []api.Problem) {
	for _, p := range unprotected(cl, g) {
		out = append(out, OfGroup(g.Name, "group "+g.Name+" is unprotected", p))
	}
	if p := cmp.Or(Blocked(cl, agreed(cl, g)), unconfirmed(cl, g)); !p.IsZero() {
		out = append(out, OfGroup(g.Name, "group "+g.Name+" is blocked", p))
	}
	return out
}

// unconfirmed names the silent last holder of a lease database in a restored ledger. No node takes
// such a group before accept-loss, so there is no failed fence for [Blocked] to report.
func unconfirmed(cl *snapshot.Cluster, g *snapshot.Group) api.Problem {
	in := agreed(cl, g)
	node, restored := in.Suspect.Node, in.Data.Primary == "" && in.Data.Former != ""
	if !restored || g.Config.Protection != arbiter.ProtectLease || node == "" || !cl.Silent(node) {
		return api.Problem{}
	}
	return problem.NewServerNotProvedOff(node, "accept writes")
}

// unprotected has one problem for each peer from which this node could not take a group over.
func unprotected(cl *snapshot.Cluster, g *snapshot.Group) (out []api.Problem) {
	for _, n := range cl.Nodes {
		if why := UnprotectedFrom(cl, g, n.Name); !why.IsZero() {
			out = append(out, why)
		}
	}
	return out
}

// unfenceableNodes has the problems of [unprotected] once for each node, whatever the group.
func unfenceableNodes(snap *snapshot.Snapshot) (out []api.Problem) {
	for _, n := range snap.Cluster.Nodes {
		for _, g := range snap.Groups {
			if why := UnprotectedFrom(snap.Cluster, g, n.Name); !why.IsZero() {
				out = append(out, why)
				break
			}
		}
	}
	return out
}

// UnprotectedFrom says why a group could not be taken over from a node; it is zero if it could.
// With standby-detached it says why that would happen without a power-off; see [NeedsFence].
func UnprotectedFrom(cl *snapshot.Cluster, g *snapshot.Group, node string) api.Problem {
	switch causes := cl.Paths[node].Causes; {
	case !usesDevices(cl, g, node):
	case !cl.Node(node).Fenceable && g.Config.Protection == arbiter.ProtectLease:
		return api.Problem{
			Code: problem.NoFenceDevice, Node: node, What: fmt.Sprintf("protection: lease is not in force yet, and %s has no fence device for %s", cl.Self, node),
			Remedy: "upgrade solevip on every node and shared arbiter, and reload the holder with that setting",
		}
	case !cl.Node(node).Fenceable:
		return api.Problem{
			Code: problem.NoFenceDevice, Node: node,
			What: fmt.Sprintf("no fence device for %s is configured on %s", node, cl.Self), Remedy: "add one under fencing." + node,
		}
	case causes != "":
		return problem.NewFenceDevicesFail(cl.Self, node, causes)
	}
	return api.Problem{}
}

// usesDevices reports whether this node would use a node's fence devices to take a group from it.
func usesDevices(cl *snapshot.Cluster, g *snapshot.Group, node string) bool {
	switch _, member := g.Config.Priority[node]; {
	case g.Config.Protection != arbiter.ProtectFence && !NeedsFence(cl, g) || !g.Config.Member || !member || node == cl.Self:
		return false
	case g.Config.Protection == arbiter.ProtectLease && !agreed(cl, g).Suspect.IsZero(): // as after a restore; see [Blocked]
		return false
	}
	return !watchdogCovers(cl, g, cl.Node(node)) && !cl.Passive(g, node) && !cl.Passive(g, cl.Self)
}

// lockedNodes names the nodes that can't be fenced for now, as during a backup. Unlike a broken
// device, a lock is routine and the same for every member, so it is no reason to replace a standby.
func lockedNodes(snap *snapshot.Snapshot) (out []api.Problem) {
	cl := snap.Cluster
	for _, n := range cl.Nodes {
		lock := cl.Paths[n.Name].Lock
		matters := func(g *snapshot.Group) bool { // for a suspect, the fence's own result says more
			return usesDevices(cl, g, n.Name) && agreed(cl, g).Suspect.Node != n.Name
		}
		if lock.Code != "" && slices.ContainsFunc(snap.Groups, matters) {
			out = append(out, api.Problem{
				Code: lock.Code, Node: n.Name, Device: lock.Device,
				What: fmt.Sprintf("%s can't be fenced now (%s)", n.Name, lock.What), Remedy: lock.Remedy(n.Name),
			})
		}
	}
	return out
}

// NeedsFence reports whether this node could take a group from a silent holder only after a fence.
func NeedsFence(cl *snapshot.Cluster, g *snapshot.Group) bool {
	own := inForce(g.Config.Protection, g.Config.Accept)
	return own == string(arbiter.ProtectFence) || g.Config.Database && own != protectionInForce(cl, g)
}

// protectionInForce is a database's protection by the ledger, or by the file while no node holds it.
func protectionInForce(cl *snapshot.Cluster, g *snapshot.Group) string {
	if in := cl.Record.Groups[g.LedgerName]; !in.Idle() {
		return inForce(in.Protection, in.Accept)
	}
	return inForce(g.Config.Protection, g.Config.Accept)
}

func inForce(p arbiter.Protection, a arbiter.Accept) string {
	if p == arbiter.ProtectFence && a.Takes(arbiter.StandbyDetached) {
		return "fence+standby-detached"
	}
	return string(p)
}

// watchdogCovers reports whether a group could be taken from a node once its watchdog has reset it.
// The group must accept that evidence, and the node must have a watchdog. On the holder, the
// watchdog must also be armed and count as proof.
func watchdogCovers(cl *snapshot.Cluster, g *snapshot.Group, n snapshot.Node) bool {
	holds := cl.Entry(g).Holder.Node == n.Name
	return n.Watchdog && g.Config.Accept.Takes(arbiter.WatchdogAssumed) && (!holds || cl.Record.Nodes[n.Name].Watchdog.Proves())
}

// Blocked says why no node may take a group: its suspect must not be fenced, or the last finished
// fence has failed, or no heir runs that could free it. It is zero otherwise.
func Blocked(cl *snapshot.Cluster, g arbiter.Group) api.Problem {
	if cl.Record.AwaitsSuccessor(g) {
		return successorAwaited(cl, g)
	}
	if g.Suspect.IsZero() || g.Protection != arbiter.ProtectFence {
		return claim.WhyNoExpiry(g)
	}
	if why := spared(cl, g.Suspect.Node, g); !why.IsZero() {
		return why
	}
	if why := claim.WhyStranded(cl.Record, g, cl.Pulses[g.Suspect.Node], cl.Now, cl.TTL, cl.Margin); !why.IsZero() {
		return why
	}
	for _, f := range slices.Backward(cl.Record.Fences) {
		switch {
		case f.Target != g.Suspect || f.State == arbiter.FenceOpen:
		case f.State == arbiter.FenceFailed && !(g.StandbyHolds() && g.Accept.Takes(arbiter.StandbyDetached)):
			causes := f.Why()
			first := causes.First()
			what := fmt.Sprintf("fencing of %s failed, so the node may still be running (%v)", f.Target.Node, causes)
			if g.Holder == cl.Boot && cl.ReconnectsFor(f.Target.Node) > 0 {
				what += "; the next attempt waits until " + f.Target.Node + " has had time to reconnect"
			}
			return api.Problem{
				Code: problem.NotProvedOff, Node: f.Target.Node, Device: first.Device, What: what,
				Remedy: cmp.Or(first.Remedy(f.Target.Node), "wait for the next attempt") + ", or, if you are sure that " + f.Target.Node + " is powered off", Command: problem.Solevip("fence", "confirm", f.Target.Node),
			}
		default:
			return api.Problem{}
		}
	}
	return api.Problem{}
}

// spared says why a group's suspect must not be fenced, or is zero. It first gives a restarted
// daemon the time to take its former process's place.
func spared(cl *snapshot.Cluster, node string, g arbiter.Group) api.Problem {
	p, patience := cl.Pulses[node], cl.TTL
	if p.Node.Boot.Space() != g.Suspect.Space() { // the daemon waits for the former lease to end
		patience += claim.TakeoverFrom(p.Node, cl.TTL, cl.Margin)
	}
	if p.Node.Boot.Follows(g.Suspect) && cl.Now < p.Began+patience {
		return api.Problem{}
	}
	return claim.WhySpared(cl.Record, g, cl.Self, cl.Silent(node))
}

// unidentified names the nodes whose fence devices no operator has verified yet: by their identity,
// or else by cutting the power once. It leaves out a device with an error, which is reported
// elsewhere.
func unidentified(cl *snapshot.Cluster) (out []api.Problem) {
	for _, n := range cl.Nodes {
		known := func(c snapshot.DeviceCheck) bool {
			h := c.Health
			_, recorded := cl.Record.Devices[n.Name][h.Device]
			return h.Identity != "" && h.Err == nil && !recorded
		}
		_, hasPulse := cl.Pulses[n.Name]
		away := hasPulse && cl.Presence(n.Name) < verdict.IsAwaited // its test has to wait
		checks := cl.Paths[n.Name].Checks
		untried := slices.IndexFunc(checks, func(c snapshot.DeviceCheck) bool {
			return c.Health.TrialKey != "" && cl.Record.Devices[n.Name][c.Health.TrialKey].Identity != snapshot.TrialPassed
		})
		switch unrecorded := slices.IndexFunc(checks, known); {
		case !cl.Known || away:
		case unrecorded >= 0:
			out = append(out, api.Problem{
				Code: problem.FenceUnverified, Node: n.Name, Device: checks[unrecorded].Health.Device,
				What:    "the fence devices of " + n.Name + " have not been verified to control that machine",
				Remedy:  "verify them once from another member (this powers nothing off)",
				Command: identifyCommand(n.Name), RunOn: cl.Self,
			})
		case untried >= 0:
			out = append(out, needsTrial(cl, n.Name, checks[untried]))
		}
	}
	return out
}

func identifyCommand(node string) string { return problem.Solevip("fence", "test", node) }

// isIdentifiedSince reports whether a peer still asks for a fence test that has passed. Its findings
// follow some seconds behind the ledger.
func isIdentifiedSince(cl *snapshot.Cluster, p api.Problem) bool {
	_, isRecorded := cl.Record.Devices[p.Node][p.Device]
	return isRecorded && p.Code == problem.FenceUnverified && p.Command == identifyCommand(p.Node)
}

// needsTrial asks for a power-off by a device that can't say which machine it controls.
func needsTrial(cl *snapshot.Cluster, node string, c snapshot.DeviceCheck) api.Problem {
	command := problem.Solevip("fence", "test", node, "--shoot")
	if c.Health.Level > 1 {
		command = problem.Solevip("fence", "test", node, "--shoot", "--level", fmt.Sprint(c.Health.Level))
	}
	what := fmt.Sprintf("%s has not been verified to cut the power of %s", c.Health.Device, node)
	if slices.ContainsFunc(cl.Record.Fences, func(f arbiter.Fence) bool {
		return f.Target.Node == node && f.Group != "" && f.Evidence == arbiter.PowerOffVerified &&
			strings.Contains(f.Method, c.Health.Device)
	}) { // another machine's outlet would have given the same readings
		what = fmt.Sprintf("%s has fenced %s in a failover, but only a test shows that it controls that machine",
			c.Health.Device, node)
	}
	return api.Problem{
		Code: problem.FenceUnverified, Node: node, Device: c.Health.Device, What: what,
		Remedy: "test it once while " + node + " holds no group (this powers it off and on)", Command: command, RunOn: cl.Self,
	}
}

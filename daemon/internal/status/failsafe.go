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
	"github.com/solevip/solevip/daemon/internal/findings"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
)

// RenewsByPromises reports whether a node is known to renew without the ledger. A node that is
// asked for no promise, such as an arbiter, reads that in an heir's findings.
func RenewsByPromises(cl *snapshot.Cluster, node string) bool {
	n := cl.Record.Nodes[node]
	switch {
	case n.Fenced:
		return false
	case node == cl.Self || !n.Successors.Exclude(cl.Self):
		return cl.Failsafe(node)
	case !cl.Health.Quorum || cl.Renews(node):
		return false
	}
	about := func(p api.Problem) bool { return p.Code == problem.HeldWithoutLedger && p.Node == node }
	return slices.ContainsFunc(n.Successors.Names(), func(successor string) bool {
		f := findings.Of(&cl.Record, successor)
		return f != nil && cl.Presence(successor) == verdict.IsAlive && slices.ContainsFunc(f.Problems, about)
	})
}

// mayRenewUnseen reports whether a node and all its heirs are silent and unfenced. They may be cut
// off together, and then no other node learns of their promises.
func mayRenewUnseen(cl *snapshot.Cluster, node string) bool {
	successors := cl.Record.Nodes[node].Successors
	accountedFor := func(name string) bool { return cl.Presence(name) != verdict.IsSilent }
	return cl.Health.Quorum && successors != "" && !accountedFor(node) &&
		!slices.ContainsFunc(successors.Names(), accountedFor)
}

// holdsByPromises is [RenewsByPromises] for a node that has groups up. An heir learns only their
// number, so it vouches for all of them or for none.
func holdsByPromises(snap *snapshot.Snapshot, node string) bool {
	cl := snap.Cluster
	switch {
	case !RenewsByPromises(cl, node):
		return false
	case node == cl.Self:
		return slices.ContainsFunc(snap.Groups, func(g *snapshot.Group) bool { return g.Config.Protected() && g.Machine.Up })
	case !cl.Failsafe(node): // an heir has counted them
		return true
	}
	up := cl.Pulses[node].PromisedUp
	return up > 0 && up == len(cl.Record.HeldBy(cl.Record.Nodes[node].Boot))
}

// heldByPromises is [held] for a group whose holder [holdsByPromises].
func heldByPromises(cl *snapshot.Cluster, g *snapshot.Group, holder string) bool {
	switch {
	case g.Config.Protection == arbiter.ProtectVRRP:
		return false
	case holder == cl.Self:
		return g.Serves
	}
	return cl.Record.Up(g.LedgerName)
}

// promisedHolders is what an heir publishes for [RenewsByPromises].
func promisedHolders(snap *snapshot.Snapshot) (out []api.Problem) {
	cl := snap.Cluster
	for _, n := range cl.Nodes {
		if cl.Health.Quorum && cl.Promised(n.Name) && holdsByPromises(snap, n.Name) {
			out = append(out, verdict.HeldWithoutLedger(n.Name))
		}
	}
	return out
}

// noSuccessor is why the ledger would refuse a member the take-over of a group, or zero.
func noSuccessor(cl *snapshot.Cluster, in arbiter.Group, member string) api.Problem {
	from := cmp.Or(in.Holder.Node, in.Suspect.Node)
	if member == from {
		return api.Problem{}
	}
	p := claim.WhyNoSuccessor(cl.Record, in, member)
	if p.IsZero() || in.Holder.IsZero() {
		return p
	}
	p.What = fmt.Sprintf("%s can't take over, because the configuration of %s does not list it as a member, or lists it as asynchronous", member, from)
	if !cl.Silent(from) {
		p.Remedy, p.Command, p.RunOn = "copy the new configuration to "+from+", then", problem.Solevip("reload"), from
	}
	return p
}

// successorAwaited blocks a lease group that only a successor can free, while none runs.
func successorAwaited(cl *snapshot.Cluster, in arbiter.Group) api.Problem {
	successors, node := in.Promise.Successors.Names(), in.Suspect.Node
	mayRun := func(successor string) bool {
		return cl.Presence(successor) >= verdict.IsAwaited || cl.ReconnectsFor(successor) > 0
	}
	if !cl.Health.Quorum || slices.ContainsFunc(successors, mayRun) {
		return api.Problem{}
	}
	names := strings.Join(successors, " or ")
	p := api.Problem{
		Code: problem.SuccessorAwaited, Node: node, Remedy: "start " + names,
		What: fmt.Sprintf("%s has rebooted, but its previous boot may still be serving in failsafe mode, and only %s can rule that out", node, names),
	}
	if in.Accept.Takes(arbiter.OperatorAttested) {
		p.Remedy, p.Command = p.Remedy+", or, if no other instance of "+node+" is running", problem.Solevip("fence", "confirm", node)
	}
	return p
}

// promiseMissed says why this node's lease has ended although it asked its heirs.
func promiseMissed(cl *snapshot.Cluster) api.Problem {
	if cl.Renewal.Asking || cl.Renewal.Missing == "" || len(cl.Record.HeldBy(cl.Boot)) == 0 {
		return api.Problem{}
	}
	return api.Problem{
		Code: problem.PromiseMissed, Node: cl.Self,
		What:   fmt.Sprintf("the lease of %s expired: the node lost the quorum, and failsafe mode needs a confirmation from every other member (%s)", cl.Self, cl.Renewal.Missing),
		Remedy: "restore the quorum; until then " + cl.Self + " can't start a group that needs a lease",
	}
}

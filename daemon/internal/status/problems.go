package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/lasterror"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
)

// ownProblems lists all problems that this node finds itself, in the order in which they are shown.
func ownProblems(snap *snapshot.Snapshot, local *snapshot.Local, d Details) []api.Problem {
	cl := snap.Cluster
	all := slices.Concat(
		present(promiseMissed(cl)), reported(snap, fileProblems(cl.Self, local), d.Ledger.Problems),
		ledgerHalted(cl), serviceProblems(snap, cl.Self), local.Alarms,
		present(local.Ended, maintenanceProblem(snap), DrainStuck(cl)),
		groupProblems(snap, obstacles, databaseProblems, failoverWarnings, conflictProblems, silentStrays, failbackSuspended),
		groupProblems(snap, clientProblems),
		certificateProblems(cl.Self, local.Certificates),
		lockedNodes(snap), unidentified(cl), barred(cl), leftOff(cl), outOfService(snap),
		unrecorded(cl), unreleased(snap),
		d.OtherFiles, failureProblems(snap, cl.Self), localProblems(snap, local),
	)
	own := make([]api.Problem, len(all)) // never null in JSON
	for i, p := range all {
		own[i], own[i].ReportedBy = p, cl.Self
	}
	return own
}

// Findings are the facts and problems that a node publishes, because other nodes can't see them.
func Findings(snap *snapshot.Snapshot, local *snapshot.Local) api.Findings {
	cl := snap.Cluster
	f := api.Findings{
		Version: local.Version, CanFence: canFence(cl), NoQuorumWithout: NoQuorumWithout(cl), PoweredOn: readOn(cl),
	}
	ownLedger := slices.DeleteFunc(slices.Clone(cl.Health.Problems), func(p api.Problem) bool { return p.Node != cl.Self })
	f.Problems = slices.Concat(reported(snap, ownLedger), promisedHolders(snap), certificateProblems(cl.Self, local.Certificates),
		groupProblems(snap, databaseProblems, conflictProblems, lackedAddresses),
		unreleased(snap), local.Alarms, localProblems(snap, local), reported(snap, fileProblems(cl.Self, local)),
		unfenceableNodes(snap), lockedNodes(snap), unidentified(cl))
	return f
}

// localProblems are about this node's own hardware, network and services.
func localProblems(snap *snapshot.Snapshot, local *snapshot.Local) []api.Problem {
	return slices.Concat(
		watchdogProblems(local.Watchdog, snap.Cluster.Self, snap.Groups),
		unheard(snap), unsent(snap), mismatches(snap), otherRouters(snap), outOfReach(snap),
		halfDetached(snap), stuckHooks(snap), reported(snap, local.External),
	)
}

// OfParts are the problems that the node's files, ledger and other parts have now. The daemon tracks
// them; see [snapshot.Snapshot.Own].
func OfParts(cl *snapshot.Cluster, local *snapshot.Local) []api.Problem {
	return slices.Concat(fileProblems(cl.Self, local), cl.Health.Problems, local.External)
}

// reported leaves out those problems of [OfParts] that are within their grace.
func reported(snap *snapshot.Snapshot, found ...[]api.Problem) []api.Problem {
	return snap.Tracker.Reported(snap.Cluster.Now, slices.Concat(found...))
}

// present leaves out the problems that are zero.
func present(all ...api.Problem) []api.Problem { return slices.DeleteFunc(all, api.Problem.IsZero) }

// OfGroup assigns a problem to a group. lead names the group, and is put before the problem's text.
func OfGroup(group, lead string, p api.Problem) api.Problem {
	p.Group, p.What = group, lead+": "+p.What
	return p
}

// groupProblems applies the finders to every group, and sorts the results by their text.
func groupProblems(snap *snapshot.Snapshot, finders ...func(*snapshot.Cluster, *snapshot.Group) []api.Problem) (out []api.Problem) {
	for _, g := range snap.Groups {
		for _, find := range finders {
			out = append(out, find(snap.Cluster, g)...)
		}
	}
	slices.SortStableFunc(out, func(a, b api.Problem) int { return cmp.Compare(a.What, b.What) })
	return out
}

// fileProblems are the problems of the configuration in force, and a failed reload.
func fileProblems(self string, local *snapshot.Local) []api.Problem {
	out := slices.Clone(local.FileProblems)
	if refused := local.File.Refused; len(refused) > 0 {
		out = append(out, api.Problem{
			Code: problem.FileRefused, Node: self,
			What:   fmt.Sprintf("%s could not reload %s, and still uses the previous configuration: %s", self, local.File.File, refused[0]),
			Remedy: "correct the configuration, then", Command: problem.Solevip("reload"), RunOn: self,
		})
	}
	return out
}

// lackedAddresses is the problem of a member whose file lacks addresses that the holder has up.
// Their clients would get no answer after a take-over.
func lackedAddresses(cl *snapshot.Cluster, g *snapshot.Group) []api.Problem {
	name := g.LedgerName
	in := cl.Record.Groups[name]
	if !g.Config.Member || in.Holder.IsZero() || in.Holder.Node == cl.Self || in.Addresses == snapshot.Unique(name) {
		return nil
	}
	lacked := arbiter.Without(in.Addresses, g.Config.Unique)
	if lacked == "" {
		return nil
	}
	return []api.Problem{{
		Code: problem.OtherFile, Group: g.Name, Node: cl.Self, What: fmt.Sprintf("the configuration of %s is missing the VIP %s", cl.Self, strings.Fields(lacked)[0]),
		Remedy: "use the same configuration on every node, then on one node at a time", Command: problem.Solevip("reload"),
	}}
}

// certificateProblems say what is to be done about a node's certificates.
func certificateProblems(node string, all []api.Certificate) (out []api.Problem) {
	for _, c := range all {
		if c.Warning != "" {
			p := cmp.Or(c.Problem, api.Problem{Code: problem.Other, What: c.Warning})
			p.Node, p.Device, p.What = node, c.Section, c.Section+": "+p.What
			out = append(out, p)
		}
	}
	return out
}

// maintenanceProblem is zero unless a maintenance is active.
func maintenanceProblem(snap *snapshot.Snapshot) api.Problem {
	m, effect := snap.Maintenance, "a database stays down if its node crashes"
	if !m.Active(snap.Cluster.Now) {
		return api.Problem{}
	}
	fences := func(g *snapshot.Group) bool { // the nodes' files differ while the protection is changed
		return cmp.Or(snap.Cluster.Entry(g).Protection, g.Config.Protection) == arbiter.ProtectFence
	}
	if slices.ContainsFunc(snap.Groups, fences) {
		effect = "no node is fenced, and a database or a group that needs fencing stays down if its node crashes"
	}
	if slices.ContainsFunc(snap.Groups, func(g *snapshot.Group) bool { return len(g.Config.Services) > 0 }) {
		effect += "; no service is restarted"
	}
	return api.Problem{
		Code: problem.Maintenance, What: fmt.Sprintf("maintenance mode was turned on by %s (%s): %s", m.Entry.Operator, m.Entry.Reason, effect),
		Remedy: "to end maintenance mode now", Command: problem.Solevip("maintenance", "off"),
	}
}

// ledgerHalted warns of a ledger that gives out no group, because its upgrade or move isn't finished.
func ledgerHalted(cl *snapshot.Cluster) []api.Problem {
	if p := ledgerOutdated(cl); !p.IsZero() {
		return []api.Problem{p}
	}
	if cl.Record.Sealed() {
		// Unsealing is no Command: after the import it would leave two ledgers that give out
		// groups.
		return []api.Problem{{
			Code: problem.LedgerSealed, What: cl.Record.Seal.Operator + " froze the cluster state for a migration (ledger export --seal), so no node may take over a group",
			Remedy: "run solevip ledger import with the new configuration, then restart the daemons with it, holders last. To cancel the migration: solevip ledger unseal",
		}}
	}
	return present(cl.Record.AbsenceProblem())
}

// barred names the nodes that came back after a fence, and wait for an operator to unfence them.
func barred(cl *snapshot.Cluster) (out []api.Problem) {
	for _, n := range cl.Nodes {
		if cl.Record.Nodes[n.Name].Barred {
			out = append(out, problem.NewNodeBarred(n.Name))
		}
	}
	return out
}

// outOfService names the nodes that were taken out of service, so that none is forgotten there.
func outOfService(snap *snapshot.Snapshot) (out []api.Problem) {
	for _, n := range snap.Cluster.Nodes {
		if by := snap.Cluster.Record.Nodes[n.Name].OutOfService; by != "" {
			p := problem.NewNodeOutOfService(n.Name, by)
			if kept := keptOn(snap, n.Name); kept != "" {
				p.What += kept
				p.Remedy = "don't stop " + n.Name + " yet, and wait or remove that obstacle; or, " + p.Remedy
			}
			out = append(out, p)
		}
	}
	return out
}

// unrecorded warns of groups whose addresses the ledger doesn't know. A holder records them with
// its first beat after an upgrade. If it hasn't, it is down or has another configuration.
func unrecorded(cl *snapshot.Cluster) (out []api.Problem) {
	if cl.Record.Outdated() {
		return nil
	}
	for _, name := range cl.Record.Unrecorded() {
		g := cl.Record.Groups[name]
		node := cmp.Or(g.Suspect.Node, g.Holder.Node)
		if g.Suspect.IsZero() && cl.Renews(node) {
			continue
		}
		out = append(out, api.Problem{
			Code: problem.AddressesUnrecorded, Group: name, Node: node,
			What:   fmt.Sprintf("%s has not recorded the VIPs of group %s since the upgrade; until then no group without a holder can start", node, name),
			Remedy: "start " + node + ", or, if you are sure that it is powered off", Command: problem.Solevip("fence", "confirm", node),
		})
	}
	return out
}

// unreleased warns of groups that the ledger assigns to this boot, and that no machine here will
// release.
func unreleased(snap *snapshot.Snapshot) (out []api.Problem) {
	cl := snap.Cluster
	for name, g := range cl.Record.Groups {
		if (g.Holder == cl.Boot || g.Suspect == cl.Boot) && !releases(snap, name) {
			out = append(out, api.Problem{
				Code: problem.GroupNotInFile, Group: name, Node: cl.Self,
				What:   cl.Self + " still has the lease of group " + name + ", but is no longer configured for that group, so no other node can take over",
				Remedy: "restore the group's previous configuration and run solevip reload, then make the change",
			})
		}
	}
	slices.SortFunc(out, func(a, b api.Problem) int { return cmp.Compare(a.Group, b.Group) })
	return out
}

// releases reports whether a machine here is responsible for the group that the ledger knows by
// name.
func releases(snap *snapshot.Snapshot, name string) bool {
	if g := snap.Group(name); g != nil && g.Config.Protected() {
		return true
	}
	return slices.ContainsFunc(snap.Groups, func(g *snapshot.Group) bool { return g.Config.Protected() && g.LedgerName == name })
}

// failureProblems are a node's last errors. Groups that fail alike share a problem.
func failureProblems(snap *snapshot.Snapshot, node string) []problem.Problem {
	out := lasterror.Problems(node, snap.Failures[node])
	for i := range out {
		out[i].ReportedBy = node
	}
	// The problem of an item that is down on the holder has the error of its start already.
	return slices.DeleteFunc(out, func(p problem.Problem) bool {
		g := snap.Group(p.Group)
		return p.Code == problem.PromoteFailed && g != nil && !servicesOf(snap, g, node).first(problem.ServiceDown).IsZero()
	})
}

// stuckHooks warns of killed hooks that still exist.
func stuckHooks(snap *snapshot.Snapshot) (out []api.Problem) {
	cl := snap.Cluster
	for _, g := range snap.Groups {
		if g.StuckHook != "" {
			out = append(out, api.Problem{
				Code: problem.HookStuck, Group: g.Name, Node: cl.Self,
				What: fmt.Sprintf("group %s: %s of a hook was killed, but hangs in the kernel of %s", g.Name, g.StuckHook, cl.Self), Remedy: AfterStuckHook(g.Config.Protection, cl.Self),
			})
		}
	}
	return out
}

// AfterStuckHook says what follows while a killed hook exists, and what an operator can do.
func AfterStuckHook(protection arbiter.Protection, self string) string {
	meanwhile := "another member may start the service before that, as protection " + string(protection) + " has no fence"
	if protection == arbiter.ProtectFence {
		meanwhile = "a member that takes the group before that fences " + self
	}
	return fmt.Sprintf("the service is demoted when that process has exited; %s; repair the disk or mount that blocks the process, or reboot %s", meanwhile, self)
}

// watchdogProblems are the problems of this node's watchdog. w is nil without one.
func watchdogProblems(w *claim.WatchdogView, node string, groups []*snapshot.Group) (out []api.Problem) {
	if w == nil {
		return nil
	}
	add := func(code problem.Code, what, remedy string) {
		out = append(out, api.Problem{Code: code, Node: node, Device: w.Device.Name, What: "the watchdog of " + node + " " + what, Remedy: remedy})
	}
	if w.Trouble != "" {
		add(problem.WatchdogBroken, "does not work: "+w.Trouble, "check the device, and that no other program has it open")
		if p := &out[0]; !w.Open && w.ReasonCode == problem.ReasonWatchdogIdle { // opening it would arm it
			p.Remedy += "; solevip tries the device again when it needs it; to clear this warning"
			p.Command, p.RunOn = problem.Solevip("reload"), node
		}
	}
	if w.Starved {
		add(problem.WatchdogStarved, "is "+w.Reason, "the watchdog will reset "+node+" unless this is resolved before its timeout")
	}
	counts := func(g *snapshot.Group) bool {
		return g.Config.Protected() && g.Config.Accept.Takes(arbiter.WatchdogAssumed)
	}
	if w.Open && !w.Device.Hard && slices.ContainsFunc(groups, counts) {
		add(problem.WatchdogSoft, "("+w.Device.Name+") stops with the kernel or with the daemon, so it can't replace fencing", "use a hardware watchdog, or a fence device")
	}
	if w.Open && !w.Device.Stops {
		add(problem.WatchdogUnstoppable, fmt.Sprintf("can't be stopped (nowayout): %v after the daemon ends it resets the machine", w.Device.Timeout), "load its driver with nowayout=0")
	}
	return out
}

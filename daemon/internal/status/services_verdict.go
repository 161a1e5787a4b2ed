package status

import (
	"cmp"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
)

// addServices adds the members' reports on a group's services to the facts for its verdict.
func addServices(snap *snapshot.Snapshot, g *snapshot.Group, facts *verdict.Group) {
	holder := servicesOf(snap, g, facts.Holder)
	if len(g.Config.Services) == 0 && len(holder.Items) == 0 && StartBlocked(snap.Cluster, g).IsZero() {
		return
	}
	facts.Services = verdict.Services{
		Down: holder.first(problem.ServiceDown), Step: serviceStep(holder), Unsure: unsure(holder),
		Unheard: len(g.Config.Services) > 0 && len(holder.Items) == 0, Blocked: blockedByItem(snap, g),
		Stopped: verdict.Cause{Problem: claim.WhyKeptStopped(snap.Cluster.Record, g.LedgerName, facts.Next != "")},
	}
	for i, m := range facts.Members {
		if m.Name == facts.Holder || m.Name == facts.Suspect {
			continue
		}
		report := servicesOf(snap, g, m.Name)
		facts.Members[i].Service = cmp.Or(worstStray(report), report.first(problem.ServiceInvalid, problem.ServiceUnknown), probeCause(snap.Cluster, g, m.Name))
		facts.Members[i].Doubt = cmp.Or(m.Doubt, lackedItem(holder, report))
	}
}

func worstStray(m memberServices) verdict.Cause {
	var worst verdict.Cause
	for _, item := range m.Items {
		if item.Stray && (worst.IsZero() || item.StopFailed) {
			worst.Problem = m.stray(item)
		}
	}
	return worst
}

// blockedByItem is [StartBlocked] with the item's name and error, if the member has published them.
func blockedByItem(snap *snapshot.Snapshot, g *snapshot.Group) verdict.Cause {
	why := StartBlocked(snap.Cluster, g)
	return cmp.Or(worstStray(servicesOf(snap, g, why.Node)), why)
}

// lackedItem is the cause for a member that would take over without an item that the holder runs.
func lackedItem(holder, m memberServices) verdict.Cause {
	nodes := m.snap.Cluster.Record.Nodes
	for _, item := range holder.Items {
		needed := item.Kind != service.KindAddresses && item.State == service.Running && item.Pending != service.Removed
		if needed && nodes[m.node].Shared != nodes[holder.node].Shared && ItemOf(m.Report, item.Name).Kind == "" {
			p := m.about(item, problem.OtherFile, "%s has a different configuration, without %s", m.node, item.Name)
			other := problem.NewOtherFile(m.node, p.What)
			p.Remedy, p.Command, p.RunOn = other.Remedy, other.Command, other.RunOn
			return verdict.Cause{Problem: p}
		}
	}
	return verdict.Cause{}
}

// serviceStep says what a holder is doing while the group is not up, or is "".
func serviceStep(holder memberServices) string {
	for _, item := range holder.Items {
		if item.Action != "" && item.Kind != service.KindAddresses {
			return holder.node + " is " + string(item.Action) + " " + item.Name
		}
	}
	if !AddressesUp(holder.Report) {
		return ""
	}
	return cmp.Or(holder.Down, "a service") + " is not running on " + holder.node + " yet"
}

// unsure is why a holder can't vouch for an item that it has started.
func unsure(holder memberServices) verdict.Cause {
	cause := holder.first(problem.ServiceUnknown)
	for _, item := range holder.Items {
		if item.State == "" && item.Pending == "" && cause.IsZero() {
			return verdict.Probing(holder.group.Name, holder.node)
		}
	}
	return cause
}

// StopUnprovable is why a group's holder would not see its services stopped if it stopped them now.
// It is zero if the holder sees all that it has started.
func StopUnprovable(snap *snapshot.Snapshot, g *snapshot.Group) problem.Problem {
	return servicesOf(snap, g, snap.Cluster.Record.Groups[g.LedgerName].Holder.Node).first(problem.ServiceUnknown).Problem
}

// LackedItem is why a member would serve a group without an item that the holder runs, or is zero.
func LackedItem(snap *snapshot.Snapshot, g *snapshot.Group, holder, node string) problem.Problem {
	return lackedItem(servicesOf(snap, g, holder), servicesOf(snap, g, node)).Problem
}

// StartBlocked is why no member would start a group's services if its holder stopped them now. It
// is zero if nothing is in the way.
func StartBlocked(cl *snapshot.Cluster, g *snapshot.Group) (worst verdict.Cause) {
	for _, node := range g.Config.Members {
		if node != cl.Record.Groups[g.LedgerName].Holder.Node && (worst.IsZero() || worst.Passing) {
			worst = cmp.Or(probeCause(cl, g, node), worst)
		}
	}
	return worst
}

// blockingProbe is a member's last report, if the other members wait for it.
func blockingProbe(cl *snapshot.Cluster, g *snapshot.Group, node string) arbiter.Probe {
	switch probe := cl.Record.Nodes[node].Probe(g.Name); {
	case probe == "" || cl.Presence(node) == verdict.IsFenced:
	case cl.Presence(node) != verdict.IsSilent, probe == arbiter.Stray && g.Config.Protection == arbiter.ProtectFence:
		return probe
	}
	return ""
}

// probeCause words a [blockingProbe] from the member's beats alone.
func probeCause(cl *snapshot.Cluster, g *snapshot.Group, node string) verdict.Cause {
	p := api.Problem{Code: problem.ServiceStray, Group: g.Name, Node: node}
	switch probe := blockingProbe(cl, g, node); {
	case probe == "":
		return verdict.Cause{}
	case probe == arbiter.Probing:
		return verdict.Probing(g.Name, node)
	case cl.Presence(node) == verdict.IsSilent && !RenewsByPromises(cl, node):
		p.Code, p.What = problem.ServiceStuck, node+" stopped responding while it was running a service without holding the group"
		p.Remedy = "start solevip there, fence the node with solevip fence off, or, if you are sure that it is powered off"
		p.Command = problem.Solevip("fence", "confirm", node)
	default:
		p.What = "a service is running on " + node + ", which doesn't hold the group"
		p.Remedy, p.Command, p.RunOn = "the service must stop first; for details", problem.Solevip("status", g.Name), node
	}
	return verdict.Cause{Problem: p}
}

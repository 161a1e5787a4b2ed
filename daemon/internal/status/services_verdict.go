package status

import (
	"cmp"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/internal/verdict"
)

// addServices adds the members' reports on a group's services to the facts for its verdict.
func addServices(snap *snapshot.Snapshot, g *snapshot.Group, facts *verdict.Group) {
	holder := servicesOf(snap, g, facts.Holder)
	facts.Services = verdict.Services{
		Down: holder.first(problem.ServiceDown), Step: serviceStep(holder), Unsure: unsure(holder),
		Unheard: len(g.Config.Services) > 0 && len(holder.Items) == 0,
	}
	for i, m := range facts.Members {
		if m.Name == facts.Holder || m.Name == facts.Suspect {
			continue
		}
		report := servicesOf(snap, g, m.Name)
		stray := cmp.Or(report.first(problem.ServiceStuck), report.first(problem.ServiceStray))
		probe := probeCause(snap.Cluster, g, m.Name)
		facts.Members[i].Service = cmp.Or(stray, report.first(problem.ServiceInvalid, problem.ServiceUnknown), probe)
		if known := facts.Services.Blocked; !probe.IsZero() && (known.IsZero() || known.Passing) {
			facts.Services.Blocked = cmp.Or(stray, probe)
		}
	}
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
	return cmp.Or(holder.Down, "a service") + " doesn't run on " + holder.node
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
	case cl.Presence(node) == verdict.IsSilent:
		p.Code, p.What = problem.ServiceStuck, node+" fell silent while a service was active there, so no member starts one"
		p.Remedy = "start its daemon, cut its power with solevip fence off, or, if it is certainly off"
		p.Command = problem.Solevip("fence", "confirm", node)
	default:
		p.What = "a service is active on "+node+", which is not the holder"
		p.Remedy, p.Command, p.RunOn = "it must stop first; for details", problem.Solevip("status", g.Name), node
	}
	return verdict.Cause{Problem: p}
}

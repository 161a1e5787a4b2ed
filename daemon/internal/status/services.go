package status

import (
	"cmp"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/service"
)

// serviceStatus is the table of a group's services.
func serviceStatus(snap *snapshot.Snapshot, g *snapshot.Group, quorum bool) []api.Service {
	rows := serviceRows(snap, g)
	if len(rows) == 0 {
		return nil
	}
	hasLedger := snap.Cluster.Known || g.Config.Protection != arbiter.ProtectVRRP
	for _, node := range g.Config.Members {
		if node != snap.Cluster.Self && !hasLedger {
			continue
		}
		for i, row := range rows {
			rows[i].Members = append(row.Members, serviceOn(snap, g, node, row.Name, quorum))
		}
	}
	return rows
}

// serviceRows are the items of this node's file. An item that only a member's report has follows
// the one that is above it there.
func serviceRows(snap *snapshot.Snapshot, g *snapshot.Group) (rows []api.Service) {
	place := func(after int, kind service.Kind, name string) int {
		name = rowName(kind, name)
		if i := slices.IndexFunc(rows, func(s api.Service) bool { return s.Name == name }); i >= 0 {
			return i
		}
		rows = slices.Insert(rows, after+1, api.Service{Kind: string(kind), Name: name, Members: []api.ServiceMember{}})
		return after + 1
	}
	for _, s := range g.Config.Services {
		place(len(rows)-1, s.Kind, s.Name)
	}
	for _, node := range g.Config.Members {
		at := -1
		for _, item := range snap.Services[node][g.Name].Items {
			at = place(at, item.Kind, item.Name)
		}
	}
	return rows
}

// rowName gives the marker of the addresses a name.
func rowName(kind service.Kind, name string) string { return cmp.Or(name, string(kind)) }

// ItemOf finds an item in a report. Its Kind is "" if there is none.
func ItemOf(r service.Report, name string) service.ItemReport {
	for _, item := range r.Items {
		if rowName(item.Kind, item.Name) == name {
			return item
		}
	}
	return service.ItemReport{}
}

// AddressesUp reports whether the group's addresses are up by one of [snapshot.Snapshot.Services].
func AddressesUp(r service.Report) bool {
	return ItemOf(r, string(service.KindAddresses)).State == service.Running
}

func serviceOn(snap *snapshot.Snapshot, g *snapshot.Group, node, name string, quorum bool) api.ServiceMember {
	item, other := ItemOf(snap.Services[node][g.Name], name), node != snap.Cluster.Self
	// Without a quorum no beat is agreed, so every other node seems silent.
	switch presence := snap.Cluster.Presence(node); {
	case other && quorum && presence == verdict.IsFenced:
		return api.ServiceMember{Node: node, State: api.ServiceNodeFenced}
	case other && quorum && presence == verdict.IsSilent && !RenewsByPromises(snap.Cluster, node):
		return api.ServiceMember{Node: node, State: api.ServiceNodeSilent}
	case other && !quorum || item.Kind == "":
		return api.ServiceMember{Node: node, State: api.ServiceUnreported}
	}
	return api.ServiceMember{
		Node: node, State: cmp.Or(api.ServiceState(item.State), api.ServiceProbing), Reason: item.Why, Action: string(item.Action),
		Stray: item.Stray, StopFailed: item.StopFailed, Restarts: item.Restarts, LastError: item.LastError, Note: item.Note, Pending: string(item.Pending),
	}
}

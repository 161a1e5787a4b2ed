package status

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vrrp"
)

// unheard explains why a group stays although its adverts are missing: VRRP is only a hint, and the
// ledger shows a healthy holder. It skips a holder that still fences or promotes, because that one
// sends no adverts.
func unheard(snap *snapshot.Snapshot) (out []api.Problem) {
	cl := snap.Cluster
	for _, g := range snap.Groups {
		is := g.Machine
		holder := is.Group.Holder.Node
		if !g.Config.Protected() || holder == cl.Self || !cl.Renews(holder) || !cl.Record.Up(g.LedgerName) {
			continue
		}
		distant := slices.Contains(g.Config.Async, cl.Self) || slices.Contains(g.Config.Async, holder)
		for _, r := range g.Routers {
			// A dead holder sends no adverts either, and its last renewal counts for a whole ttl.
			renewedSince := cl.Pulses[holder].At > r.LastAt+r.DownInterval
			if r.State == vrrp.Waiting && renewedSince && !distant {
				out = append(out, api.Problem{
					Code: problem.AdvertsUnheard, Group: g.Name, Node: cl.Self,
					What:   fmt.Sprintf("group %s: %s renews its lease and keeps the VIP, but its VRRP adverts don't reach %s", g.Name, holder, cl.Self),
					Remedy: "allow VRRP (IP protocol 112) between the nodes",
				})
			}
		}
	}
	return out
}

// unsent warns of active routers whose adverts the kernel refuses although their interface is
// there.
func unsent(snap *snapshot.Snapshot) (out []api.Problem) {
	for _, g := range snap.Groups {
		for _, r := range g.Routers {
			if r.SendErr != nil && r.LinkErr == nil && r.State == vrrp.Active {
				out = append(out, api.Problem{
					Code: problem.AdvertsUnsent, Group: g.Name, Node: snap.Cluster.Self,
					What:   fmt.Sprintf("group %s: adverts of virtual router %d can't be sent (%v)", g.Name, r.VRID, r.SendErr),
					Remedy: "allow outgoing VRRP (IP protocol 112) on " + snap.Cluster.Self,
				})
			}
		}
	}
	return out
}

// mismatches warns of other routers whose adverts show different settings.
func mismatches(snap *snapshot.Snapshot) (out []api.Problem) {
	for _, g := range snap.Groups {
		for _, r := range g.Routers {
			for _, text := range r.Mismatches {
				out = append(out, api.Problem{
					Code: problem.RouterMismatch, Group: g.Name, Node: snap.Cluster.Self,
					What:   fmt.Sprintf("group %s: virtual router %d is configured differently on %s (seen by %s)", g.Name, r.VRID, text, snap.Cluster.Self),
					Remedy: "give both routers the same settings",
				})
			}
		}
	}
	return out
}

// otherRouters names routers of another cluster that use one of our VRIDs. Each side takes the
// other's adverts for its own, so a group stays down here while such a router is active.
func otherRouters(snap *snapshot.Snapshot) (out []api.Problem) {
	for _, g := range snap.Groups {
		for _, p := range otherRoutersOf(snap.Cluster, g) {
			out = append(out, OfGroup(g.Name, "group "+g.Name, p))
		}
	}
	return out
}

func otherRoutersOf(cl *snapshot.Cluster, g *snapshot.Group) (out []api.Problem) {
	for _, r := range g.Routers {
		if h := r.Last; cl.Now < r.LastAt+r.DownInterval && isOtherRouter(cl, h, r.Addresses) {
			out = append(out, api.Rival(h.From, r.VRID, h.Advert.Addresses))
		}
	}
	return out
}

// isOtherRouter reports whether an advert comes from none of our nodes, and has none of our
// addresses.
func isOtherRouter(cl *snapshot.Cluster, h vrrp.Heard, ours []netip.Addr) bool {
	return h.Advert.Priority != vrrp.PriorityReleased && len(h.Advert.Addresses) > 0 && snapshot.SenderName(cl.Nodes, h.From) == h.From.String() &&
		!slices.ContainsFunc(h.Advert.Addresses, func(a netip.Addr) bool { return slices.Contains(ours, a) })
}

// Conflict says what it means for a group that another host has one of its addresses.
func Conflict(cl *snapshot.Cluster, g *snapshot.Group, s api.AddressConflict) api.Problem {
	p := api.Group{Name: g.Name, Up: g.Machine.Up}.Contest(s)
	p.Node = cl.Self
	return p
}

// conflictProblems has one problem for each address conflict of a group.
func conflictProblems(cl *snapshot.Cluster, g *snapshot.Group) (out []api.Problem) {
	for _, s := range g.Conflicts {
		out = append(out, OfGroup(g.Name, "group "+g.Name+" has an address conflict", Conflict(cl, g, s)))
	}
	return out
}

// outOfReach warns of addresses that are up, but that clients can't reach.
func outOfReach(snap *snapshot.Snapshot) (all []api.Problem) {
	for _, g := range snap.Groups {
		for _, p := range g.Unreachable {
			p.Group, p.Node = g.Name, snap.Cluster.Self
			all = append(all, p)
		}
	}
	return all
}

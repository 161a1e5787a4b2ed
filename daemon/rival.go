package daemon

import (
	"net/netip"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/vrrp"
)

// rivals names routers of another cluster that have the number of one of our virtual routers. Each
// takes the other's adverts for its own: a group stays down here for as long as such a one is active.
func (v *view) rivals() (out []api.Problem) {
	for _, g := range v.groups {
		for _, p := range v.rivalsOf(g) {
			out = append(out, ofGroup(g.o.Name, "group "+g.o.Name, p))
		}
	}
	return out
}

func (v *view) rivalsOf(g *group) (out []api.Problem) {
	for i, r := range g.routers {
		h, at, heard := r.fsm.Last()
		if heard && v.now < at+r.fsm.DownInterval() && v.isRival(h, g.o.Instances[i].Router.Addresses) {
			out = append(out, api.Rival(h.From, r.fsm.VRID(), h.Advert.Addresses))
		}
	}
	return out
}

// isRival reports whether an advert is of no node of ours, and for none of our addresses.
func (v *view) isRival(h vrrp.Heard, ours []netip.Addr) bool {
	return h.Advert.Priority != vrrp.PriorityReleased && len(h.Advert.Addresses) > 0 && nameOf(v.o.Nodes, h) == h.From.String() &&
		!slices.ContainsFunc(h.Advert.Addresses, func(a netip.Addr) bool { return slices.Contains(ours, a) })
}

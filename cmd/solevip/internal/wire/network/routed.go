package network

import (
	"net/netip"
	"slices"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/vip"
)

// BoundAddresses lists the addresses that a node binds for a group, each with the interface on
// which its clients arrive.
func BoundAddresses(g config.Group, node string) (out []vip.Address) {
	for _, in := range g.Instances {
		for _, a := range in.All() {
			if a.Bind && g.MayHold(node) {
				out = append(out, vip.Address{Prefix: a.Prefix, Interface: in.Links(a)[node], KeepPrefix: a.KeepPrefix, Key: LedgerKey(in, a)})
			}
		}
	}
	return out
}

// Routed lists the bound addresses for whose clients the node needs a route of its own.
func Routed(g config.Group, node string) []vip.Address {
	return slices.DeleteFunc(BoundAddresses(g, node), func(a vip.Address) bool { return bringsRoute(g, a.IP()) })
}

// bringsRoute reports whether the route to an address's network comes up with its group.
func bringsRoute(g config.Group, a netip.Addr) bool {
	return slices.ContainsFunc(g.Instances, func(in config.Instance) bool {
		return slices.ContainsFunc(in.Routes, func(r config.Route) bool { return r.To.Contains(a) && !r.Via.IsValid() }) ||
			slices.ContainsFunc(in.All(), func(o config.Address) bool { return o.KeepPrefix && o.Prefix.Contains(a) })
	})
}

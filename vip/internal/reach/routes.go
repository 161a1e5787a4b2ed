package reach

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vip/internal/address"
	"github.com/solevip/solevip/vip/internal/header"
	"github.com/solevip/solevip/vip/internal/rtnl"
	"github.com/solevip/solevip/vip/internal/subject"
)

// Routes answers questions about the node's routes. It lists each link's routes only once, so use a
// new one for each survey.
type Routes struct {
	conn     *rtnl.Conn
	networks []address.Network
	routes   map[[2]int][]netlink.Route // by link and family
}

// NewRoutes returns the routes of a node whose links are in these networks.
func NewRoutes(conn *rtnl.Conn, networks []address.Network) *Routes {
	return &Routes{conn: conn, networks: networks}
}

// ToClients returns a problem if none of the links with these indices has a route to the network of
// prefix. A host prefix does not say where its clients are, so it never has this problem. The
// problem's text begins "ADDRESS verb on name".
func (r *Routes) ToClients(prefix netip.Prefix, verb, name string, indices ...int) (problem.Problem, error) {
	if prefix.IsSingleIP() || subject.PerLink(prefix.Addr()) {
		return problem.Problem{}, nil
	}
	var there []string
	for _, n := range r.networks {
		switch {
		case !slices.Contains(indices, n.Index) || n.Addr().Is6() != prefix.Addr().Is6():
		case n.Contains(prefix.Addr()):
			return problem.Problem{}, nil
		case !subject.PerLink(n.Addr()):
			there = append(there, n.Prefix.String())
		}
	}
	for _, index := range indices { // router advertisements can add a route without an address
		routes, err := r.routesBy(index, prefix.Addr().Is6())
		if err != nil {
			return problem.Problem{}, fmt.Errorf("list of routes: %w", err)
		}
		for _, found := range routes {
			if to := rtnl.Prefix(found.Dst, prefix.Addr().Is6()); found.Gw == nil && to.Contains(prefix.Addr()) && !to.IsSingleIP() {
				return problem.Problem{}, nil
			}
		}
	}
	have := "no address of any network"
	if len(there) > 0 {
		have = strings.Join(there, " and ")
	}
	return problem.Problem{
		Code:   problem.NoRouteToClients,
		What:   fmt.Sprintf("%v %s on %s, which has %s: no route leads to clients in %v", prefix.Addr(), verb, name, have, prefix.Masked()),
		Remedy: "give " + name + " an address there, or correct the VIP in the configuration",
	}, nil
}

func (r *Routes) routesBy(index int, six bool) ([]netlink.Route, error) {
	key := [2]int{index, rtnl.Family(six)}
	if routes, listed := r.routes[key]; listed {
		return routes, nil
	}
	routes, err := rtnl.List(func() ([]netlink.Route, error) {
		return r.conn.Handle().RouteListFiltered(rtnl.Family(six), &netlink.Route{LinkIndex: index}, netlink.RT_FILTER_OIF)
	})
	if r.routes == nil {
		r.routes = map[[2]int][]netlink.Route{}
	}
	if err == nil {
		r.routes[key] = routes
	}
	return routes, err
}

// gateway returns the default gateway in an address's network, and the index of the link to it. The
// gateway is invalid if there is none.
func (r *Routes) gateway(a netip.Addr, name string) (gateway netip.Addr, index int) {
	far := header.DummyAddress // no packet is sent to it
	if a.Is6() {
		far = netip.MustParseAddr("2000::")
	}
	routes, err := r.conn.Handle().RouteGetWithOptions(far.AsSlice(), &netlink.RouteGetOptions{Oif: name})
	if err != nil || len(routes) == 0 {
		return netip.Addr{}, 0
	}
	gateway, _ = netip.AddrFromSlice(routes[0].Gw)
	gateway, index = gateway.Unmap(), routes[0].LinkIndex
	if !slices.ContainsFunc(r.networks, func(n address.Network) bool {
		return n.Index == index && n.Contains(a) && (n.Contains(gateway) || subject.PerLink(gateway))
	}) {
		return netip.Addr{}, 0
	}
	return gateway, index
}

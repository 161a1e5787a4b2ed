package vip

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/solevip/solevip/internal/problem"
)

// spot is where neighbours find an address.
type spot struct {
	index   int // of its link
	mac     string
	running bool
}

// Survey compares the network around the addresses that are up with what it was. Call it after
// [Kernel.Reconcile], which puts addresses back that were gone.
func (k *Kernel) Survey() (Survey, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := Survey{Unreachable: map[string][]string{}, Problems: map[string][]problem.Problem{}}
	now := k.clock()
	up := slices.DeleteFunc(k.sorted(), func(g *group) bool { return !g.permit.Valid(now) || now >= g.open || len(g.allowed) == 0 })
	if len(up) == 0 {
		return s, nil
	}
	links, _ := k.links.find(k.interfaces(up))
	k.links.routes = nil
	var errs []error
	s.Moved = k.verify(up, links)
	for _, g := range up {
		if g.moved(links) {
			s.Moved, g.verified = append(s.Moved, g.name), nil
		}
		for _, a := range g.allowed {
			why, err := k.unreachable(g, a, links)
			if !why.IsZero() {
				s.Unreachable[g.name] = append(s.Unreachable[g.name], why.String())
				s.Problems[g.name] = append(s.Problems[g.name], why)
			}
			errs = append(errs, err)
		}
	}
	return s, errors.Join(errs...)
}

// moved reports whether neighbours have to look for an address of the group elsewhere than before,
// and notes where they find each. What was never noted has just come up, and is announced for that.
func (g *group) moved(links map[string]link) (moved bool) {
	first := g.spots == nil
	if first {
		g.spots = map[subject]spot{}
	}
	for _, a := range g.allowed {
		on := links[a.Interface]
		was, is := g.spots[a.subject()], spot{on.index, string(on.hardware), on.running}
		moved = moved || !first && is.running && is != was
		if is != was {
			g.spots[a.subject()] = is
		}
	}
	return moved
}

// missed notes that an address was gone from where it was.
func (g *group) missed(a Address) {
	if g.spots != nil {
		delete(g.spots, a.subject())
	}
}

// unreachable says why clients can't reach an address that is up, if so.
func (k *Kernel) unreachable(g *group, a Address, links map[string]link) (problem.Problem, error) {
	on := links[a.Interface]
	if !on.running {
		return problem.Problem{}, nil
	}
	if v := g.verified[a.subject()]; v != nil && v.fails() {
		return v.why, nil
	}
	name, ways := g.below(a.Interface), []int{on.index}
	if name != a.Interface {
		parent, err := k.links.find([]string{name})
		if err != nil {
			return problem.Problem{}, err
		}
		ways = append(ways, parent[name].index)
	}
	return k.links.noRoute(a, "is up", name, ways...)
}

// below is the link by which answers leave: the parent of a virtual MAC's, or else that link itself.
func (g *group) below(name string) string {
	if i := slices.IndexFunc(g.links, func(l Link) bool { return l.Name == name }); i >= 0 {
		return g.links[i].Parent
	}
	return name
}

// noRoute says that none of some links leads to an address's network, if so. Of an address without
// a network nobody knows where its clients are.
func (l *links) noRoute(a Address, verb, name string, ways ...int) (problem.Problem, error) {
	if a.Prefix.IsSingleIP() || perLink(a.IP()) {
		return problem.Problem{}, nil
	}
	var there []string
	for _, n := range l.networks {
		switch {
		case !slices.Contains(ways, n.index) || n.Addr().Is6() != a.IP().Is6():
		case n.Contains(a.IP()):
			return problem.Problem{}, nil
		case !perLink(n.Addr()):
			there = append(there, n.Prefix.String())
		}
	}
	for _, index := range ways { // one that came without an address, as routers advertise them
		routes, err := l.routesBy(index, a.IP().Is6())
		if err != nil {
			return problem.Problem{}, fmt.Errorf("list of routes: %w", err)
		}
		for _, r := range routes {
			if to := prefixOf(r.Dst, a.IP().Is6()); r.Gw == nil && to.Contains(a.IP()) && !to.IsSingleIP() {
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
		What:   fmt.Sprintf("%v %s on %s, which has %s: no route leads to clients in %v", a.IP(), verb, name, have, a.Prefix.Masked()),
		Remedy: "give " + name + " an address there, or correct the address in the file",
	}, nil
}

// routesBy lists the routes of a link. All addresses of a survey share one listing.
func (l *links) routesBy(index int, six bool) ([]netlink.Route, error) {
	key := [2]int{index, familyOf(six)}
	if routes, listed := l.routes[key]; listed {
		return routes, nil
	}
	routes, err := retry(func() ([]netlink.Route, error) {
		return l.handle.RouteListFiltered(familyOf(six), &netlink.Route{LinkIndex: index}, netlink.RT_FILTER_OIF)
	})
	if l.routes == nil {
		l.routes = map[[2]int][]netlink.Route{}
	}
	if err == nil {
		l.routes[key] = routes
	}
	return routes, err
}

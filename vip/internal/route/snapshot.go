package route

import (
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/rtnl"
)

const (
	mainTable     = unix.RT_TABLE_MAIN
	defaultMetric = 1024 // of an IPv6 route that names none (IP6_RT_PRIO_USER)
)

// Snapshot holds the marked routes and rules that the kernel had at one moment.
type Snapshot struct {
	routes []netlink.Route
	rules  []netlink.Rule
	links  rtnl.Links

	routesTo  map[indexKey][]int // indices into routes, by destination
	rulesFrom map[indexKey][]int // indices into rules, by source
}

type indexKey struct {
	prefix netip.Prefix // invalid: all addresses
	table  int
}

func keyOf(p netip.Prefix, table int) indexKey {
	if p.Bits() <= 0 {
		return indexKey{table: table}
	}
	return indexKey{p, table}
}

// indexed returns the snapshot with routesTo and rulesFrom filled in.
func (s Snapshot) indexed() Snapshot {
	s.routesTo, s.rulesFrom = map[indexKey][]int{}, map[indexKey][]int{}
	for i, n := range s.routes {
		key := keyOf(rtnl.Prefix(n.Dst, n.Family == netlink.FAMILY_V6), n.Table)
		s.routesTo[key] = append(s.routesTo[key], i)
	}
	for i, n := range s.rules {
		key := keyOf(rtnl.Prefix(n.Src, n.Family == netlink.FAMILY_V6), n.Table)
		s.rulesFrom[key] = append(s.rulesFrom[key], i)
	}
	return s
}

// route returns the index of a route, or -1.
func (s Snapshot) route(r Route) int {
	metric, table, kind := int(r.Metric), int(r.Table), int(r.Kind)
	if metric == 0 && r.To.Addr().Is6() {
		metric = defaultMetric
	}
	if table == 0 {
		table = mainTable
	}
	if kind == 0 {
		kind = unix.RTN_UNICAST
	}
	return firstAmong(s.routes, s.routesTo[keyOf(r.To, table)], func(n netlink.Route) bool {
		return rtnl.Prefix(n.Dst, r.To.Addr().Is6()) == r.To && n.Table == table && n.Priority == metric && n.Type == kind &&
			rtnl.Addr(n.Gw) == r.Via && rtnl.Addr(n.Src) == r.Source &&
			(r.Interface == "" || n.LinkIndex == s.links[r.Interface].Index) && s.sameHops(r.Hops, n.MultiPath)
	})
}

// sameHops compares lists of next hops, which the kernel reports in any order.
func (s Snapshot) sameHops(want []Hop, have []*netlink.NexthopInfo) bool {
	return len(want) == len(have) && !slices.ContainsFunc(want, func(h Hop) bool {
		return !slices.ContainsFunc(have, func(n *netlink.NexthopInfo) bool {
			return rtnl.Addr(n.Gw) == h.Via && n.Hops == h.Weight-1 && (h.Interface == "" || n.LinkIndex == s.links[h.Interface].Index)
		})
	})
}

// remains is like route, but also finds an IPv6 route that has lost its source. The kernel keeps
// such a route when the source address is deleted.
func (s Snapshot) remains(r Route) int {
	i := s.route(r)
	if i < 0 && r.Source.Is6() {
		r.Source = netip.Addr{}
		i = s.route(r)
	}
	return i
}

// rule returns the index of a rule, or -1.
func (s Snapshot) rule(r Rule) int {
	return firstAmong(s.rules, s.rulesFrom[keyOf(r.From, int(r.Table))], func(n netlink.Rule) bool {
		same := func(have *net.IPNet, want netip.Prefix) bool {
			if !want.IsValid() {
				return have == nil
			}
			return have != nil && rtnl.Prefix(have, r.Six) == want
		}
		return n.Family == rtnl.Family(r.Six) && same(n.Src, r.From) && same(n.Dst, r.To) && n.Mark == r.Mark && n.IifName == r.In &&
			n.OifName == r.Out && n.Table == int(r.Table) && n.Priority == int(r.Priority)
	})
}

// firstAmong is slices.IndexFunc, limited to some indices.
func firstAmong[T any](all []T, indices []int, fits func(T) bool) int {
	for _, i := range indices {
		if fits(all[i]) {
			return i
		}
	}
	return -1
}

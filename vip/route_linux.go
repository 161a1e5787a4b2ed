package vip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// ours marks routes and rules as solevip's (rtm_protocol, FRA_PROTOCOL). The number is that of VRRP in IP; nobody else has it
// among those of routes.
const ours = 112

const (
	mainTable     = unix.RT_TABLE_MAIN
	defaultMetric = 1024 // that an IPv6 route gets which asks for none (IP6_RT_PRIO_USER)
)

// direct puts the routes and rules of groups in place whose addresses are up, unless it has done so.
// It lists those in the kernel once for all groups.
func (k *Kernel) direct(groups []*group, failed map[*group][]error) {
	groups = slices.DeleteFunc(slices.Clone(groups), func(g *group) bool { return g.directed || !g.leads() || len(failed[g]) > 0 })
	have, unlisted := k.waysOf(groups)
	for _, g := range groups {
		if g.directed = unlisted == nil && k.directGroup(g, have) == nil; g.directed {
			continue
		}
		fresh, err := k.waysOf([]*group{g}) // another group may just have added the same
		if err == nil {
			err = k.directGroup(g, fresh)
		}
		g.directed, failed[g] = err == nil, append(failed[g], err)
	}
}

// leads reports whether the group has routes or rules.
func (g *group) leads() bool { return len(g.routes)+len(g.rules) > 0 }

func (k *Kernel) directGroup(g *group, have ways) error {
	for _, r := range g.routes {
		if err := k.setRoute(g, r, have); r.Optional {
			k.noteOptional(g, r, err)
		} else if err != nil {
			return err
		}
	}
	for _, r := range g.rules {
		if have.rule(r) >= 0 {
			continue
		}
		if err := k.links.handle.RuleAdd(ruleAsNetlink(r)); err != nil {
			return fmt.Errorf("%v: %w", r, err)
		}
	}
	return nil
}

// setRoute adds a route, unless it is there or its source isn't.
func (k *Kernel) setRoute(g *group, r Route, have ways) error {
	if have.route(r) >= 0 || g.lacks(r.Source) {
		return nil
	}
	if i := have.remains(r); i >= 0 {
		if err := k.dropRoute(have.routes[i]); err != nil {
			return err
		}
	}
	n, err := k.asNetlink(r)
	if err == nil {
		err = k.links.handle.RouteAdd(n)
	}
	if errors.Is(err, unix.EEXIST) {
		err = errors.New("there is another route to it in the same table with the same metric; give one of them another metric")
	}
	if err != nil {
		return fmt.Errorf("%v: %w", r, err)
	}
	return nil
}

// undirect takes the routes and rules of groups away; what is gone is no error.
func (k *Kernel) undirect(groups []*group) error {
	have, err := k.waysOf(groups)
	if err != nil {
		return err
	}
	var errs []error
	for _, g := range groups {
		g.directed = false
		for _, r := range g.rules {
			if i := have.rule(r); i >= 0 {
				errs = append(errs, k.dropRule(have.rules[i]))
			}
		}
		for _, r := range g.routes {
			if r.Optional {
				k.waiting.Delete(waitingKey(g, r))
			}
			if i := have.remains(r); i >= 0 {
				errs = append(errs, k.dropRoute(have.routes[i]))
			}
		}
	}
	return errors.Join(errs...)
}

func (k *Kernel) dropRoute(r netlink.Route) error {
	if err := k.links.handle.RouteDel(&r); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("deletion of route %v: %w", r.Dst, err)
	}
	return nil
}

func (k *Kernel) dropRule(r netlink.Rule) error {
	if err := k.links.handle.RuleDel(&r); err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EAFNOSUPPORT) {
		return fmt.Errorf("deletion of rule %d: %w", r.Priority, err)
	}
	return nil
}

// sweepWays takes away what an earlier life left of routes and rules that nobody wants any more. The mark doesn't tell whose they are
// where several clusters have tables in this network namespace, so there they stay.
func (k *Kernel) sweepWays() error {
	if !k.succeeds {
		return nil
	}
	alone, err := k.guard.alone()
	if err != nil || !alone {
		return err
	}
	have, err := k.marked(map[int]bool{netlink.FAMILY_V4: true, netlink.FAMILY_V6: true}, true)
	if err != nil {
		return err
	}
	wanted, err := k.waysOf(k.sorted())
	if err != nil {
		return err
	}
	have.links = wanted.links
	routes, rules := map[int]bool{}, map[int]bool{} // those that are wanted
	for _, g := range k.groups {
		for _, r := range g.routes {
			routes[have.route(r)] = true
		}
		for _, r := range g.rules {
			rules[have.rule(r)] = true
		}
	}
	var errs []error
	for i, r := range have.routes {
		if !routes[i] {
			errs = append(errs, k.dropRoute(r))
		}
	}
	for i, r := range have.rules {
		if !rules[i] {
			errs = append(errs, k.dropRule(r))
		}
	}
	return errors.Join(errs...)
}

// strayWays takes the ways of groups away that have no permit.
func (k *Kernel) strayWays(groups []*group) ([]Change, error) {
	have, err := k.waysOf(groups)
	changes := have.that(groups, Removed, ways.remains, func(i int) bool { return i >= 0 })
	if err != nil || len(changes) == 0 {
		return nil, err
	}
	return changes, k.undirect(groups)
}

// lostWays lists what is missing of a group's ways, which are then put in place anew. Optional
// routes are left to [Kernel.restoreOptional].
func (g *group) lostWays(have ways) []Change {
	required := func(w ways, r Route) int {
		if r.Optional {
			return 0
		}
		return w.route(r)
	}
	changes := have.that([]*group{g}, Restored, required, func(i int) bool { return i < 0 })
	if len(changes) > 0 {
		g.directed = false
	}
	return changes
}

// that lists the groups' ways whose place among those in the kernel is one that the caller is interested in.
func (w ways) that(groups []*group, what string, find func(ways, Route) int, is func(place int) bool) (changes []Change) {
	for _, g := range groups {
		for _, r := range g.routes {
			if is(find(w, r)) && !g.lacks(r.Source) {
				changes = append(changes, Change{What: what, Group: g.name, Way: r.String()})
			}
		}
		for _, r := range g.rules {
			if is(w.rule(r)) {
				changes = append(changes, Change{What: what, Group: g.name, Way: r.String()})
			}
		}
	}
	return changes
}

// ways are the routes and rules in the kernel that carry our mark.
type ways struct {
	routes []netlink.Route
	rules  []netlink.Rule
	links  map[string]link

	routesTo  map[wayKey][]int // places in routes, by destination
	rulesFrom map[wayKey][]int // places in rules, by source
}

type wayKey struct {
	prefix netip.Prefix // invalid: all addresses
	table  int
}

func keyOf(p netip.Prefix, table int) wayKey {
	if p.Bits() <= 0 {
		return wayKey{table: table}
	}
	return wayKey{p, table}
}

// indexed returns the ways with their indexes.
func (w ways) indexed() ways {
	w.routesTo, w.rulesFrom = map[wayKey][]int{}, map[wayKey][]int{}
	for i, n := range w.routes {
		key := keyOf(prefixOf(n.Dst, n.Family == netlink.FAMILY_V6), n.Table)
		w.routesTo[key] = append(w.routesTo[key], i)
	}
	for i, n := range w.rules {
		key := keyOf(prefixOf(n.Src, n.Family == netlink.FAMILY_V6), n.Table)
		w.rulesFrom[key] = append(w.rulesFrom[key], i)
	}
	return w
}

// firstAmong is slices.IndexFunc for some places only.
func firstAmong[T any](all []T, places []int, fits func(T) bool) int {
	for _, i := range places {
		if fits(all[i]) {
			return i
		}
	}
	return -1
}

// waysOf lists what could belong to groups; nothing is asked when they have no routes and rules.
func (k *Kernel) waysOf(groups []*group) (ways, error) {
	families := map[int]bool{}
	var names []string
	rules := false
	for _, g := range groups {
		for _, r := range g.routes {
			families[familyOf(r.To.Addr().Is6())] = true
			for _, h := range append(r.Hops, Hop{Interface: r.Interface}) {
				if h.Interface != "" {
					names = append(names, h.Interface)
				}
			}
		}
		for _, r := range g.rules {
			families[familyOf(r.Six)] = true
			rules = true
		}
	}
	w, err := k.marked(families, rules)
	if len(names) > 0 {
		w.links, _ = k.links.find(names) // what is missing leads nowhere
	}
	return w, err
}

// marked lists the routes of some families that carry our mark, and the rules if wanted.
func (k *Kernel) marked(families map[int]bool, rules bool) (w ways, err error) {
	for family := range families {
		found, err := retry(func() ([]netlink.Route, error) {
			const mask = netlink.RT_FILTER_PROTOCOL | netlink.RT_FILTER_TABLE
			return k.links.handle.RouteListFiltered(family, &netlink.Route{Protocol: ours, Table: unix.RT_TABLE_UNSPEC}, mask)
		})
		if err != nil {
			return w, fmt.Errorf("list of routes: %w", err)
		}
		w.routes = append(w.routes, found...)
		if !rules {
			continue
		}
		all, err := retry(func() ([]netlink.Rule, error) { return k.links.handle.RuleList(family) })
		if err != nil {
			return w, fmt.Errorf("list of rules: %w", err)
		}
		for _, r := range all {
			if r.Protocol == ours {
				r.Family = family
				w.rules = append(w.rules, r)
			}
		}
	}
	return w.indexed(), nil
}

// retry lists again what was altered while it was listed. Of a family that the kernel doesn't have there is nothing.
func retry[T any](list func() ([]T, error)) (all []T, err error) {
	for range 5 {
		if all, err = list(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	if errors.Is(err, unix.EAFNOSUPPORT) { // booted with ipv6.disable=1
		return nil, nil
	}
	return all, err
}

// route finds a route among those in the kernel, or -1.
func (w ways) route(r Route) int {
	metric, table, kind := int(r.Metric), int(r.Table), int(r.Kind)
	if metric == 0 && r.To.Addr().Is6() {
		metric = defaultMetric
	}
	if table == 0 {
		table = mainTable
	}
	if r.Kind == Plain {
		kind = unix.RTN_UNICAST
	}
	return firstAmong(w.routes, w.routesTo[keyOf(r.To, table)], func(n netlink.Route) bool {
		return prefixOf(n.Dst, r.To.Addr().Is6()) == r.To && n.Table == table && n.Priority == metric && n.Type == kind &&
			addrOf(n.Gw) == r.Via && addrOf(n.Src) == r.Source && (r.Interface == "" || n.LinkIndex == w.links[r.Interface].index) && w.sameHops(r.Hops, n.MultiPath)
	})
}

// sameHops compares several next hops, which the kernel has in any order.
func (w ways) sameHops(want []Hop, have []*netlink.NexthopInfo) bool {
	return len(want) == len(have) && !slices.ContainsFunc(want, func(h Hop) bool {
		return !slices.ContainsFunc(have, func(n *netlink.NexthopInfo) bool {
			return addrOf(n.Gw) == h.Via && n.Hops == h.Weight-1 && (h.Interface == "" || n.LinkIndex == w.links[h.Interface].index)
		})
	})
}

// remains finds a route or what is left of it: the kernel keeps an IPv6 route whose source is gone, without it.
func (w ways) remains(r Route) int {
	i := w.route(r)
	if i < 0 && r.Source.Is6() {
		r.Source = netip.Addr{}
		i = w.route(r)
	}
	return i
}

// rule finds a rule among those in the kernel, or -1.
func (w ways) rule(r Rule) int {
	return firstAmong(w.rules, w.rulesFrom[keyOf(r.From, int(r.Table))], func(n netlink.Rule) bool {
		same := func(have *net.IPNet, want netip.Prefix) bool {
			if !want.IsValid() {
				return have == nil
			}
			return have != nil && prefixOf(have, r.Six) == want
		}
		return n.Family == familyOf(r.Six) && same(n.Src, r.From) && same(n.Dst, r.To) && n.Mark == r.Mark && n.IifName == r.In &&
			n.OifName == r.Out && n.Table == int(r.Table) && n.Priority == int(r.Priority)
	})
}

func (k *Kernel) asNetlink(r Route) (*netlink.Route, error) {
	n := &netlink.Route{
		Family: familyOf(r.To.Addr().Is6()), Dst: netOf(r.To), Gw: r.Via.AsSlice(), Src: r.Source.AsSlice(), Table: int(r.Table), Priority: int(r.Metric),
		Protocol: ours, Type: int(r.Kind),
	}
	for _, h := range r.Hops {
		hop := &netlink.NexthopInfo{Gw: h.Via.AsSlice(), Hops: h.Weight - 1}
		if h.Interface != "" {
			known, err := k.links.find([]string{h.Interface})
			if err != nil {
				return n, err
			}
			hop.LinkIndex = known[h.Interface].index
		}
		n.MultiPath = append(n.MultiPath, hop)
	}
	if r.Interface == "" {
		return n, nil
	}
	known, err := k.links.find([]string{r.Interface})
	n.LinkIndex = known[r.Interface].index
	if !r.Via.IsValid() {
		n.Scope = netlink.SCOPE_LINK
	}
	return n, err
}

func ruleAsNetlink(r Rule) *netlink.Rule {
	n := netlink.NewRule()
	n.Family, n.Table, n.Priority, n.Mark, n.IifName, n.OifName, n.Protocol = familyOf(r.Six), int(r.Table), int(r.Priority), r.Mark, r.In, r.Out, ours
	if r.From.IsValid() {
		n.Src = netOf(r.From)
	}
	if r.To.IsValid() {
		n.Dst = netOf(r.To)
	}
	return n
}

func familyOf(six bool) int {
	if six {
		return netlink.FAMILY_V6
	}
	return netlink.FAMILY_V4
}

func netOf(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

// prefixOf is a destination as the kernel tells it; none is everything.
func prefixOf(n *net.IPNet, six bool) netip.Prefix {
	if n == nil {
		if six {
			return netip.PrefixFrom(netip.IPv6Unspecified(), 0)
		}
		return netip.PrefixFrom(netip.IPv4Unspecified(), 0)
	}
	bits, _ := n.Mask.Size()
	a := addrOf(n.IP)
	return netip.PrefixFrom(a, bits)
}

func addrOf(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}

package route

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vip/internal/rtnl"
)

// protocol marks routes and rules as solevip's (rtm_protocol, FRA_PROTOCOL). It is VRRP's IP
// protocol number, which no routing daemon uses as its mark.
const protocol = 112

// Group holds the routes and rules of one group, and remembers whether they are installed.
type Group struct {
	name   string
	routes []Route
	rules  []Rule

	withheld  map[netip.Addr]bool // see Withhold
	installed bool                // Install has succeeded, and nothing is known to be missing
}

// NewGroup returns a group with nothing installed. It keeps the slices.
func NewGroup(name string, routes []Route, rules []Rule) *Group {
	return &Group{name: name, routes: routes, rules: rules}
}

// Empty reports whether the group has no routes and no rules.
func (g *Group) Empty() bool { return len(g.routes)+len(g.rules) == 0 }

// Withhold names the group's addresses that may not be up. Routes with such a source are skipped.
// The next Install checks the whole group again.
func (g *Group) Withhold(sources map[netip.Addr]bool) { g.withheld, g.installed = sources, false }

// Item names a route or rule of a group, for a report.
type Item struct{ Group, Text string }

// Missing lists the group's rules and required routes that the kernel lacks. The next Install adds
// them. Optional routes are left to [Manager.RestoreOptional].
func (g *Group) Missing(have Snapshot) []Item {
	missing := g.items(func(r Route) bool { return !r.Optional && have.route(r) < 0 }, func(r Rule) bool { return have.rule(r) < 0 })
	if len(missing) > 0 {
		g.installed = false
	}
	return missing
}

// items lists the selected routes and rules, except routes whose source is withheld.
func (g *Group) items(route func(Route) bool, rule func(Rule) bool) (items []Item) {
	for _, r := range g.routes {
		if route(r) && !g.withheld[r.Source] {
			items = append(items, Item{g.name, r.String()})
		}
	}
	for _, r := range g.rules {
		if rule(r) {
			items = append(items, Item{g.name, r.String()})
		}
	}
	return items
}

// Manager changes the kernel's routes and rules. Only Waiting is safe for concurrent use.
type Manager struct {
	conn    *rtnl.Conn
	log     *slog.Logger
	waiting sync.Map // a problem.Problem for each optional route that the kernel refuses
}

// New returns a manager that uses conn.
func New(conn *rtnl.Conn, log *slog.Logger) *Manager { return &Manager{conn: conn, log: log} }

// Install adds the routes and rules of groups whose addresses are up, and returns the failures. It
// skips groups that are installed, and lists the kernel's routes once for all others.
func (m *Manager) Install(groups []*Group) map[*Group]error {
	groups = slices.DeleteFunc(slices.Clone(groups), func(g *Group) bool { return g.installed })
	failed := map[*Group]error{}
	have, unlisted := m.List(groups)
	for _, g := range groups {
		if g.installed = unlisted == nil && m.installGroup(g, have) == nil; g.installed {
			continue
		}
		fresh, err := m.List([]*Group{g}) // another group may just have added the same route
		if err == nil {
			err = m.installGroup(g, fresh)
		}
		if g.installed = err == nil; err != nil {
			failed[g] = err
		}
	}
	return failed
}

func (m *Manager) installGroup(g *Group, have Snapshot) error {
	for _, r := range g.routes {
		if err := m.setRoute(g, r, have); r.Optional {
			m.recordOptional(g, r, err)
		} else if err != nil {
			return err
		}
	}
	for _, r := range g.rules {
		if have.rule(r) >= 0 {
			continue
		}
		if err := m.conn.Handle().RuleAdd(ruleAsNetlink(r)); err != nil {
			return fmt.Errorf("%v: %w", r, err)
		}
	}
	return nil
}

// setRoute adds a route, unless it exists or its source is withheld.
func (m *Manager) setRoute(g *Group, r Route, have Snapshot) error {
	if have.route(r) >= 0 || g.withheld[r.Source] {
		return nil
	}
	if i := have.remains(r); i >= 0 {
		if err := m.deleteRoute(have.routes[i]); err != nil {
			return err
		}
	}
	n, err := m.asNetlink(r)
	if err == nil {
		err = m.conn.Handle().RouteAdd(n)
	}
	if errors.Is(err, unix.EEXIST) {
		err = errors.New("another route has the same destination, table and metric; give one of them another metric")
	}
	if err != nil {
		return fmt.Errorf("%v: %w", r, err)
	}
	return nil
}

// Remove deletes the routes and rules of groups. One that is already gone is no error.
func (m *Manager) Remove(groups []*Group) error {
	have, err := m.List(groups)
	if err != nil {
		return err
	}
	var errs []error
	for _, g := range groups {
		g.installed = false
		for _, r := range g.rules {
			if i := have.rule(r); i >= 0 {
				errs = append(errs, m.deleteRule(have.rules[i]))
			}
		}
		for _, r := range g.routes {
			if r.Optional {
				m.waiting.Delete(waitingKey(g, r))
			}
			if i := have.remains(r); i >= 0 {
				errs = append(errs, m.deleteRoute(have.routes[i]))
			}
		}
	}
	return errors.Join(errs...)
}

// RemoveStrays is Remove for groups that should have nothing installed. It returns what it found.
func (m *Manager) RemoveStrays(groups []*Group) (strays []Item, err error) {
	have, err := m.List(groups)
	for _, g := range groups {
		strays = append(strays, g.items(func(r Route) bool { return have.remains(r) >= 0 }, func(r Rule) bool { return have.rule(r) >= 0 })...)
	}
	if err != nil || len(strays) == 0 {
		return nil, err
	}
	return strays, m.Remove(groups)
}

// RemoveStale deletes the marked routes and rules that no configured group uses. All clusters use
// the same mark, so call it only if no other cluster shares the network namespace.
func (m *Manager) RemoveStale(configured []*Group) error {
	have, err := m.marked(map[int]bool{netlink.FAMILY_V4: true, netlink.FAMILY_V6: true}, true)
	if err != nil {
		return err
	}
	wanted, err := m.List(configured)
	if err != nil {
		return err
	}
	have.links = wanted.links
	routes, rules := map[int]bool{}, map[int]bool{} // the indices of those that stay
	for _, g := range configured {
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
			errs = append(errs, m.deleteRoute(r))
		}
	}
	for i, r := range have.rules {
		if !rules[i] {
			errs = append(errs, m.deleteRule(r))
		}
	}
	return errors.Join(errs...)
}

func (m *Manager) deleteRoute(r netlink.Route) error {
	if err := m.conn.Handle().RouteDel(&r); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("deletion of route %v: %w", r.Dst, err)
	}
	return nil
}

func (m *Manager) deleteRule(r netlink.Rule) error {
	if err := m.conn.Handle().RuleDel(&r); err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EAFNOSUPPORT) {
		return fmt.Errorf("deletion of rule %d: %w", r.Priority, err)
	}
	return nil
}

// RestoreOptional adds the optional routes that installed groups lack, as far as the kernel accepts
// them. It returns those that had been set before and were lost.
func (m *Manager) RestoreOptional(groups []*Group) (restored []Item, err error) {
	groups = slices.DeleteFunc(slices.Clone(groups), func(g *Group) bool {
		return !g.installed || !slices.ContainsFunc(g.routes, func(r Route) bool { return r.Optional })
	})
	have, err := m.List(groups)
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		for _, r := range g.routes {
			if !r.Optional {
				continue
			}
			lost, refused := have.route(r) < 0 && !g.withheld[r.Source], m.setRoute(g, r, have)
			if waited := m.recordOptional(g, r, refused); lost && refused == nil && !waited {
				restored = append(restored, Item{g.name, r.String()})
			}
		}
	}
	return restored, nil
}

// recordOptional records the outcome of setting an optional route, and logs a change. It reports
// whether the route was waiting before.
func (m *Manager) recordOptional(g *Group, r Route, err error) (waited bool) {
	if err == nil {
		if _, waited = m.waiting.LoadAndDelete(waitingKey(g, r)); waited {
			m.log.Info("optional route is set", "group", g.name, "route", r.String())
		}
		return waited
	}
	_, waited = m.waiting.Swap(waitingKey(g, r), problem.Problem{
		Code: problem.RouteWaiting, Group: g.name, What: g.name + " is up without its optional " + err.Error(),
		Remedy: "bring its interface up, or correct the route",
	})
	if !waited {
		m.log.Info("optional route can't be set yet; retrying", "group", g.name, "error", err)
	}
	return waited
}

func waitingKey(g *Group, r Route) string { return g.name + " " + r.String() }

// Waiting returns a problem for each optional route that an installed group lacks.
func (m *Manager) Waiting() (all []problem.Problem) {
	for _, p := range m.waiting.Range {
		all = append(all, p.(problem.Problem))
	}
	slices.SortFunc(all, func(a, b problem.Problem) int { return cmp.Compare(a.What, b.What) })
	return all
}

// List reads the routes and rules that could belong to groups. It sends no request if the groups
// have none.
func (m *Manager) List(groups []*Group) (Snapshot, error) {
	families := map[int]bool{}
	var names []string
	rules := false
	for _, g := range groups {
		for _, r := range g.routes {
			families[rtnl.Family(r.To.Addr().Is6())] = true
			for _, h := range append(r.Hops, Hop{Interface: r.Interface}) {
				if h.Interface != "" {
					names = append(names, h.Interface)
				}
			}
		}
		for _, r := range g.rules {
			families[rtnl.Family(r.Six)] = true
			rules = true
		}
	}
	s, err := m.marked(families, rules)
	if len(names) > 0 {
		s.links, _ = m.conn.Find(names...) // a missing interface has no routes
	}
	return s, err
}

// marked reads the marked routes of some address families, and optionally their rules.
func (m *Manager) marked(families map[int]bool, rules bool) (s Snapshot, err error) {
	for family := range families {
		found, err := rtnl.List(func() ([]netlink.Route, error) {
			const mask = netlink.RT_FILTER_PROTOCOL | netlink.RT_FILTER_TABLE
			return m.conn.Handle().RouteListFiltered(family, &netlink.Route{Protocol: protocol, Table: unix.RT_TABLE_UNSPEC}, mask)
		})
		if err != nil {
			return s, fmt.Errorf("list of routes: %w", err)
		}
		s.routes = append(s.routes, found...)
		if !rules {
			continue
		}
		all, err := rtnl.List(func() ([]netlink.Rule, error) { return m.conn.Handle().RuleList(family) })
		if err != nil {
			return s, fmt.Errorf("list of rules: %w", err)
		}
		for _, r := range all {
			if r.Protocol == protocol {
				r.Family = family
				s.rules = append(s.rules, r)
			}
		}
	}
	return s.indexed(), nil
}

func (m *Manager) asNetlink(r Route) (*netlink.Route, error) {
	n := &netlink.Route{
		Family: rtnl.Family(r.To.Addr().Is6()), Dst: netOf(r.To), Gw: r.Via.AsSlice(), Src: r.Source.AsSlice(),
		Table: int(r.Table), Priority: int(r.Metric), Protocol: protocol, Type: int(r.Kind),
	}
	for _, h := range r.Hops {
		hop := &netlink.NexthopInfo{Gw: h.Via.AsSlice(), Hops: h.Weight - 1}
		if h.Interface != "" {
			known, err := m.conn.Find(h.Interface)
			if err != nil {
				return n, err
			}
			hop.LinkIndex = known[h.Interface].Index
		}
		n.MultiPath = append(n.MultiPath, hop)
	}
	if r.Interface == "" {
		return n, nil
	}
	known, err := m.conn.Find(r.Interface)
	n.LinkIndex = known[r.Interface].Index
	if !r.Via.IsValid() {
		n.Scope = netlink.SCOPE_LINK
	}
	return n, err
}

func ruleAsNetlink(r Rule) *netlink.Rule {
	n := netlink.NewRule()
	n.Family, n.Table, n.Priority = rtnl.Family(r.Six), int(r.Table), int(r.Priority)
	n.Mark, n.IifName, n.OifName, n.Protocol = r.Mark, r.In, r.Out, protocol
	if r.From.IsValid() {
		n.Src = netOf(r.From)
	}
	if r.To.IsValid() {
		n.Dst = netOf(r.To)
	}
	return n
}

func netOf(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

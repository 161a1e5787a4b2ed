package vip

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/internal/set"
	"github.com/solevip/solevip/vip/internal/address"
	"github.com/solevip/solevip/vip/internal/conns"
	"github.com/solevip/solevip/vip/internal/guard"
	"github.com/solevip/solevip/vip/internal/route"
	"github.com/solevip/solevip/vip/internal/rtnl"
	"github.com/solevip/solevip/vip/internal/subject"
	"github.com/solevip/solevip/vip/internal/vmac"
)

// group holds one group's configuration, its last permit, and what is known of its state in the
// kernel. All times are readings of the node's clock. Kernel.mu protects the fields.
type group struct {
	name     string
	addrs    []Address
	links    []Link
	nodePort NodePort      // zero if there is none; addrs includes its addresses
	subjects []subject.Key // all addresses and links, as the guard names them

	// A permit may cover only some of the addresses. The ledger may still have the others in
	// another group, which another node has up. See allow.
	permit  claim.Permit  // zero if the group must be down
	allowed []Address     // the addresses that the permit covers
	opened  []subject.Key // the subjects that must be live for those addresses
	revoked []subject.Key // only an earlier permit covered these; they must go down
	widened bool          // opened has a subject that the previous permit did not cover

	announceUntil atomic.Int64  // the permit's end; read without the lock
	closesAt      atomic.Int64  // openUntil as of the last renewal; read without the lock
	unannounced   atomic.Bool   // the addresses have come up, and Announce is still to come
	adoptedUntil  time.Duration // Sweep adopted the group; it needs no permit until then
	openUntil     time.Duration // the guard is certainly open until then; 0: closed
	leaseUntil    time.Duration // end of the last armed permit; connections may last until then
	placedUntil   time.Duration // the kernel keeps the addresses until then; 0: unknown

	routes *route.Group
	conns  *conns.Group
	survey surveyState
}

func newGroup(name string, o Options) *group {
	g := &group{
		name: name, nodePort: o.NodePorts[name], addrs: slices.Concat(o.Addresses[name], o.NodePorts[name].addresses()), links: slices.Clone(o.Links[name]),
		routes: route.NewGroup(name, convert(o.Routes[name], Route.spec), convert(o.Rules[name], Rule.spec)),
	}
	var local []conns.Address
	for _, a := range g.addrs {
		g.subjects = append(g.subjects, a.subject())
		// The tracked connections of a node port only lead to its guarded address, so they may stay.
		local = append(local, conns.Address{Key: a.subject(), KeepTracked: a.Lenient || subject.IsNodePort(a.IP())})
	}
	for _, l := range g.links {
		g.subjects = append(g.subjects, subject.Key{Link: l.Name})
	}
	g.allowed, g.opened, g.conns = g.addrs, g.subjects, conns.NewGroup(local)
	return g
}

// until returns the time by which the addresses must be down.
func (g *group) until() time.Duration { return max(g.permit.Until(), g.adoptedUntil) }

// mayBeUp reports whether a permit or an adoption allows the addresses to be up.
func (g *group) mayBeUp(now time.Duration) bool { return g.permit.Valid(now) || now < g.adoptedUntil }

// permitted reports whether the group has a valid permit. It needs no lock.
func (g *group) permitted(now time.Duration) bool { return now < time.Duration(g.announceUntil.Load()) }

// serves reports whether the group has a valid permit, and has been announced. It needs no lock.
func (g *group) serves(now time.Duration) bool { return g.permitted(now) && !g.unannounced.Load() }

// allow makes p the group's permit, and ends an adoption.
func (g *group) allow(p claim.Permit) {
	if g.choose(p); p.Until() == 0 {
		g.unannounced.Store(true) // the next permit comes before the addresses are up
	}
	g.permit, g.adoptedUntil = p, 0
	g.announceUntil.Store(int64(p.Until()))
}

// choose selects the addresses that a permit covers: all of the group's, unless it names some.
func (g *group) choose(p claim.Permit) {
	names, limited := p.Addresses()
	if was, wasLimited := g.permit.Addresses(); names == was && limited == wasLimited {
		return
	}
	may := map[string]bool{}
	for _, name := range strings.Fields(names) {
		may[name] = true
	}
	before := g.opened
	g.allowed, g.opened, g.placedUntil = nil, nil, 0
	for _, a := range g.addrs {
		if !limited || may[a.key()] {
			g.allowed, g.opened = append(g.allowed, a), append(g.opened, a.subject())
		}
	}
	for _, l := range g.links {
		g.opened = append(g.opened, subject.Key{Link: l.Name})
	}
	g.routes.Withhold(g.withheld())
	was, now := set.Of(before), set.Of(g.opened)
	g.widened = g.widened || slices.ContainsFunc(g.opened, func(s subject.Key) bool { return !was[s] })
	g.revoked = slices.DeleteFunc(append(g.revoked, before...), func(s subject.Key) bool { return now[s] })
}

// withheld returns the group's addresses that the permit does not cover.
func (g *group) withheld() map[netip.Addr]bool {
	set := set.Of(ipsOf(g.addrs))
	for _, a := range g.allowed {
		delete(set, a.IP())
	}
	return set
}

// egress returns the link that replies leave by: the parent if name has a virtual MAC, and
// otherwise name itself.
func (g *group) egress(name string) string {
	if i := slices.IndexFunc(g.links, func(l Link) bool { return l.Name == name }); i >= 0 {
		return g.links[i].Parent
	}
	return name
}

// linksUp reports whether all links of the group's virtual MACs exist and are up.
func (g *group) linksUp(known rtnl.Links) bool {
	return !slices.ContainsFunc(g.links, func(l Link) bool { return !known[l.Name].Up })
}

// lostAddresses lists the permitted addresses that are missing from their link, or whose lifetime
// is longer than limit.
func (g *group) lostAddresses(on map[subject.Key]address.Found, links rtnl.Links, limit time.Duration) []Change {
	const rounding = 2 // seconds: valid_lft is rounded up by one, and read at another moment
	longest := int(limit/time.Second) + rounding
	var lost []Change
	for _, a := range g.allowed {
		f, there := on[a.subject()]
		if !there && isOptional(a.IP()) {
			continue // each renewal tries to add it
		}
		if !there {
			g.survey.forgetLocation(a)
		}
		if !there || !f.Matches(a.spec(), links) || f.Lifetime == 0 || f.Lifetime > longest {
			lost = append(lost, Change{What: Restored, Group: g.name, Address: a.IP(), Interface: a.Interface})
		}
	}
	return lost
}

// groupTable indexes the configured groups. It does not change after Open.
type groupTable struct {
	all       []*group // sorted by name
	byName    map[string]*group
	byAddress map[subject.Key]*group
	byVIP     map[netip.Addr][]*group // protected VIPs; only a link-local one can be in several groups
}

func newGroupTable(o Options) *groupTable {
	t := &groupTable{byName: map[string]*group{}, byAddress: map[subject.Key]*group{}, byVIP: map[netip.Addr][]*group{}}
	for _, name := range groupNames(o.Addresses) {
		g := newGroup(name, o)
		t.all, t.byName[name] = append(t.all, g), g
		for _, a := range g.addrs {
			t.byAddress[a.subject()] = g
			if hasClients(a) && !slices.Contains(t.byVIP[a.IP()], g) {
				t.byVIP[a.IP()] = append(t.byVIP[a.IP()], g)
			}
		}
	}
	return t
}

// lookup returns each named group once, and an error for each unknown name.
func (t *groupTable) lookup(names []string) ([]*group, error) {
	var groups []*group
	var errs []error
	for _, name := range names {
		g, known := t.byName[name]
		if !known {
			errs = append(errs, &GroupError{name, errors.New("not a group that this node may hold")})
			continue
		}
		groups = append(groups, g)
	}
	return distinct(groups), errors.Join(errs...)
}

// hasAddress reports whether an address belongs to any group.
func (t *groupTable) hasAddress(s subject.Key) bool { return t.byAddress[s] != nil }

// guardPlan returns what the guard must cover.
func (t *groupTable) guardPlan(b Balanced, unfiltered []uint16) guard.Plan {
	p := guard.Plan{BalancedNAT: b.NAT, Unfiltered: unfiltered}
	for _, m := range b.Marks {
		p.BalancedMarks = append(p.BalancedMarks, guard.Mark(m))
	}
	for _, g := range t.all {
		p.Guarded = append(p.Guarded, g.subjects...)
		if hasNodePort(g) {
			p.NodePorts = append(p.NodePorts, guard.NodePort(g.nodePort))
		}
		for _, a := range g.addrs {
			if a.Deaf {
				p.Deaf = append(p.Deaf, a.subject())
			}
			if a.Lenient {
				p.Lenient = append(p.Lenient, a.subject())
			}
		}
	}
	return p
}

func (t *groupTable) virtualMACs() (all []vmac.Link) {
	for _, g := range t.all {
		for _, l := range g.links {
			all = append(all, vmac.Link(l))
		}
	}
	return all
}

// markClosed records that the guard is closed for all groups.
func (t *groupTable) markClosed() {
	for _, g := range t.all {
		g.openUntil = 0
	}
}

// unpermitted lists the live subjects that have no permit, and the changes that report them.
func (t *groupTable) unpermitted(now time.Duration, live guard.Live) (stray []subject.Key, changes []Change) {
	if t.allPermitted(now, live) {
		return nil, nil
	}
	owner := map[subject.Key]*group{}
	for _, g := range t.all {
		for _, s := range g.opened {
			owner[s] = g
		}
	}
	for _, s := range slices.SortedFunc(maps.Keys(live), subject.Key.Compare) {
		g := owner[s]
		if g != nil && g.mayBeUp(now) {
			continue
		}
		stray = append(stray, s)
		change := Change{What: GuardClosed, Address: s.Addr, Interface: s.Link}
		if g != nil {
			change.Group = g.name
		}
		changes = append(changes, change)
	}
	return stray, changes
}

// allPermitted is the fast path of unpermitted: it sorts nothing.
func (t *groupTable) allPermitted(now time.Duration, open guard.Live) bool {
	permitted := make(map[subject.Key]bool, len(open))
	for _, g := range t.all {
		if g.mayBeUp(now) {
			for _, s := range g.opened {
				permitted[s] = true
			}
		}
	}
	for s := range open {
		if !permitted[s] {
			return false
		}
	}
	return true
}

// where returns a new slice of the groups that satisfy keep.
func where(groups []*group, keep func(*group) bool) []*group {
	return slices.DeleteFunc(slices.Clone(groups), func(g *group) bool { return !keep(g) })
}

// distinct removes all but the first mention of each group.
func distinct(groups []*group) []*group {
	seen := make(map[*group]bool, len(groups))
	return slices.DeleteFunc(groups, func(g *group) bool {
		again := seen[g]
		seen[g] = true
		return again
	})
}

// blame reports one error for each of the groups. It returns nil if err is nil.
func blame(groups []*group, err error) error {
	if err == nil {
		return nil
	}
	var errs []error
	for _, g := range groups {
		errs = append(errs, &GroupError{g.name, err})
	}
	return errors.Join(errs...)
}

// interfacesOf lists the links that the groups use. A name may appear more than once.
func interfacesOf(groups []*group) []string {
	var names []string
	for _, g := range groups {
		for _, a := range g.addrs {
			if len(names) == 0 || names[len(names)-1] != a.Interface { // most share one link
				names = append(names, a.Interface)
			}
		}
		for _, l := range g.links {
			names = append(names, l.Name)
		}
	}
	return names
}

// routesOf returns the routes and rules of those groups that have any.
func routesOf(groups []*group) (all []*route.Group) {
	for _, g := range groups {
		if !g.routes.Empty() {
			all = append(all, g.routes)
		}
	}
	return all
}

func connsOf(groups []*group) []*conns.Group {
	return convert(groups, func(g *group) *conns.Group { return g.conns })
}

func ipsOf(addrs []Address) []netip.Addr { return convert(addrs, Address.IP) }

func convert[From, To any](all []From, f func(From) To) []To {
	out := make([]To, len(all))
	for i, v := range all {
		out[i] = f(v)
	}
	return out
}

func (a Address) spec() address.Spec {
	return address.Spec{
		Prefix: a.Bound(), Yields: a.KeepPrefix && a.IP().Is4(),
		Interface: a.Interface, Label: a.Label, Scope: a.Scope, Preferred: a.Preferred,
	}
}

func (r Route) spec() route.Route {
	return route.Route{
		Name: r.String(), To: r.To, Via: r.Via, Source: r.Source, Interface: r.Interface,
		Table: r.Table, Metric: r.Metric, Kind: uint8(r.Kind), Optional: r.Optional,
		Hops: convert(r.Hops, func(h Hop) route.Hop { return route.Hop(h) }),
	}
}

func (r Rule) spec() route.Rule {
	return route.Rule{
		Name: r.String(), Six: r.Six, Table: r.Table, Priority: r.Priority,
		From: r.From, To: r.To, Mark: r.Mark, In: r.In, Out: r.Out,
	}
}

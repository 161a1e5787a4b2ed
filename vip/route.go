package vip

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Route is a route that moves with a group. Unlike an address it has no end of life in the kernel: when the daemon dies it stays
// until the next start, unless it has an IPv4 address of the group as its source.
type Route struct {
	To        netip.Prefix
	Via       netip.Addr // the next hop; invalid: none
	Source    netip.Addr // of what this machine sends by it; invalid: the kernel chooses
	Interface string     // may be empty with Via, and is with other kinds than a plain one
	Table     uint32     // 0: main
	Metric    uint32
	Kind      RouteKind
	Hops      []Hop // several next hops, among which the kernel spreads connections; then there is no Via and no Interface
	Optional  bool  // the group is up without it while the kernel refuses it; Reconcile tries again
}

// Hop is one of several next hops.
type Hop struct {
	Via       netip.Addr
	Interface string // may be empty
	Weight    int    // its part of the connections; 1 to 256
}

func (h Hop) String() string { return fmt.Sprintf(" nexthop via %v weight %d", h.Via, h.Weight) }

// RouteKind is what becomes of a packet that a route is for.
type RouteKind uint8

// The kinds, as rtnetlink numbers them.
const (
	Plain       RouteKind = 0
	Blackhole   RouteKind = 6
	Unreachable RouteKind = 7
	Prohibit    RouteKind = 8
)

func (k RouteKind) String() string {
	return map[RouteKind]string{Blackhole: "blackhole ", Unreachable: "unreachable ", Prohibit: "prohibit "}[k]
}

func (r Route) String() string {
	s := "route " + r.Kind.String() + r.To.String()
	if r.Via.IsValid() {
		s += " via " + r.Via.String()
	}
	if r.Interface != "" {
		s += " dev " + r.Interface
	}
	for _, h := range r.Hops {
		s += h.String()
	}
	if r.Table != 0 {
		s += fmt.Sprintf(" table %d", r.Table)
	}
	if r.Metric != 0 {
		s += fmt.Sprintf(" metric %d", r.Metric)
	}
	return s
}

// Rule says in which table the kernel looks for the way of some packets; it moves with a group as a route does.
type Rule struct {
	Six      bool         // IPv6
	From, To netip.Prefix // invalid: any
	Mark     uint32       // of nftables; 0: any
	In, Out  string       // interfaces; empty: any
	Table    uint32
	Priority uint32
}

func (r Rule) String() string {
	s := []string{fmt.Sprintf("rule %d:", r.Priority)}
	if r.From.IsValid() {
		s = append(s, "from "+r.From.String())
	}
	if r.To.IsValid() {
		s = append(s, "to "+r.To.String())
	}
	if r.Mark != 0 {
		s = append(s, fmt.Sprintf("fwmark %#x", r.Mark))
	}
	if r.In != "" {
		s = append(s, "iif "+r.In)
	}
	if r.Out != "" {
		s = append(s, "oif "+r.Out)
	}
	return strings.Join(append(s, fmt.Sprintf("table %d", r.Table)), " ")
}

func (r Route) check() error {
	six := r.To.Addr().Is6()
	other := func(a netip.Addr) bool { return a.IsValid() && a.Is6() != six }
	switch {
	case !r.To.IsValid() || r.To != r.To.Masked():
		return fmt.Errorf("%v: the destination is not a network", r)
	case other(r.Via) || other(r.Source):
		return fmt.Errorf("%v: the next hop and the source must be of the family of the destination", r)
	case slices.ContainsFunc(r.Hops, func(h Hop) bool { return !h.Via.IsValid() || other(h.Via) || h.Weight < 1 || h.Weight > 256 }):
		return fmt.Errorf("%v: a next hop has an address of the destination's family, and a weight from 1 to 256", r)
	case len(r.Hops) == 1 || len(r.Hops) > 1 && (r.Via.IsValid() || r.Interface != ""):
		return fmt.Errorf("%v: there are several next hops, or one", r)
	case r.Kind != Plain && (r.Via.IsValid() || r.Source.IsValid() || r.Interface != "" || len(r.Hops) > 0):
		return fmt.Errorf("%v: it leads nowhere, so it has no next hop, source or interface", r)
	case r.Kind == Plain && !r.Via.IsValid() && r.Interface == "" && len(r.Hops) == 0:
		return fmt.Errorf("%v: it needs a next hop or an interface", r)
	}
	return nil
}

func (r Rule) check() error {
	other := func(p netip.Prefix) bool { return p.IsValid() && p.Addr().Is6() != r.Six }
	switch {
	case r.Table == 0 || r.Priority == 0:
		return fmt.Errorf("%v: it needs a table and a priority", r)
	case other(r.From) || other(r.To):
		return fmt.Errorf("%v: it is of one family", r)
	}
	return nil
}

// checkRoutes reports every mistake in the groups' routes and rules.
func (o Options) checkRoutes() (errs []error) {
	add := func(group string, err error) {
		if _, known := o.Addresses[group]; !known {
			err = errors.Join(err, errors.New("routes or rules of a group that isn't listed"))
		}
		if err != nil {
			errs = append(errs, &GroupError{group, err})
		}
	}
	for _, name := range groupNames(o.Routes) {
		for _, r := range o.Routes[name] {
			add(name, r.check())
		}
	}
	for _, name := range groupNames(o.Rules) {
		for _, r := range o.Rules[name] {
			add(name, r.check())
		}
	}
	return errs
}

package vip

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Route is a route that moves with a group. Unlike an address, it has no lifetime in the kernel. If
// the daemon dies, the route stays until the next start, unless its source is an IPv4 address of
// the group.
type Route struct {
	To        netip.Prefix
	Via       netip.Addr // the next hop; invalid: none
	Source    netip.Addr // for packets that this node sends; invalid: the kernel chooses
	Interface string     // optional with Via; must be empty unless Kind is Plain
	Table     uint32     // 0: main
	Metric    uint32
	Kind      RouteKind
	Hops      []Hop // next hops that share the connections; replaces Via and Interface
	Optional  bool  // the group stays up if the kernel refuses it; it is retried
}

// Hop is one of several next hops.
type Hop struct {
	Via       netip.Addr
	Interface string // may be empty
	Weight    int    // its share of the connections; 1 to 256
}

func (h Hop) String() string { return fmt.Sprintf(" nexthop via %v weight %d", h.Via, h.Weight) }

// RouteKind says what happens to the packets that match a route.
type RouteKind uint8

// The kinds other than Plain have the numbers that rtnetlink uses.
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

// Rule selects the routing table for some packets. It moves with a group as a route does.
type Rule struct {
	Six      bool         // IPv6
	From, To netip.Prefix // invalid: any
	Mark     uint32       // the firewall mark; 0: any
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
		return fmt.Errorf("%v: give either one next hop or a list, not both", r)
	case r.Kind != Plain && (r.Via.IsValid() || r.Source.IsValid() || r.Interface != "" || len(r.Hops) > 0):
		return fmt.Errorf("%v: a route of this type takes no next hop, source or interface", r)
	case r.Kind == Plain && !r.Via.IsValid() && r.Interface == "" && len(r.Hops) == 0:
		return fmt.Errorf("%v: a route needs a next hop or an interface", r)
	}
	return nil
}

func (r Rule) check() error {
	other := func(p netip.Prefix) bool { return p.IsValid() && p.Addr().Is6() != r.Six }
	switch {
	case r.Table == 0 || r.Priority == 0:
		return fmt.Errorf("%v: a rule needs a table and a priority", r)
	case other(r.From) || other(r.To):
		return fmt.Errorf("%v: a rule can't mix IPv4 and IPv6", r)
	}
	return nil
}

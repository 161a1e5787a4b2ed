package config

import (
	"fmt"
	"net/netip"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// Route is a route that moves with the addresses.
type Route struct {
	To     netip.Prefix `mapstructure:"to" required:"true" hint:"write to: 10.9.0.0/16, or to: 0.0.0.0/0 for the default route"`
	Via    netip.Addr   `mapstructure:"via"`
	Source netip.Addr   `mapstructure:"source"`
	// Interface has a name for each member of the group.
	Interface map[string]string `mapstructure:"interface" computed:"the interface that reaches via, else the instance's" short:"*" entry:"NODE"`
	Table     uint32            `mapstructure:"table" default:"254" range:"1-2147483647"`
	Metric    uint32            `mapstructure:"metric" default:"0" range:"0-2147483647"`
	Type      string            `mapstructure:"type" default:"unicast" oneof:"unicast blackhole unreachable prohibit"`
	// Optional lets the group come up without the route, which is then added as soon as possible.
	Optional bool `mapstructure:"optional" default:"false"`
	// NextHops replaces Via and Interface for a multipath route.
	NextHops []NextHop `mapstructure:"next_hops" each:"via" hint:"write next_hops: [10.0.0.1, 10.0.0.2]"`
}

// NextHop is one of several next hops of a route.
type NextHop struct {
	Via netip.Addr `mapstructure:"via" required:"true" hint:"write the address of the next hop"`
	// Interface has a name for each member of the group.
	Interface map[string]string `mapstructure:"interface" computed:"the interface that reaches via" short:"*" entry:"NODE"`
	Weight    int               `mapstructure:"weight" default:"1" range:"1-256"`
}

// PlainRoute is the type of a route that forwards packets.
const PlainRoute = "unicast"

// Rule selects the routing table for some packets. It moves with the addresses.
type Rule struct {
	From     netip.Prefix `mapstructure:"from"`
	To       netip.Prefix `mapstructure:"to"`
	Mark     uint32       `mapstructure:"mark" range:"1-2147483647"`
	In       string       `mapstructure:"in"`
	Out      string       `mapstructure:"out"`
	Table    uint32       `mapstructure:"table" required:"true" range:"1-2147483647" hint:"write the number of the table, such as table: 100"`
	Priority uint32       `mapstructure:"priority" required:"true" range:"1-32765" hint:"write a number from 1 to 32765: lower ones are asked first"`
}

// IPv6 reports whether the rule is for IPv6. It has the family of its addresses, or else of the
// instance.
func (r Rule) IPv6(in Instance) bool {
	switch {
	case r.From.IsValid():
		return r.From.Addr().Is6()
	case r.To.IsValid():
		return r.To.Addr().Is6()
	}
	return in.IPv6()
}

// validateRouting validates an instance's routes and rules.
func validateRouting(rep *report.Report, c *Config, g *Group, in *Instance, path string) {
	for i := range in.Routes {
		validateRoute(rep, c, g, in, &in.Routes[i], fmt.Sprintf("%s.routes[%d]", path, i))
	}
	for i, r := range in.Rules {
		validateRule(rep, r, fmt.Sprintf("%s.rules[%d]", path, i))
	}
}

func validateRoute(rep *report.Report, c *Config, g *Group, in *Instance, r *Route, path string) {
	given := r.Interface
	if given != nil {
		r.Interface = validateInterfaces(rep, c, g, given, path+".interface")
	}
	for i := range r.NextHops {
		h, p := &r.NextHops[i], fmt.Sprintf("%s.next_hops[%d]", path, i)
		if h.Interface != nil {
			h.Interface = validateInterfaces(rep, c, g, h.Interface, p+".interface")
		}
		if h.Via.IsValid() && r.To.IsValid() && h.Via.Is6() != r.To.Addr().Is6() {
			rep.Error(p, fmt.Sprintf("%v is of another family than %v", h.Via, r.To), "write one of the same family")
		}
	}
	switch p := path + ".next_hops"; {
	case !rep.Has(p) || rep.HasError(p):
	case len(r.NextHops) < 2:
		rep.Error(p, "has fewer than two", "write via: ... for one next hop")
	case r.Via.IsValid() || given != nil || r.Type != PlainRoute:
		rep.Error(p, "stands in place of via, interface and type", "remove these")
	}
	if !r.To.IsValid() {
		return
	}
	six := r.To.Addr().Is6()
	validate.Network(rep, path+".to", r.To)
	for _, a := range []struct {
		key  string
		addr netip.Addr
	}{{"via", r.Via}, {"source", r.Source}} {
		switch {
		case !a.addr.IsValid():
		case r.Type != PlainRoute:
			rep.Error(path+"."+a.key, fmt.Sprintf("a route of the type %s leads nowhere", r.Type), "remove it, or the type")
		case a.addr.Is6() != six:
			rep.Error(path+"."+a.key, fmt.Sprintf("%v is of another family than %v", a.addr, r.To), "write one of the same family")
		}
	}
	switch {
	case r.Type != PlainRoute && given != nil:
		rep.Error(path+".interface", fmt.Sprintf("a route of the type %s leads nowhere", r.Type), "remove it, or the type")
	case r.Type == PlainRoute && given == nil && !r.Via.IsValid() && len(r.NextHops) == 0:
		r.Interface = in.defaultInterfaces()
	}
}

func validateRule(rep *report.Report, r Rule, path string) {
	switch {
	case r.From.IsValid() && r.To.IsValid() && r.From.Addr().Is6() != r.To.Addr().Is6():
		rep.Error(path+".to", fmt.Sprintf("%v is of another family than %v", r.To, r.From), "make it two rules")
	case !r.From.IsValid() && !r.To.IsValid() && r.Mark == 0 && r.In == "" && r.Out == "" && !rep.HasError(path):
		rep.Error(path, "is for every packet of the machine", "say which: from, to, mark, in or out")
	}
	validate.Network(rep, path+".from", r.From)
	validate.Network(rep, path+".to", r.To)
	for key, name := range map[string]string{"in": r.In, "out": r.Out} {
		if !validate.IsInterfaceName(name) {
			rep.Error(path+"."+key, fmt.Sprintf("%q is not the name of an interface", name), "see ip link")
		}
	}
}

package config

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// Address is one address that moves with its group. A bare value in the file is the Prefix.
type Address struct {
	Prefix netip.Prefix `mapstructure:"address" required:"true" hint:"write address: 10.0.0.100/24"`
	// Interface has a name for each member of the group.
	Interface map[string]string `mapstructure:"interface" computed:"the instance's interface" short:"*" entry:"NODE" hint:"write interface: eth1, or {db1: eth1, db2: ens4} where the nodes differ"`
	// TrackInterface makes it a fault when that interface is down; see [Config.TrackedLinks].
	TrackInterface bool `mapstructure:"track_interface" computed:"the instance's setting"`
	// Label names an IPv4 address for ifconfig and similar tools.
	Label string `mapstructure:"label"`
	Scope string `mapstructure:"scope" default:"global" oneof:"global site link host"`
	// Preferred lets the node's own connections choose an IPv6 address as their source.
	Preferred bool `mapstructure:"preferred" default:"false"`
	// Bind is whether solevip puts the address on an interface; otherwise hooks move it.
	Bind bool `mapstructure:"bind" default:"true"`
	// KeepPrefix binds the address with its prefix length, and not as a host address.
	KeepPrefix bool `mapstructure:"keep_prefix" default:"false"`
}

// validateAddresses validates each address of an instance, whether it is in the adverts or not.
func validateAddresses(rep *report.Report, c *Config, g *Group, in *Instance, path string) {
	each := func(a *Address, p string) {
		validateMovable(rep, a.Prefix, p)
		validateAddressOptions(rep, a, p)
		validateUnbound(rep, c, g, a, p)
		if !rep.Has(p + ".track_interface") {
			a.TrackInterface = in.TrackInterface
		}
		if a.Interface == nil {
			a.Interface = in.defaultInterfaces()
		} else {
			a.Interface = validateInterfaces(rep, c, g, a.Interface, p+".interface")
		}
	}
	for i := range in.Addresses {
		each(&in.Addresses[i], fmt.Sprintf("%s.addresses[%d]", path, i))
	}
	for i := range in.Excluded {
		each(&in.Excluded[i], fmt.Sprintf("%s.excluded[%d]", path, i))
	}
	validate.NotEmpty(rep, path+".excluded", in.Excluded, "remove it")
}

// validateMovable requires a host address that can move between nodes.
func validateMovable(rep *report.Report, v netip.Prefix, p string) {
	a := v.Addr()
	switch {
	case !v.IsValid():
	case a.IsUnspecified() || a.IsMulticast() || a.IsLoopback() || a == broadcast:
		rep.Error(p, fmt.Sprintf("%v can't be a VIP", a), "write a unicast address of the interface's network")
	case v.Bits() == 0:
		rep.Error(p, "the prefix length 0 makes every address a neighbour", "write the network's length, such as /24")
	case a.Is4() && v.Bits() < 31 && a == v.Masked().Addr():
		rep.Error(p, fmt.Sprintf("%v is the network itself", v), "write the address of a host in it")
	case a.Is4() && v.Bits() < 31 && a == validate.BroadcastOf(v):
		rep.Error(p, fmt.Sprintf("%v is the broadcast address of its network", a), "write the address of a host")
	}
}

const longestLabel = 15 // bytes, as for the name of an interface (IFNAMSIZ)

// validateAddressOptions validates the label, the scope and the preference, which each suit only
// one family.
func validateAddressOptions(rep *report.Report, a *Address, path string) {
	six := a.Prefix.Addr().Is6()
	switch {
	case a.Label == "":
	case six:
		rep.Error(path+".label", "only IPv4 addresses have labels", "remove it")
	case len(a.Label) > longestLabel:
		rep.Error(path+".label", fmt.Sprintf("has %d bytes, more than %d", len(a.Label), longestLabel), "shorten it")
	}
	switch {
	case six && a.Scope != "global":
		rep.Error(path+".scope", "the scope of an IPv6 address is in the address itself", "remove it")
	case !six && a.Preferred:
		rep.Error(path+".preferred", "only IPv6 has it: a machine chooses IPv4 addresses by its routes", "remove it, or add a route with this source under routes")
	}
}

// validateUnbound validates an address with bind: false, which a program must move.
func validateUnbound(rep *report.Report, c *Config, g *Group, a *Address, path string) {
	switch {
	case a.Bind:
	case g.Protection == ProtectVRRP && slices.ContainsFunc(c.Notify, func(n Notify) bool { return n.runsProgram(g.Name) }):
		// A notification script may move it, like keepalived's notify_master.
	case g.Hooks.Promote.IsZero():
		add := rep.Error
		if g.Protection == ProtectVRRP { // Users of keepalived run virtual routers only to elect a node.
			add = rep.Warn
		}
		add(path+".bind", "nothing moves the VIP: solevip doesn't bring it up, and there is no promote hook that could", "add hooks: {promote: ...}, or remove bind: false")
	case a.Interface != nil || a.Label != "" || a.KeepPrefix || a.Preferred:
		rep.Error(path+".bind", "an address that isn't bound needs no interface, label, prefix or preference", "remove these, or bind: false")
	case g.Protection != ProtectVRRP:
		rep.Warn(path+".bind", "the kernel's guard doesn't cover this VIP: if the daemon dies, the VIP stays until the node is fenced or the next holder moves it",
			"make sure that the promote hook removes the VIP from every other node")
	}
}

package config

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// VirtualMAC is a MAC address that moves with the addresses, on an interface of its own. A bare
// true in the file selects the defaults.
type VirtualMAC struct {
	Enabled bool   `mapstructure:"enabled" default:"true"`
	Name    string `mapstructure:"name" computed:"vrrp.VRID (IPv6: vrrp6.VRID)"`
	// Adverts selects the source MAC address of adverts while the group is up.
	Adverts string `mapstructure:"adverts" computed:"virtual (unicast: base)" oneof:"virtual base"`
}

// The values of VirtualMAC.Adverts.
const (
	FromVirtual = "virtual"
	FromBase    = "base"
)

// validateVirtualMAC fills in the virtual MAC. It must run before validateAddresses, because
// addresses may be on its interface.
func validateVirtualMAC(rep *report.Report, in *Instance, path string) {
	v, path := &in.VirtualMAC, path+".virtual_mac"
	if !v.Enabled {
		if rep.Has(path) {
			*v = VirtualMAC{}
		}
		return
	}
	if v.Name == "" {
		v.Name = fmt.Sprintf("vrrp.%d", in.VRID)
		if in.IPv6() {
			v.Name = fmt.Sprintf("vrrp6.%d", in.VRID)
		}
	}
	if !validate.IsInterfaceName(v.Name) {
		rep.Error(path+".name", fmt.Sprintf("%q can't be the name of an interface", v.Name), "write up to 15 characters, without a slash, a colon or a space")
	}
	for _, name := range in.Interface {
		if name == v.Name {
			rep.Error(path+".name", name+" is the interface that it is made on", "choose another name")
			break
		}
	}
	switch {
	case in.Unicast && v.Adverts == FromVirtual:
		rep.Error(path+".adverts", "unicast adverts leave by the machine's routes, and so from its own MAC address", "write adverts: base, or remove it")
	case v.Adverts == "" && in.Unicast:
		v.Adverts = FromBase
	case v.Adverts == "":
		v.Adverts = FromVirtual
	}
	if all := in.All(); len(all) > 0 && !slices.ContainsFunc(all, func(a Address) bool { return a.Interface == nil && a.Bind }) {
		rep.Error(path, "no address is on it: each names another interface", "remove interface from an address, or remove virtual_mac")
	}
}

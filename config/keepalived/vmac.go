package keepalived

import (
	"cmp"
	"fmt"
	"slices"
)

// vmac is use_vmac with what belongs to it.
type vmac struct {
	used bool
	name string // of the interface; "": not said
	base bool   // adverts leave from the base interface
}

const noVMACParts = "the MAC address is that of RFC 9568, and no notification is sent about the interface"

// readVMAC reads use_vmac [NAME] [MAC] [netlink_notify_msg] [group GROUP].
func (in *instance) readVMAC(s statement) {
	in.vmac.used = true
	for i, w := range s.words[1:] {
		switch name := interfaceName(w); {
		case i == 0 && name != "" && w != "netlink_notify_msg" && w != "group":
			in.vmac.name = name
		default:
			in.change(s, noVMACParts)
			return
		}
	}
	in.mapped(s, "groups.GROUP.instances[].virtual_mac")
}

// settleVMAC takes the interface off the addresses that name the virtual one: they go there anyway.
func (in *instance) settleVMAC() {
	name := cmp.Or(in.vmac.name, fmt.Sprintf("vrrp.%d", in.vrid)) // keepalived's default
	for i := range in.addresses {
		if a := &in.addresses[i]; in.vmac.used && a.iface == name {
			a.iface = ""
		}
	}
}

// vmacKey is the value of virtual_mac in solevip's file.
func (v *virtual) vmacKey() string {
	m := v.first().vmac
	var keys string
	if v.vmacName != "" {
		keys = "name: " + quote(v.vmacName)
	}
	if m.base && v.unicast == nil {
		if keys != "" {
			keys += ", "
		}
		keys += "adverts: base"
	}
	if keys == "" {
		return "true"
	}
	return "{" + keys + "}"
}

// nameVMACs names the interfaces that solevip's own names would not tell apart on some node. A virtual
// MAC that no address would be on is left out.
func (c *cluster) nameVMACs() {
	used := map[string]bool{} // by node and name
	for _, g := range c.groups {
		for _, v := range g.virtual {
			in, m := v.first(), v.first().vmac
			if !m.used {
				continue
			}
			if !slices.ContainsFunc(v.addresses, func(a address) bool { return !a.unbound && v.where(a) == "" }) {
				in.vmac = vmac{}
				c.log.add(in.at, Changed, "use_vmac", in.label()+"the virtual router gets no virtual MAC, as there is no address that would be on it")
				continue
			}
			name := unique(cmp.Or(m.name, v.vmacDefault()), labelLength, func(n string) bool {
				return v.uses(n) || slices.ContainsFunc(v.nodes, func(node string) bool { return used[node+" "+n] })
			})
			for _, node := range v.nodes {
				used[node+" "+name] = true
			}
			if m.name != "" || name != v.vmacDefault() {
				v.vmacName = name
			}
			if m.name != "" && name != m.name {
				c.log.add(in.at, Changed, "use_vmac", fmt.Sprintf("%sanother interface is called %s, so this one becomes %s", in.label(), m.name, name))
			}
		}
	}
}

// uses reports whether a node has the virtual router, or one of its addresses, on an interface.
func (v *virtual) uses(name string) bool {
	return slices.ContainsFunc(v.instances(), func(in *instance) bool {
		return in.iface == name || slices.ContainsFunc(in.addresses, func(a address) bool { return a.iface == name })
	})
}

// vmacDefault is the name that solevip gives.
func (v *virtual) vmacDefault() string {
	if v.advertised()[0].prefix.Addr().Is6() {
		return fmt.Sprintf("vrrp6.%d", v.vrid)
	}
	return fmt.Sprintf("vrrp.%d", v.vrid)
}

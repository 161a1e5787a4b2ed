package config

import "net/netip"

// Address is one address that moves; written alone it is the Prefix.
type Address struct {
	Prefix netip.Prefix `mapstructure:"address" required:"true" hint:"write address: 10.0.0.100/24"`
	// Interface has a name for each member of the group.
	Interface map[string]string `mapstructure:"interface" computed:"the instance's interface" short:"*" entry:"NODE" hint:"write interface: eth1, or {db1: eth1, db2: ens4} where the nodes differ"`
	// TrackInterface makes it a fault when that interface is down; see [Config.TrackedLinks].
	TrackInterface bool `mapstructure:"track_interface" computed:"the instance's"`
	// Label is for ifconfig and other tools that know addresses by names of their own; IPv4 only.
	Label string `mapstructure:"label"`
	Scope string `mapstructure:"scope" default:"global" oneof:"global site link host"`
	// Preferred lets connections of the machine itself choose an IPv6 address as their source.
	Preferred bool `mapstructure:"preferred" default:"false"`
	// Bind is whether solevip puts the address on an interface; otherwise hooks move it.
	Bind bool `mapstructure:"bind" default:"true"`
	// KeepPrefix binds the address with its prefix length instead of alone.
	KeepPrefix bool `mapstructure:"keep_prefix" default:"false"`
}

// Links names the link that an address is on, by node. One on a virtual MAC's interface is on the
// link that this is made on.
func (in Instance) Links(a Address) map[string]string {
	out := map[string]string{}
	for node, link := range a.Interface {
		if link == in.home()[node] {
			link = in.Interface[node]
		}
		out[node] = link
	}
	return out
}

// All lists the instance's addresses, those in the adverts first.
func (in Instance) All() []Address {
	return append(in.Addresses[:len(in.Addresses):len(in.Addresses)], in.Excluded...)
}

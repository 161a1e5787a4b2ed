package config

import "slices"

// TrackedLink is an interface whose loss is a fault of a group, though no check names it.
type TrackedLink struct {
	Name    string
	Adverts bool // it carries an instance's adverts, and not only addresses
}

// TrackedLinks lists a group's tracked interfaces on a node. Each appears once, and those of the
// instances come first.
func (c Config) TrackedLinks(g Group, node string) []TrackedLink {
	var out []TrackedLink
	add := func(name string, adverts bool) {
		if !slices.ContainsFunc(out, func(l TrackedLink) bool { return l.Name == name }) {
			out = append(out, TrackedLink{name, adverts})
		}
	}
	for _, in := range g.Instances {
		if in.TrackInterface {
			add(in.Interface[node], true)
		}
	}
	for _, in := range g.Instances {
		for _, a := range in.All() {
			switch name := a.Interface[node]; {
			case !a.Bind || !a.TrackInterface:
			case name == in.Interface[node] || name == in.VirtualMAC.Name:
				add(in.Interface[node], true)
			default:
				add(c.parentInterface(name, node), false)
			}
		}
	}
	return out
}

// parentInterface returns the parent of a virtual MAC's interface, and any other name unchanged. A
// virtual MAC's interface is down on every backup, so it does not show the state of the cable.
func (c Config) parentInterface(name, node string) string {
	for _, g := range c.Groups {
		for _, in := range g.Instances {
			if in.VirtualMAC.Enabled && in.VirtualMAC.Name == name && g.MayHold(node) {
				return in.Interface[node]
			}
		}
	}
	return name
}

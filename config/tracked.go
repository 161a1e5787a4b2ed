package config

import "slices"

// TrackedLink is an interface whose loss is a fault of a group, though no check names it.
type TrackedLink struct {
	Name    string
	Adverts bool // it is an instance's; otherwise it only carries addresses
}

// TrackedLinks lists a group's on a node, each once, those of the instances first.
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
				add(c.below(name, node), false)
			}
		}
	}
	return out
}

// below is the interface that a virtual MAC's is made on, and any other name itself. A virtual MAC's
// interface is down wherever its group isn't held, so it says nothing of the cable.
func (c Config) below(name, node string) string {
	for _, g := range c.Groups {
		for _, in := range g.Instances {
			if in.VirtualMAC.Enabled && in.VirtualMAC.Name == name && g.MayHold(node) {
				return in.Interface[node]
			}
		}
	}
	return name
}

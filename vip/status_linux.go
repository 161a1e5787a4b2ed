package vip

import (
	"slices"
)

// Status reads what the kernel has.
func (k *Kernel) Status() (Status, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := Status{Table: k.guard.name, Owned: k.guard.owned, Lateness: k.lateness}
	live, err := k.guard.look()
	if err != nil {
		return s, err
	}
	present, err := k.present()
	if err != nil {
		return s, err
	}
	links, _ := k.links.find(k.interfaces(k.sorted())) // one that is missing has no addresses
	places := map[subject][]found{}
	for _, f := range present {
		places[f.subject] = append(places[f.subject], f)
	}
	now := k.clock()
	for _, g := range k.sorted() {
		status := GroupStatus{Group: g.name, Epoch: g.permit.Epoch(), Up: len(g.allowed) > 0 || g.may(now)}
		if g.may(now) {
			status.Until = g.until()
		}
		for _, a := range g.allowed {
			on := slices.ContainsFunc(places[a.subject()], func(f found) bool { return f.is(a, links) })
			open := live[a.subject()]
			if open.lacks > 0 {
				open = span{}
			}
			status.Addresses = append(status.Addresses, AddressStatus{a, on, open.first})
			status.Up = status.Up && on && open.first > 0
		}
		s.Groups = append(s.Groups, status)
	}
	return s, nil
}

// is reports whether an address on a link is the one that was configured.
func (f found) is(a Address, links map[string]link) bool {
	on, known := links[a.Interface]
	return known && f.index == on.index && f.addr == a.IP() && f.peer == f.addr && (f.prefix == a.Bound().Bits() || a.mayBeAlone() && f.prefix == f.addr.BitLen())
}

func (k *Kernel) interfaces(groups []*group) []string {
	var names []string
	for _, g := range groups {
		for _, a := range g.addrs {
			if len(names) == 0 || names[len(names)-1] != a.Interface { // most are on the same
				names = append(names, a.Interface)
			}
		}
		for _, l := range g.links {
			names = append(names, l.Name)
		}
	}
	return names
}

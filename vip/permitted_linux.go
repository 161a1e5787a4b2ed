package vip

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/solevip/solevip/claim"
)

// permitted is the part of a group that its permit is for. The ledger may still have some of the
// group's addresses in another group, which another node has up.
type permitted struct {
	allowed []Address // of the group's addresses
	opened  []subject // what the guard must let through for them to be up
	leftOut []subject // what an earlier permit was for, and this one isn't: to be taken down
	more    bool      // there is something in opened that the permit before wasn't for
}

// choose notes which addresses a permit is for: all of the group's, unless it names some.
func (g *group) choose(p claim.Permit) {
	names, limited := p.Addresses()
	if was, wasLimited := g.permit.Addresses(); names == was && limited == wasLimited {
		return
	}
	may := map[string]bool{}
	for _, name := range strings.Fields(names) {
		may[name] = true
	}
	before := g.opened
	g.allowed, g.opened, g.lives, g.directed = nil, nil, 0, false
	for _, a := range g.addrs {
		if !limited || may[a.key()] {
			g.allowed, g.opened = append(g.allowed, a), append(g.opened, a.subject())
		}
	}
	for _, l := range g.links {
		g.opened = append(g.opened, subject{link: l.Name})
	}
	was, now := setOf(before), setOf(g.opened)
	g.more = g.more || slices.ContainsFunc(g.opened, func(s subject) bool { return !was[s] })
	g.leftOut = slices.DeleteFunc(append(g.leftOut, before...), func(s subject) bool { return now[s] })
}

// lacks reports whether an address is one of the group's that isn't permitted now. Nothing can be
// sent from it.
func (g *group) lacks(addr netip.Addr) bool {
	is := func(a Address) bool { return a.IP() == addr }
	return slices.ContainsFunc(g.addrs, is) && !slices.ContainsFunc(g.allowed, is)
}

func setOf[T comparable](all []T) map[T]bool {
	set := make(map[T]bool, len(all))
	for _, s := range all {
		set[s] = true
	}
	return set
}

// distinct removes all but the first mention of each group.
func distinct(groups []*group) []*group {
	seen := make(map[*group]bool, len(groups))
	return slices.DeleteFunc(groups, func(g *group) bool {
		again := seen[g]
		seen[g] = true
		return again
	})
}

// fit makes groups that are up fit for other addresses than those before, and returns the groups
// for which it did.
func (k *Kernel) fit(groups []*group) ([]*group, error) {
	groups, err := k.lowerLeftOut(groups)
	now := k.clock()
	wider := slices.DeleteFunc(slices.Clone(groups), func(g *group) bool { return !g.more || now >= g.open })
	for _, g := range groups {
		g.more = false
	}
	if len(wider) == 0 {
		return groups, err
	}
	if failed := k.widen(wider); failed != nil {
		k.log.Warn("addresses are added to groups that are up; these go down for a moment", "error", failed)
	}
	return groups, err
}

// lowerLeftOut takes down what the groups' permits aren't for any more. As soon as [Kernel.Bind]
// has returned, another node may have it up. It returns the groups for which it did.
func (k *Kernel) lowerLeftOut(groups []*group) ([]*group, error) {
	concerned := slices.DeleteFunc(slices.Clone(groups), func(g *group) bool { return len(g.leftOut) == 0 })
	gone := map[subject]bool{}
	for _, g := range concerned {
		for _, s := range g.leftOut {
			gone[s] = true
		}
	}
	if len(gone) == 0 {
		return groups, nil
	}
	if err := k.takeDown(gone); err != nil {
		return slices.DeleteFunc(groups, func(g *group) bool { return len(g.leftOut) > 0 }), k.blame(concerned, err)
	}
	for _, g := range concerned {
		g.leftOut = nil
	}
	return groups, nil
}

// takeDown closes the guard for addresses, deletes them from their links, and ends their
// connections.
func (k *Kernel) takeDown(gone map[subject]bool) error {
	if err := k.shut(slices.Collect(maps.Keys(gone))); err != nil {
		return err
	}
	present, err := k.links.list(func(s subject) bool { return gone[s] })
	if err == nil && len(present) > 0 {
		err = k.drop(present)
	}
	if err != nil {
		return err
	}
	if _, err := k.sockets.destroy(func(a netip.Addr, link int) bool { return gone[k.links.subject(a, link)] }); err != nil {
		return err
	}
	if k.sockets.tracking.empty() {
		return nil
	}
	return k.forget(gone)
}

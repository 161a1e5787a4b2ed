package arbiter

import (
	"cmp"
	"slices"
	"strings"
)

// addressIndex finds the few groups that decide whether a group can have some addresses.
type addressIndex struct {
	byIP map[string][]string // at least the groups that have an IP
	// Of the groups without addresses, those of [Record.Unrecorded] by name, and those of
	// [Record.unplaced] with the newest epoch first.
	unrecorded, unplaced []ranked
}

type ranked struct {
	epoch uint64
	name  string
}

func (a ranked) compare(b ranked) int {
	return cmp.Or(cmp.Compare(b.epoch, a.epoch), cmp.Compare(a.name, b.name))
}

func newAddressIndex(groups map[string]Group) *addressIndex {
	x := &addressIndex{byIP: make(map[string][]string, len(groups))}
	for name, g := range groups {
		x.addIPs(name, g)
		x.lists(name, g, func(list []ranked, r ranked) []ranked { return append(list, r) })
	}
	slices.SortFunc(x.unrecorded, ranked.compare)
	slices.SortFunc(x.unplaced, ranked.compare)
	return x
}

func (x *addressIndex) addIPs(name string, g Group) {
	for address := range strings.FieldsSeq(g.Addresses) {
		ip, _, _ := strings.Cut(address, "%")
		x.byIP[ip] = append(x.byIP[ip], name)
	}
}

// lists changes those in which a group belongs.
func (x *addressIndex) lists(name string, g Group, change func([]ranked, ranked) []ranked) {
	if g.Addresses == "" && !g.Idle() {
		x.unrecorded = change(x.unrecorded, ranked{name: name})
	}
	if g.Addresses == "" && g.Previous != "" {
		x.unplaced = change(x.unplaced, ranked{g.Epoch, name})
	}
}

func (x *addressIndex) update(name string, was, is Group) {
	if was.Addresses != is.Addresses {
		x.addIPs(name, is)
	}
	x.lists(name, was, func(list []ranked, r ranked) []ranked {
		at, _ := slices.BinarySearchFunc(list, r, ranked.compare)
		return slices.Delete(list, at, at+1)
	})
	x.lists(name, is, func(list []ranked, r ranked) []ranked {
		at, _ := slices.BinarySearchFunc(list, r, ranked.compare)
		return slices.Insert(list, at, r)
	})
}

// deciding names the groups that may have one of the addresses, on any link. Of each list only the first
// one counts that is neither the command's group nor its former name.
func (x *addressIndex) deciding(addresses string) (names []string) {
	for address := range strings.FieldsSeq(addresses) {
		ip, _, _ := strings.Cut(address, "%")
		names = append(names, x.byIP[ip]...)
	}
	for _, list := range [][]ranked{x.unrecorded, x.unplaced} {
		for _, r := range list[:min(len(list), 3)] {
			names = append(names, r.name)
		}
	}
	return names
}

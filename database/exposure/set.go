package exposure

import (
	"net/netip"
	"slices"
	"strings"
)

// Set is a set of local addresses. Each member is a single address, or all addresses of a family.
type Set []netip.Prefix

var all4, all6 = netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")

// Everywhere has all addresses of both families.
func Everywhere() Set { return Set{all4, all6} }

// Of returns the set of some addresses. 0.0.0.0 and :: stand for their families.
func Of(addresses ...netip.Addr) (s Set) {
	for _, a := range addresses {
		switch a = a.Unmap().WithZone(""); {
		case a.IsUnspecified():
			s = append(s, netip.PrefixFrom(a, 0))
		case a.IsValid():
			s = append(s, netip.PrefixFrom(a, a.BitLen()))
		}
	}
	return Union(s)
}

// Union is sorted, and has no member that another one covers.
func Union(sets ...Set) (out Set) {
	all := slices.Concat(sets...)
	slices.SortFunc(all, netip.Prefix.Compare) // a family's wildcard comes first
	for _, p := range all {
		if !out.covers(p) {
			out = append(out, p)
		}
	}
	return out
}

func (s Set) covers(p netip.Prefix) bool {
	return slices.ContainsFunc(s, func(q netip.Prefix) bool { return q.Bits() <= p.Bits() && q.Contains(p.Addr()) })
}

// Without returns the members that the other set doesn't cover.
func (s Set) Without(other Set) (out Set) {
	for _, p := range s {
		if !other.covers(p) {
			out = append(out, p)
		}
	}
	return out
}

// IsEverywhere reports whether the set has all addresses.
func (s Set) IsEverywhere() bool { return s.covers(all4) && s.covers(all6) }

// HasWildcard reports whether the set has all addresses of some family.
func (s Set) HasWildcard() bool { return s.covers(all4) || s.covers(all6) }

// IsLoopback reports whether no other machine can connect to any member.
func (s Set) IsLoopback() bool { return len(s.Without(loopback)) == 0 }

var loopback = Set{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}

// Names returns the members as a server's setting lists them.
func (s Set) Names() (out []string) {
	for _, p := range s {
		out = append(out, p.Addr().String())
	}
	return out
}

// String lists the members for a person.
func (s Set) String() string {
	if s.IsEverywhere() {
		return "every address"
	}
	var names []string
	if len(s.Without(loopback)) < len(s) {
		names = append(names, "loopback")
	}
	for _, p := range s.Without(loopback) {
		switch p {
		case all4:
			names = append(names, "every IPv4 address")
		case all6:
			names = append(names, "every IPv6 address")
		default:
			names = append(names, p.Addr().String())
		}
	}
	return strings.Join(names, ", ")
}

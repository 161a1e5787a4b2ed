// Package subject names what the guard can open and close: an address, the link of a virtual MAC,
// or a link-local address on one link. The packages below vip share this one key. It has no state
// and makes no system call.
package subject

import (
	"cmp"
	"net/netip"
)

// Key identifies a subject.
type Key struct {
	Addr netip.Addr // invalid for the link of a virtual MAC
	Link string     // empty for an address that is the same on all links
}

// Of returns the key of an address on a link.
func Of(addr netip.Addr, link string) Key {
	if PerLink(addr) {
		return Key{addr, link}
	}
	return Key{Addr: addr}
}

// PerLink reports whether addr means a different address on each link. Routers commonly have
// fe80::1 on all their links (RFC 4007 section 6).
func PerLink(addr netip.Addr) bool { return addr.Is6() && addr.IsLinkLocalUnicast() }

// Compare orders keys by address, then by link.
func (k Key) Compare(other Key) int {
	return cmp.Or(k.Addr.Compare(other.Addr), cmp.Compare(k.Link, other.Link))
}

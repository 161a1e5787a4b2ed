package conn

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
)

// The multicast groups of VRRP (RFC 9568 sections 5.1.1.2 and 5.1.2.2).
var (
	Group  = netip.AddrFrom4([4]byte{224, 0, 0, 18})
	Group6 = netip.MustParseAddr("ff02::12")
)

// ErrNoSource says that the interface hasn't got the address that adverts are to come from. It may get it: a link-local
// one of IPv6 comes a moment after the cable.
var ErrNoSource = errors.New("no address to send adverts from")

// Options of a [Conn].
type Options struct {
	Interface string       // the link, for example eth0
	IPv6      bool         // which family carries the adverts; it is that of the virtual addresses
	Group     netip.Addr   // zero: 224.0.0.18 or ff02::12; not used with Peers
	Source    netip.Addr   // our address in adverts; zero: the interface's first, of IPv6 its link-local one
	Virtual   []netip.Addr // addresses that move between nodes: not taken for the Source, nor for our own where adverts come from them
	Peers     []netip.Addr // unicast when set: adverts go to each, and are taken from these alone

	// TTL is that of unicast adverts, and MinTTL the least that is taken from a peer. Zero, and no entry: 255.
	// Less than that gives up the proof that nobody but the link's own routers sends them.
	TTL    uint8
	MinTTL map[netip.Addr]uint8

	Frames bool // SendAs is needed, too

	Name string // by which other nodes ask this one for a reply, see [Try]; "": it never replies

	Log *slog.Logger // zero: nothing is logged
}

// complete fills in and checks the addresses.
func (o *Options) complete(ifi *net.Interface) error {
	if !o.Group.IsValid() {
		o.Group = Group
		if o.IPv6 {
			o.Group = Group6
		}
	}
	if o.Group.Is6() != o.IPv6 || !o.Group.IsMulticast() {
		return fmt.Errorf("group %v is not an %s multicast address", o.Group, o.family())
	}
	for _, p := range o.Peers {
		if p.Is6() != o.IPv6 || p.IsMulticast() || p.IsUnspecified() {
			return fmt.Errorf("peer %v is not an %s unicast address", p, o.family())
		}
	}
	if o.TTL == 0 {
		o.TTL = mostTTL
	}
	if err := o.findSource(ifi); err != nil {
		return err
	}
	if slices.Contains(o.Peers, o.Source) {
		return fmt.Errorf("peer %v is this node itself", o.Source)
	}
	return nil
}

// findSource settles the address that adverts come from. That of an IPv6 multicast is link-local (RFC 9568
// section 5.1.2.1); a unicast one is of its peers' kind.
func (o *Options) findSource(ifi *net.Interface) error {
	local, kind := o.IPv6 && (len(o.Peers) == 0 || o.Peers[0].IsLinkLocalUnicast()), o.family()
	if local {
		kind = "link-local IPv6"
	}
	all, err := addressesOf(ifi)
	if err != nil {
		return fmt.Errorf("addresses: %w", err)
	}
	var have []netip.Addr
	for _, a := range all {
		if a.Is6() == o.IPv6 && (!o.IPv6 || a.IsLinkLocalUnicast() == local) {
			have = append(have, a)
		}
	}
	if o.IPv6 {
		slices.SortFunc(have, netip.Addr.Compare) // the kernel's order begins with the newest
	}
	if o.Source.IsValid() {
		if !slices.Contains(have, o.Source) {
			return fmt.Errorf("%w: source %v is not one of the interface's %s addresses (it has %v)", ErrNoSource, o.Source, kind, have)
		}
		return nil
	}
	have = slices.DeleteFunc(have, func(a netip.Addr) bool { return slices.Contains(o.Virtual, a) })
	if len(have) == 0 {
		hint := "add one, or choose another interface"
		if local {
			hint = "see that the interface is up and IPv6 is not turned off there (net.ipv6.conf.*.disable_ipv6)"
		}
		return fmt.Errorf("%w: the interface has no %s address; %s", ErrNoSource, kind, hint)
	}
	o.Source = have[0]
	return nil
}

func (o *Options) family() string {
	if o.IPv6 {
		return "IPv6"
	}
	return "IPv4"
}

// leastTTL is what an advert from there must have left.
func (o *Options) leastTTL(from netip.Addr) int {
	if least, ok := o.MinTTL[from]; ok && len(o.Peers) > 0 {
		return int(least)
	}
	return mostTTL
}

// to is a destination as the socket wants it: link-local ones name the link.
func (o *Options) to(dst netip.Addr) *net.IPAddr {
	a := &net.IPAddr{IP: dst.AsSlice()}
	if dst.Is6() && (dst.IsLinkLocalUnicast() || dst.IsMulticast()) {
		a.Zone = o.Interface
	}
	return a
}

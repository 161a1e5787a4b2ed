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

// ErrNoSource says that the machine hasn't got the address that adverts are to come from. It may get it: a link-local
// one of IPv6 comes a moment after the cable.
var ErrNoSource = errors.New("no address to send adverts from")

// Options of a [Conn].
type Options struct {
	Interface string       // the link, for example eth0
	IPv6      bool         // which family carries the adverts; it is that of the virtual addresses
	Group     netip.Addr   // zero: 224.0.0.18 or ff02::12; not used with Peers
	Source    netip.Addr   // our address in adverts, of any interface; zero: the interface's first, of IPv6 its link-local one
	Virtual   []netip.Addr // addresses that move between nodes: not taken for the Source, nor for our own where adverts come from them
	Peers     []netip.Addr // unicast when set: adverts go to each, and are taken from these alone

	// SourceOnInterface refuses a Source of another interface. It is for a source that nobody chose:
	// that may belong to another network, and the peers' reverse path filter would drop its adverts.
	SourceOnInterface bool
	// SharedPeers says that all nodes have the same Peers, so that this node's address may be among
	// them. That one is the Source, unless another is given, and gets no adverts.
	SharedPeers bool
	// AnySource takes unicast adverts from every sender, at each address of this machine. A sender
	// that is no peer needs the lowest TTL that a peer is allowed.
	AnySource bool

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
	if slices.Contains(o.Peers, o.Source) && !o.SharedPeers {
		return fmt.Errorf("peer %v is this node itself", o.Source)
	}
	return nil
}

func (o *Options) family() string {
	if o.IPv6 {
		return "IPv6"
	}
	return "IPv4"
}

// destinations are where adverts go: to the group, or to each peer but this node.
func (o *Options) destinations() []netip.Addr {
	if len(o.Peers) == 0 {
		return []netip.Addr{o.Group}
	}
	return slices.DeleteFunc(slices.Clone(o.Peers), func(p netip.Addr) bool { return p == o.Source })
}

// leastTTL is what an advert from there must have left.
func (o *Options) leastTTL(from netip.Addr) int {
	least := mostTTL
	known := slices.Contains(o.Peers, from)
	for _, p := range o.Peers {
		if ttl, ok := o.MinTTL[p]; ok && (p == from || !known) {
			least = min(least, int(ttl))
		}
	}
	return least
}

// to is a destination as the socket wants it: link-local ones name the link.
func (o *Options) to(dst netip.Addr) *net.IPAddr {
	a := &net.IPAddr{IP: dst.AsSlice()}
	if dst.Is6() && (dst.IsLinkLocalUnicast() || dst.IsMulticast()) {
		a.Zone = o.Interface
	}
	return a
}

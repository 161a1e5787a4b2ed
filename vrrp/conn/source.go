package conn

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// findSource settles the address that adverts come from.
func (o *Options) findSource(ifi *net.Interface) error {
	have, err := addressesOf(ifi)
	if err != nil {
		return fmt.Errorf("addresses: %w", err)
	}
	have = slices.DeleteFunc(have, func(a netip.Addr) bool { return a.Is6() != o.IPv6 })
	if o.IPv6 {
		slices.SortFunc(have, netip.Addr.Compare) // the kernel's order begins with the newest
	}
	if o.Source.IsValid() {
		return o.checkSource(have)
	}
	return o.chooseSource(have)
}

// checkSource looks for a given source. A routed machine is often known by an address on lo, so any
// interface may have it. Only a link-local address of IPv6 belongs to one link, and IPv6 multicast
// must come from such an address (RFC 9568 section 5.1.2.1).
func (o *Options) checkSource(have []netip.Addr) error {
	if o.IPv6 && (len(o.Peers) == 0 || o.Source.IsLinkLocalUnicast()) {
		have = slices.DeleteFunc(have, func(a netip.Addr) bool { return !a.IsLinkLocalUnicast() })
		if !slices.Contains(have, o.Source) {
			return fmt.Errorf("%w: source %v is not one of the interface's link-local IPv6 addresses (it has %v)", ErrNoSource, o.Source, have)
		}
		return nil
	}
	if slices.Contains(have, o.Source) {
		return nil
	}
	if o.SourceOnInterface {
		return fmt.Errorf("%w: source %v is not one of the interface's %s addresses (it has %v); write each member's address on this link under unicast_addresses",
			ErrNoSource, o.Source, o.family(), have)
	}
	all, err := net.InterfaceAddrs()
	if err != nil {
		return fmt.Errorf("addresses: %w", err)
	}
	isSource := func(a net.Addr) bool { ip, _ := addrOf(a); return ip == o.Source }
	usable := o.Source.Is6() == o.IPv6 && !o.Source.IsLoopback() && !slices.Contains(o.Virtual, o.Source)
	if !usable || !slices.ContainsFunc(all, isSource) {
		return fmt.Errorf("%w: source %v is not one of the interface's %s addresses (it has %v), and no other interface can provide it",
			ErrNoSource, o.Source, o.family(), have)
	}
	return nil
}

// chooseSource takes the address at which the peers expect this node, of the interface or of lo, or
// else the interface's first. Over IPv6 that is link-local for multicast, and of its peers' kind for
// unicast.
func (o *Options) chooseSource(have []netip.Addr) error {
	have = slices.DeleteFunc(have, func(a netip.Addr) bool { return slices.Contains(o.Virtual, a) })
	if o.SharedPeers {
		var err error
		if o.Source, err = o.listedSource(have); err != nil || o.Source.IsValid() {
			return err
		}
	}
	local := o.IPv6 && (len(o.Peers) == 0 || o.Peers[0].IsLinkLocalUnicast())
	i := slices.IndexFunc(have, func(a netip.Addr) bool { return !o.IPv6 || a.IsLinkLocalUnicast() == local })
	switch {
	case i >= 0:
		o.Source = have[i]
		return nil
	case local:
		return fmt.Errorf("%w: the interface has no link-local IPv6 address; see that the interface is up and IPv6 is not turned off there (net.ipv6.conf.*.disable_ipv6)", ErrNoSource)
	}
	return fmt.Errorf("%w: the interface has no %s address; add one, or choose another interface", ErrNoSource, o.family())
}

// loopbackIndex is that of lo in every network namespace.
const loopbackIndex = 1

// listedSource finds this node among the shared peers, or returns the zero address.
func (o *Options) listedSource(have []netip.Addr) (netip.Addr, error) {
	if i := slices.IndexFunc(have, func(a netip.Addr) bool { return slices.Contains(o.Peers, a) }); i >= 0 {
		return have[i], nil
	}
	onLo, err := addressesOf(&net.Interface{Index: loopbackIndex})
	if err != nil {
		return netip.Addr{}, fmt.Errorf("addresses: %w", err)
	}
	for _, a := range o.Peers {
		if a.IsGlobalUnicast() && slices.Contains(onLo, a) && !slices.Contains(o.Virtual, a) {
			return a, nil
		}
	}
	return netip.Addr{}, nil
}

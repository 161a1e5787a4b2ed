package links

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/network/linkwatch"
)

// Link asks for one link by its name, or by an alternative one.
func (Kernel) Link(name string) (found Link, err error) {
	if name == "" || len(name) >= unix.IFNAMSIZ || strings.ContainsRune(name, 0) {
		return Link{}, nil
	}
	_, err = request(unix.RTM_GETLINK, unix.NLM_F_ACK, func(body []byte) {
		if l, is := readLink(body); is && l.HasName(name) {
			found = l
		}
	}, nl.NewIfInfomsg(unix.AF_UNSPEC), nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(name)))
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return Link{}, fmt.Errorf("state of interface %s: %w", name, err)
	}
	return found, nil
}

// HasAddress reports whether a link has an address.
func (Kernel) HasAddress(l Link, a netip.Addr) (bool, error) {
	family := unix.AF_INET6
	if a.Is4() {
		family = unix.AF_INET
	}
	has, err := search(func(found func()) (bool, error) {
		return request(unix.RTM_GETADDR, unix.NLM_F_DUMP, func(body []byte) {
			if linkwatch.ParseAddress(body) == (linkwatch.Address{Index: l.Index, IP: a}) {
				found()
			}
		}, nl.NewIfAddrmsg(family))
	})
	if err != nil {
		return false, fmt.Errorf("addresses of %s: %w", l.Name, err)
	}
	return has, nil
}

// HasPorts reports whether a bridge has a port. The kernel lists only the links of that bridge.
func (Kernel) HasPorts(bridge Link) (bool, error) {
	has, err := search(func(found func()) (bool, error) {
		return request(unix.RTM_GETLINK, unix.NLM_F_DUMP, func(body []byte) {
			if l, is := readLink(body); is && l.master == bridge.Index {
				found()
			}
		}, nl.NewIfInfomsg(unix.AF_UNSPEC), nl.NewRtAttr(unix.IFLA_MASTER, nl.Uint32Attr(uint32(bridge.Index))))
	})
	if err != nil {
		return false, fmt.Errorf("ports of %s: %w", bridge.Name, err)
	}
	return has, nil
}

var errInterrupted = errors.New("the kernel's list changed each time that it was read")

// search looks for an entry in a dump. A dump that a change interrupted may lack entries, so it
// proves only that one is there.
func search(dump func(found func()) (interrupted bool, err error)) (has bool, err error) {
	const tries = 5
	for range tries {
		interrupted, err := dump(func() { has = true })
		switch {
		case has:
			return true, nil
		case err != nil || !interrupted:
			return false, err
		}
	}
	return false, errInterrupted
}

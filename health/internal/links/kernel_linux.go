package links

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Link asks for one link by its name, or by an alternative one.
func (Kernel) Link(name string) (found Link, err error) {
	if name == "" || len(name) >= unix.IFNAMSIZ || strings.ContainsRune(name, 0) {
		return Link{}, nil
	}
	_, err = request(unix.RTM_GETLINK, unix.NLM_F_ACK, linkRequest(unix.IFLA_IFNAME, append([]byte(name), 0)), func(m syscall.NetlinkMessage) {
		if l, is := readLink(m); is && l.HasName(name) {
			found = l
		}
	})
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return Link{}, fmt.Errorf("state of interface %s: %w", name, err)
	}
	return found, nil
}

// HasAddress reports whether a link has an address.
func (Kernel) HasAddress(l Link, a netip.Addr) (bool, error) {
	body := make([]byte, unix.SizeofIfAddrmsg)
	if body[0] = unix.AF_INET6; a.Is4() {
		body[0] = unix.AF_INET
	}
	has, err := search(func(found func()) (bool, error) {
		return request(unix.RTM_GETADDR, unix.NLM_F_DUMP, body, func(m syscall.NetlinkMessage) {
			if readAddress(m) == (address{l.Index, a}) {
				found()
			}
		})
	})
	if err != nil {
		return false, fmt.Errorf("addresses of %s: %w", l.Name, err)
	}
	return has, nil
}

// HasPorts reports whether a bridge has a port. The kernel lists only the links of that bridge.
func (Kernel) HasPorts(bridge Link) (bool, error) {
	body := linkRequest(unix.IFLA_MASTER, order.AppendUint32(nil, uint32(bridge.Index)))
	has, err := search(func(found func()) (bool, error) {
		return request(unix.RTM_GETLINK, unix.NLM_F_DUMP, body, func(m syscall.NetlinkMessage) {
			if l, is := readLink(m); is && l.master == bridge.Index {
				found()
			}
		})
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

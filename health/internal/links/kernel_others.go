//go:build !linux

package links

import (
	"errors"
	"net"
	"net/netip"
	"slices"
)

// Follower asks each time on this system.
type Follower struct{ Kernel }

// Link asks for one link by its name.
func (Kernel) Link(name string) (Link, error) {
	all, err := net.Interfaces()
	for _, i := range all {
		if i.Name == name {
			return Link{
				Name: name, Index: i.Index, Hardware: i.HardwareAddr,
				Loopback: i.Flags&net.FlagLoopback != 0, Up: i.Flags&net.FlagUp != 0, Running: i.Flags&net.FlagRunning != 0,
			}, nil
		}
	}
	return Link{}, err
}

// HasAddress reports whether a link has an address.
func (Kernel) HasAddress(l Link, a netip.Addr) (bool, error) {
	all, err := (&net.Interface{Index: l.Index, Name: l.Name}).Addrs()
	return slices.ContainsFunc(all, func(has net.Addr) bool {
		n, is := has.(*net.IPNet)
		return is && n.IP.Equal(a.AsSlice())
	}), err
}

// HasPorts is never asked: no link has a Kind here.
func (Kernel) HasPorts(Link) (bool, error) { return false, errors.ErrUnsupported }

//go:build !linux

package conn

import (
	"net"
	"net/netip"
)

// addressesOf are the interface's, in the kernel's order: primary ones of IPv4 first.
func addressesOf(ifi *net.Interface) ([]netip.Addr, error) {
	list, err := ifi.Addrs()
	if err != nil {
		return nil, err
	}
	var out []netip.Addr
	for _, a := range list {
		if ip, ok := addrOf(a); ok {
			out = append(out, ip)
		}
	}
	return out, nil
}

package remote

import "net"

// At gives a node's machine one address.
func (o Options) At(ip net.IP) Options {
	o.ownAddresses = func() ([]net.Addr, error) { return []net.Addr{&net.IPNet{IP: ip}}, nil }
	return o
}

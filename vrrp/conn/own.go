package conn

import (
	"net"
	"net/netip"
	"time"
)

// ownEvery is how old the list of our own addresses may get: asking the kernel for each packet
// would cost more than the packet. Run alone reads it, so it has no lock.
const ownEvery = 10 * time.Second

// ownAddresses are the addresses of this machine, virtual ones included; of the link-local ones of IPv6, those of one link. On
// another the same address is another one: a router and a container bridge may both have fe80::1 (RFC 4007 section 6).
type ownAddresses struct {
	link int
	set  map[netip.Addr]bool
	at   time.Time
}

// has reports whether the address is this machine's. Where the kernel doesn't say, the last answer stands.
func (o *ownAddresses) has(ip netip.Addr) bool {
	if now := time.Now(); o.set == nil || now.Sub(o.at) >= ownEvery {
		o.at = now
		if list, err := net.InterfaceAddrs(); err == nil {
			o.set = make(map[netip.Addr]bool, len(list))
			for _, a := range list {
				if ip, ok := addrOf(a); ok && !(ip.Is6() && ip.IsLinkLocalUnicast()) {
					o.set[ip] = true
				}
			}
			if ifi, err := net.InterfaceByIndex(o.link); err == nil {
				here, _ := addressesOf(ifi)
				for _, ip := range here {
					o.set[ip] = true
				}
			}
		}
	}
	return o.set[ip]
}

func addrOf(a net.Addr) (netip.Addr, bool) {
	n, ok := a.(*net.IPNet)
	if !ok {
		return netip.Addr{}, false
	}
	ip, ok := netip.AddrFromSlice(n.IP)
	return ip.Unmap(), ok
}

package sockdiag

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

const diagOnlyIPv6 = 11 // INET_DIAG_SKV6ONLY

// Listener is a listening TCP socket.
type Listener struct {
	Local    netip.AddrPort
	Inode    uint32 // as /proc/PID/fd shows it
	OnlyIPv6 bool   // it has IPV6_V6ONLY
}

// Listening returns the sockets that listen on some TCP ports.
func Listening(ports ...uint16) (all []Listener, err error) {
	c, err := Dial()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	c.states = 1 << listening
	for _, family := range []byte{unix.AF_INET, unix.AF_INET6} {
		answers, err := c.conn.Execute(c.request(diagByFamily, netlink.Dump, family, unix.IPPROTO_TCP, nil))
		if err != nil {
			return nil, fmt.Errorf("list of sockets (CONFIG_INET_DIAG): %w", err)
		}
		for _, m := range answers {
			if s, whole := decode(unix.IPPROTO_TCP, m.Data); whole && slices.Contains(ports, s.Local.Port()) {
				attributes, _ := netlink.UnmarshalAttributes(m.Data[diagMessageLen:])
				only := slices.ContainsFunc(attributes, func(a netlink.Attribute) bool {
					return a.Type == diagOnlyIPv6 && len(a.Data) > 0 && a.Data[0] != 0
				})
				all = append(all, Listener{s.Local, s.Inode, only})
			}
		}
	}
	return all, nil
}

package conn

import (
	"fmt"
	"syscall"

	"golang.org/x/sys/unix"
)

// prepareFor prepares the socket before it is bound: packets of the one interface, of groups that were joined
// here, and room for a burst of them.
func prepareFor(o Options) func(network, address string, c syscall.RawConn) error {
	return func(_, _ string, c syscall.RawConn) error {
		var err error
		outer := c.Control(func(fd uintptr) { err = prepare(int(fd), o) })
		if outer != nil {
			return outer
		}
		return err
	}
}

func prepare(fd int, o Options) error {
	if err := unix.BindToDevice(fd, o.Interface); err != nil {
		return fmt.Errorf("bind to device %s: %w", o.Interface, err)
	}
	level, all := unix.IPPROTO_IP, unix.IP_MULTICAST_ALL
	if o.IPv6 {
		level, all = unix.IPPROTO_IPV6, unix.IPV6_MULTICAST_ALL
	}
	if err := unix.SetsockoptInt(fd, level, all, 0); err != nil {
		return fmt.Errorf("limit the socket to its own multicast groups: %w", err)
	}
	if unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, receive) == nil {
		return nil
	}
	// Without CAP_NET_ADMIN net.core.rmem_max caps it, without an error.
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, receive); err != nil {
		return fmt.Errorf("set receive buffer: %w", err)
	}
	return nil
}

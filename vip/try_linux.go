package vip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Try installs the guard and ends a connection in a network namespace of its own, which ends with the call: nothing of the machine is changed, but that the
// kernel may load modules. An error says what this kernel lacks, or, if it is fs.ErrPermission, that it wasn't tried. Owned guards
// can't be changed by anybody else.
func Try() (owned bool, err error) {
	onOwnThread(func() {
		if err = unix.Unshare(unix.CLONE_NEWNET); err != nil {
			err = fmt.Errorf("a network namespace to try the guard in: %w", err)
			return
		}
		var g *guard
		if g, err = dialGuard(tablePrefix+"try", true); err != nil {
			return
		}
		a := netip.AddrFrom4([4]byte{192, 0, 2, 1})
		err = errors.Join(g.install(plan{guarded: []subject{{addr: a}}}), g.close())
		if owned = g.owned; err == nil {
			err = tryDestroy()
		}
	})
	return owned, err
}

// tryDestroy connects a socket in the thread's namespace, and has the kernel destroy it.
func tryDestroy() error {
	const loopback = 1 // its index in every namespace
	if err := netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: loopback}}); err != nil {
		return fmt.Errorf("loopback interface for a trial: %w", err)
	}
	c, err := net.DialUDP("udp4", nil, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9})
	if err != nil {
		return fmt.Errorf("socket for a trial: %w", err)
	}
	defer c.Close()
	s, err := dialSockets()
	if err != nil {
		return err
	}
	defer s.close()
	n, err := s.destroy(func(a netip.Addr, _ int) bool { return a.IsLoopback() })
	if err == nil && n == 0 {
		err = errors.New("it lists no sockets")
	}
	if err != nil {
		return fmt.Errorf("the kernel can't end the connections of an address that has moved (CONFIG_INET_DIAG, CONFIG_INET_UDP_DIAG, CONFIG_INET_DIAG_DESTROY): %w", err)
	}
	return nil
}

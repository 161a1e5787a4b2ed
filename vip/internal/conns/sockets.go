package conns

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/host/sockdiag"
	"github.com/solevip/solevip/internal/network/screen"
)

// Sockets finds and destroys connected sockets, of any process.
type Sockets struct{ conn *sockdiag.Conn }

// DialSockets connects in the network namespace of the calling thread.
func DialSockets() (*Sockets, error) {
	conn, err := sockdiag.Dial()
	if err != nil {
		return nil, err
	}
	return &Sockets{conn}, nil
}

// Close closes the connection to the kernel.
func (s *Sockets) Close() error { return s.conn.Close() }

// destroy destroys every connected socket whose local address is gone, and returns their number.
func (s *Sockets) destroy(gone func(addr netip.Addr, link int) bool) (killed int, err error) {
	for _, protocol := range []byte{unix.IPPROTO_TCP, unix.IPPROTO_UDP} {
		all, unlisted := s.conn.List(protocol, func(c sockdiag.Socket) bool { return gone(c.Local.Addr(), c.Link) })
		n, failed := s.conn.Destroy(all)
		killed, err = killed+n, errors.Join(err, unlisted, failed)
	}
	return killed, err
}

// DestroyAt destroys the TCP connections at one port of some addresses.
func (s *Sockets) DestroyAt(addrs []netip.Addr, port uint16) error {
	all, err := s.at(addrs, port)
	if err == nil {
		_, err = s.conn.Destroy(all)
	}
	return err
}

// DestroyIf destroys the matching TCP connections, and returns their number.
func (s *Sockets) DestroyIf(matches func(local, remote netip.AddrPort) bool) (int, error) {
	all, err := s.conn.List(unix.IPPROTO_TCP, func(c sockdiag.Socket) bool { return matches(c.Local, c.Remote) })
	if err != nil {
		return 0, err
	}
	return s.conn.Destroy(all)
}

// Accepted lists the connections to a port that a process has open.
func (s *Sockets) Accepted(port uint16) (open []screen.Connection, err error) {
	all, err := s.conn.List(unix.IPPROTO_TCP, func(c sockdiag.Socket) bool {
		return c.Inode != 0 && (c.Local.Port() == port || c.Remote.Port() == port)
	})
	own, ours := map[netip.AddrPort]bool{}, sync.OnceValue(ownSockets)
	for _, c := range all {
		if c.Local.Port() != port && ours()[c.Inode] {
			own[c.Local] = true
		}
	}
	for _, c := range all {
		if c.Local.Port() == port {
			open = append(open, screen.Connection{From: c.Remote, Own: own[c.Remote]})
		}
	}
	return open, err
}

// ownSockets returns the inodes of this process's sockets, as far as it can read them.
func ownSockets() map[uint32]bool {
	const dir = "/proc/self/fd/"
	inodes := map[uint32]bool{}
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		var inode uint32
		target, _ := os.Readlink(dir + f.Name())
		if _, err := fmt.Sscanf(target, "socket:[%d]", &inode); err == nil {
			inodes[inode] = true
		}
	}
	return inodes
}

// handshakeTime is how long Reset waits for half-open connections, which can't be reset yet.
const handshakeTime = 10 * time.Millisecond

// Reset is like DestroyAt, but lets handshakes finish first. The caller must already have stopped
// new connections to the port.
func (s *Sockets) Reset(addrs []netip.Addr, port uint16) error {
	for began := time.Now(); ; time.Sleep(time.Millisecond) {
		all, err := s.at(addrs, port)
		if err != nil {
			return err
		}
		if time.Since(began) > handshakeTime || !slices.ContainsFunc(all, func(c sockdiag.Socket) bool { return c.HalfOpen }) {
			_, err = s.conn.Destroy(all)
			return err
		}
	}
}

// loginRequests is more than the requests of a login, even with TLS.
const loginRequests = 12

// Newcomers lists the connections at one port of some addresses that have sent no more than a login and
// a few requests. It looks in the network namespace of the calling thread.
func Newcomers(addrs []netip.Addr, port uint16) []sockdiag.Socket {
	conn, err := sockdiag.Dial()
	if err != nil {
		return nil
	}
	defer conn.Close()
	all, _ := conn.At(port) // without a list there is nothing to wait for
	return slices.DeleteFunc(all, func(c sockdiag.Socket) bool {
		return c.Closed || c.Requests >= loginRequests || !slices.Contains(addrs, c.Local.Addr())
	})
}

// CountOpen counts the connections to a port that the server has, or is about to accept.
func CountOpen(conn *sockdiag.Conn, port uint16) int {
	all, _ := conn.At(port) // without a list, no client is kept waiting
	return len(slices.DeleteFunc(all, func(c sockdiag.Socket) bool { return c.Closed }))
}

// at lists the TCP connections at one port of some addresses.
func (s *Sockets) at(addrs []netip.Addr, port uint16) ([]sockdiag.Socket, error) {
	return s.conn.List(unix.IPPROTO_TCP, func(c sockdiag.Socket) bool { return c.Local.Port() == port && slices.Contains(addrs, c.Local.Addr()) })
}

// Listeners returns the addresses that listen on a TCP port.
func Listeners(port uint16) []netip.Addr { return sockdiag.Listeners(port) }

// Try tests whether the kernel can destroy sockets. It destroys all connections on the loopback
// interface, so call it only in a temporary network namespace.
func Try() error {
	const loopback = 1 // its index in every namespace
	if err := netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: loopback}}); err != nil {
		return fmt.Errorf("loopback interface for a test: %w", err)
	}
	c, err := net.DialUDP("udp4", nil, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9})
	if err != nil {
		return fmt.Errorf("socket for a test: %w", err)
	}
	defer c.Close()
	s, err := DialSockets()
	if err != nil {
		return err
	}
	defer s.Close()
	n, err := s.destroy(func(a netip.Addr, _ int) bool { return a.IsLoopback() })
	if err == nil && n == 0 {
		err = errors.New("the kernel lists no sockets")
	}
	if err != nil {
		return fmt.Errorf("the kernel can't terminate connections to a VIP that has moved (CONFIG_INET_DIAG, CONFIG_INET_UDP_DIAG, CONFIG_INET_DIAG_DESTROY): %w", err)
	}
	return nil
}

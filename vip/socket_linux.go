package vip

import (
	"errors"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/sockdiag"
)

// sockets ends conversations. A connection outlives its address: without this it would resume, with whatever
// was written to it in between, when the address comes back.
type sockets struct {
	conn     *sockdiag.Conn
	tracking *tracking
}

func dialSockets() (*sockets, error) {
	conn, err := sockdiag.Dial()
	if err != nil {
		return nil, err
	}
	tracking, err := dialTracking()
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &sockets{conn, tracking}, nil
}

// destroy kills every connected socket whose local address is gone, and reports how many there were.
func (s *sockets) destroy(gone func(addr netip.Addr, link int) bool) (killed int, err error) {
	for _, protocol := range []byte{unix.IPPROTO_TCP, unix.IPPROTO_UDP} {
		all, unlisted := s.conn.List(protocol, func(c sockdiag.Socket) bool { return gone(c.Local.Addr(), c.Link) })
		n, failed := s.conn.Destroy(all)
		killed, err = killed+n, errors.Join(err, unlisted, failed)
	}
	return killed, err
}

// destroyAt kills the TCP connections at one port of some addresses.
func (s *sockets) destroyAt(addrs []netip.Addr, port uint16) error {
	all, err := s.at(addrs, port)
	if err == nil {
		_, err = s.conn.Destroy(all)
	}
	return err
}

// at lists the TCP connections at one port of some addresses.
func (s *sockets) at(addrs []netip.Addr, port uint16) ([]sockdiag.Socket, error) {
	return s.conn.List(unix.IPPROTO_TCP, func(c sockdiag.Socket) bool { return c.Local.Port() == port && slices.Contains(addrs, c.Local.Addr()) })
}

func (s *sockets) close() error { return errors.Join(s.conn.Close(), s.tracking.close()) }

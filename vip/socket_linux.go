package vip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Requests of linux/sock_diag.h and the layout of linux/inet_diag.h, in bytes.
const (
	diagByFamily = 20
	diagDestroy  = 21

	diagRequestLen = 56 // inet_diag_req_v2: family, protocol, ext, pad, states, id
	diagID         = 8  // the id in a request
	diagMessageID  = 4  // the id in an inet_diag_msg
	diagIDLen      = 48 // ports, addresses, interface, cookie
	diagSource     = 4  // the local address in an id
	diagTarget     = 20 // the peer's address in an id
	diagQueued     = 60 // idiag_wqueue in an inet_diag_msg
	diagLink       = 36 // the link that a socket is bound to, as those of link-local connections are; 0: none
)

// connected are the states of sockets with a peer (net/tcp_states.h). Listeners and unconnected UDP sockets stay: they hold
// no conversation, and their owners would not notice that they died.
const connected = 1<<1 | 1<<2 | 1<<3 | 1<<4 | 1<<5 | 1<<8 | 1<<9 | 1<<11 | 1<<12

// sockets ends conversations. A connection outlives its address: without this it would resume, with whatever
// was written to it in between, when the address comes back (SOCK_DESTROY, Linux 4.9).
type sockets struct {
	conn     *netlink.Conn
	tracking *tracking
}

func dialSockets() (*sockets, error) {
	conn, err := netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
	if err != nil {
		return nil, fmt.Errorf("socket diagnosis: %w", err)
	}
	tracking, err := dialTracking()
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &sockets{conn, tracking}, nil
}

// destroy kills every connected socket whose local address is gone, and reports how many there were.
func (s *sockets) destroy(gone func(addr netip.Addr, link int) bool) (int, error) {
	killed := 0
	var errs []error
	for _, protocol := range []byte{unix.IPPROTO_TCP, unix.IPPROTO_UDP} {
		for _, family := range []byte{unix.AF_INET, unix.AF_INET6} { // IPv6 sockets may carry IPv4 connections
			n, err := s.destroyOf(family, protocol, gone)
			killed += n
			if err != nil {
				errs = append(errs, err)
			}
		}
	}
	return killed, errors.Join(errs...)
}

func (s *sockets) destroyOf(family, protocol byte, gone func(netip.Addr, int) bool) (int, error) {
	all, err := s.list(family, protocol)
	if err != nil {
		return 0, err
	}
	return s.destroyEach(slices.DeleteFunc(all, func(c connection) bool { return !gone(c.local.Addr(), c.link) }))
}

// destroyAt kills the TCP connections at one port of some addresses.
func (s *sockets) destroyAt(addrs []netip.Addr, port uint16) error {
	all, err := s.at(addrs, port)
	if err == nil {
		_, err = s.destroyEach(all)
	}
	return err
}

func (s *sockets) destroyEach(all []connection) (killed int, err error) {
	for _, c := range all {
		_, err := s.conn.Execute(diagMessage(diagDestroy, netlink.Acknowledge, c.family, c.protocol, c.id))
		switch {
		case err == nil:
			killed++
		case errors.Is(err, unix.ENOENT):
		default:
			return killed, fmt.Errorf("destruction of a socket (CONFIG_INET_DIAG_DESTROY): %w", err)
		}
	}
	return killed, nil
}

// connection is a socket with a peer. Its process may have ended.
type connection struct {
	family, protocol byte
	id               []byte
	local, remote    netip.AddrPort
	link             int
	queued           uint32 // bytes that the peer has not acknowledged
}

// at lists the TCP connections at one port of some addresses.
func (s *sockets) at(addrs []netip.Addr, port uint16) ([]connection, error) {
	four, err := s.list(unix.AF_INET, unix.IPPROTO_TCP)
	if err != nil {
		return nil, err
	}
	six, err := s.list(unix.AF_INET6, unix.IPPROTO_TCP)
	elsewhere := func(c connection) bool { return c.local.Port() != port || !slices.Contains(addrs, c.local.Addr()) }
	return slices.DeleteFunc(append(four, six...), elsewhere), err
}

func (s *sockets) list(family, protocol byte) ([]connection, error) {
	answers, err := s.conn.Execute(diagMessage(diagByFamily, netlink.Dump, family, protocol, nil))
	if err != nil {
		return nil, fmt.Errorf("list of sockets (CONFIG_INET_DIAG, CONFIG_INET_UDP_DIAG): %w", err)
	}
	var all []connection
	for _, m := range answers {
		if len(m.Data) < diagQueued+4 {
			continue
		}
		id := m.Data[diagMessageID : diagMessageID+diagIDLen]
		all = append(all, connection{
			family: m.Data[0], protocol: protocol, id: id,
			local:  netip.AddrPortFrom(diagAddress(m.Data[0], id[diagSource:]), binary.BigEndian.Uint16(id)),
			remote: netip.AddrPortFrom(diagAddress(m.Data[0], id[diagTarget:]), binary.BigEndian.Uint16(id[2:])),
			link:   int(binary.NativeEndian.Uint32(id[diagLink:])), queued: binary.NativeEndian.Uint32(m.Data[diagQueued:]),
		})
	}
	return all, nil
}

func diagMessage(kind netlink.HeaderType, flags netlink.HeaderFlags, family, protocol byte, id []byte) netlink.Message {
	body := make([]byte, diagRequestLen)
	body[0], body[1] = family, protocol
	binary.NativeEndian.PutUint32(body[4:], connected)
	copy(body[diagID:], id)
	return netlink.Message{Header: netlink.Header{Type: kind, Flags: flags | netlink.Request}, Data: body}
}

func diagAddress(family byte, field []byte) netip.Addr {
	if family == unix.AF_INET {
		return netip.AddrFrom4([4]byte(field[:4]))
	}
	return netip.AddrFrom16([16]byte(field[:16])).Unmap()
}

func (s *sockets) close() error { return errors.Join(s.conn.Close(), s.tracking.close()) }

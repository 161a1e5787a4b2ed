package vip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/sockdiag"
)

// TCP doubles its pause after each segment that the guard dropped, so after a hold it would wait
// about as long again. Any segment from the client makes it send at once. A tickle provokes one: it
// is an empty segment outside the client's window, which the client must acknowledge and otherwise
// ignores (RFC 9293 section 3.10.7.4). A firewall that checks windows may drop it.

// tickler has sockets that only send. A raw socket for TCP would get a copy of every segment.
type tickler struct{ four, six int } // -1: there is none

func dialTickler() (*tickler, error) {
	const kind = unix.SOCK_RAW | unix.SOCK_NONBLOCK | unix.SOCK_CLOEXEC
	four, err := unix.Socket(unix.AF_INET, kind, unix.IPPROTO_RAW)
	if err != nil {
		return nil, fmt.Errorf("raw socket: %w", err)
	}
	t := &tickler{four, -1}
	if six, noIPv6 := unix.Socket(unix.AF_INET6, kind, unix.IPPROTO_RAW); noIPv6 == nil {
		t.six = six
	}
	return t, nil
}

// tickle has the connections at a port send what they have queued.
func (k *Kernel) tickle(addrs []netip.Addr, port uint16) error {
	all, err := k.sockets.at(addrs, port)
	for _, c := range all {
		if c.Queued == 0 {
			continue
		}
		if failed := k.tickler.send(c); err == nil {
			err = failed
		}
	}
	return err
}

func (t *tickler) send(c sockdiag.Socket) error {
	from, to := c.Local.Addr(), c.Remote.Addr()
	segment := tickleSegment(c.Local, c.Remote)
	const hops = 64
	if to.Is4() { // the kernel fills in length, identification and checksum
		header := []byte{4<<4 | ip4Header/4, 0, 0, 0, 0, 0, 0, 0, hops, unix.IPPROTO_TCP, 0, 0}
		return unix.Sendto(t.four, slices.Concat(header, from.AsSlice(), to.AsSlice(), segment), 0, &unix.SockaddrInet4{Addr: to.As4()})
	}
	header := []byte{6 << 4, 0, 0, 0, 0, tcpHeader, unix.IPPROTO_TCP, hops}
	return unix.Sendto(t.six, slices.Concat(header, from.AsSlice(), to.AsSlice(), segment), 0, &unix.SockaddrInet6{Addr: to.As16(), ZoneId: uint32(c.Link)})
}

// tickleSegment has 0 as its sequence number, its acknowledgement and its window.
func tickleSegment(from, to netip.AddrPort) []byte {
	const checksum = 16 // its offset
	segment := make([]byte, tcpHeader)
	binary.BigEndian.PutUint16(segment, from.Port())
	binary.BigEndian.PutUint16(segment[2:], to.Port())
	segment[tcpDataOffset], segment[tcpFlags] = tcpHeader/4<<4, tcpACK
	sum := uint32(unix.IPPROTO_TCP + tcpHeader) // of the pseudo-header
	for word := range slices.Chunk(slices.Concat(from.Addr().AsSlice(), to.Addr().AsSlice(), segment), 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
	}
	for sum > 0xffff {
		sum = sum&0xffff + sum>>16
	}
	binary.BigEndian.PutUint16(segment[checksum:], ^uint16(sum))
	return segment
}

func (t *tickler) close() error {
	var errs []error
	for _, fd := range []*int{&t.four, &t.six} {
		if *fd >= 0 {
			errs = append(errs, unix.Close(*fd))
			*fd = -1
		}
	}
	return errors.Join(errs...)
}

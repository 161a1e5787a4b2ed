package conns

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/host/sockdiag"
	"github.com/solevip/solevip/vip/internal/header"
	"github.com/solevip/solevip/vip/internal/subject"
)

// Tickler makes connections send their queued data at once.
//
// TCP doubles its pause after each segment that the guard dropped, so after a hold it would wait
// about as long again. Any segment from the client ends that pause, and a tickle provokes one. A
// tickle is an empty segment outside the client's window, which the client must acknowledge and
// otherwise ignores (RFC 9293 section 3.10.7.4). A firewall that checks windows may drop it.
type Tickler struct {
	sockets *Sockets
	// These raw sockets only send; one for TCP would get a copy of every segment. -1 means none.
	four, six int
}

// DialTickler opens the sockets in the network namespace of the calling thread.
func DialTickler(sockets *Sockets) (*Tickler, error) {
	const kind = unix.SOCK_RAW | unix.SOCK_NONBLOCK | unix.SOCK_CLOEXEC
	four, err := unix.Socket(unix.AF_INET, kind, unix.IPPROTO_RAW)
	if err != nil {
		return nil, fmt.Errorf("raw socket: %w", err)
	}
	t := &Tickler{sockets, four, -1}
	if six, noIPv6 := unix.Socket(unix.AF_INET6, kind, unix.IPPROTO_RAW); noIPv6 == nil {
		t.six = six
	}
	// Segments for a client that is gone stay in the buffer until ARP gives up, after 3 s. They must
	// not keep back the others.
	const buffer = 8 << 20
	for _, fd := range []int{t.four, t.six} {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, buffer) // the default serves a few such clients
	}
	return t, nil
}

// Tickle sends a tickle on each connection at a port that has data queued, if its remote end is free.
func (t *Tickler) Tickle(port uint16, free func(remote netip.AddrPort) bool) error {
	all, err := t.sockets.conn.At(port)
	for _, c := range all {
		if c.Queued == 0 || !free(c.Remote) {
			continue
		}
		if failed := t.send(c); err == nil {
			err = failed
		}
	}
	return err
}

func (t *Tickler) send(c sockdiag.Socket) error {
	var flags byte = header.ACK
	if subject.IsNodePort(c.Local.Addr()) {
		flags |= header.SYN // NAT skips a segment outside the window, unless it looks like a repeated SYN-ACK
	}
	return t.write(c.Local.Addr(), c.Remote.Addr(), c.Link, tickleSegment(c.Local, c.Remote, flags, 0), nil)
}

// TickleForeign sends a tickle on a connection that another node had, from an address that this node
// has now. The kernel answers the client's acknowledgement with a reset. A client that still
// waits for the reply to its first SYN repeats that at once instead (Linux 5.6, tcp_input.c); ack is
// then that SYN's sequence number, and otherwise 0. The link matters for link-local addresses.
//
// The tickle looks like a repeated SYN-ACK, which the client acknowledges too (RFC 5961 section
// 4.2). Netfilter on the client lets that pass whatever its window. On this node a plain tickle
// would create a tracked connection, which would make the client's next SYN from that port invalid.
func (t *Tickler) TickleForeign(local, remote netip.AddrPort, link int, ack uint32) error {
	// Without the source address, routing would skip the rules that match it.
	var source []byte
	if from := local.Addr(); from.Is4() {
		source = unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: from.As4()})
	} else {
		source = unix.PktInfo6(&unix.Inet6Pktinfo{Addr: from.As16(), Ifindex: uint32(link)})
	}
	return t.write(local.Addr(), remote.Addr(), link, tickleSegment(local, remote, header.SYN|header.ACK, ack), source)
}

func (t *Tickler) write(from, to netip.Addr, link int, segment, control []byte) error {
	const hops = 64
	if to.Is4() { // the kernel fills in length, identification and checksum
		ip := []byte{4<<4 | header.IP4Length/4, 0, 0, 0, 0, 0, 0, 0, hops, unix.IPPROTO_TCP, 0, 0}
		packet := slices.Concat(ip, from.AsSlice(), to.AsSlice(), segment)
		return unix.Sendmsg(t.four, packet, control, &unix.SockaddrInet4{Addr: to.As4()}, 0)
	}
	ip := []byte{6 << 4, 0, 0, 0, byte(len(segment) >> 8), byte(len(segment)), unix.IPPROTO_TCP, hops}
	packet := slices.Concat(ip, from.AsSlice(), to.AsSlice(), segment)
	return unix.Sendmsg(t.six, packet, control, &unix.SockaddrInet6{Addr: to.As16(), ZoneId: uint32(link)}, 0)
}

// tickleSegment builds a segment whose sequence number and window are 0.
func tickleSegment(from, to netip.AddrPort, flags byte, ack uint32) []byte {
	segment := make([]byte, header.TCPLength)
	binary.BigEndian.PutUint16(segment[header.TCPSourcePort:], from.Port())
	binary.BigEndian.PutUint16(segment[header.TCPTargetPort:], to.Port())
	binary.BigEndian.PutUint32(segment[header.TCPAcknowledgement:], ack)
	segment[header.TCPDataOffset], segment[header.TCPFlags] = header.TCPLength/4<<4, flags
	setChecksum(from.Addr(), to.Addr(), segment)
	return segment
}

func setChecksum(from, to netip.Addr, segment []byte) {
	binary.BigEndian.PutUint16(segment[header.TCPChecksum:], 0)
	rest := binary.BigEndian.AppendUint16([]byte{0, unix.IPPROTO_TCP}, uint16(len(segment)))
	covered := slices.Concat(from.AsSlice(), to.AsSlice(), rest, segment, make([]byte, len(segment)%2))
	binary.BigEndian.PutUint16(segment[header.TCPChecksum:], header.Checksum(covered))
}

// Close closes the raw sockets. It may be called again.
func (t *Tickler) Close() error {
	var errs []error
	for _, fd := range []*int{&t.four, &t.six} {
		if *fd >= 0 {
			errs = append(errs, unix.Close(*fd))
			*fd = -1
		}
	}
	return errors.Join(errs...)
}

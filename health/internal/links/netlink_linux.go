package links

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"net/netip"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// The messages are those of rtnetlink(7). They are read here because the netlink library ends a
// subscription at the first lost event, and can't say when all events so far have been read.

var order = binary.NativeEndian

// socket is a routing socket on which nothing waits: the kernel answers while it is asked, and makes
// each part of a dump while the one before is read.
type socket struct {
	fd     int
	buffer []byte
}

// open makes a socket that receives the events of some groups (RTMGRP_*).
func open(groups uint32) (*socket, error) {
	const largestPacket = 128 << 10 // a link may have 64 KiB of alternative names
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups}); err != nil {
		unix.Close(fd)
		return nil, os.NewSyscallError("bind", err)
	}
	return &socket{fd, make([]byte, largestPacket)}, nil
}

func (s *socket) close() { unix.Close(s.fd) }

// receive reads one packet, whose messages are valid until the next call. EAGAIN says that there is none.
func (s *socket) receive() ([]syscall.NetlinkMessage, error) {
	n, from, err := unix.Recvfrom(s.fd, s.buffer, unix.MSG_TRUNC)
	sender, _ := from.(*unix.SockaddrNetlink)
	switch {
	case errors.Is(err, unix.EINTR):
		return nil, nil
	case err != nil:
		return nil, os.NewSyscallError("recvfrom", err)
	case sender == nil || sender.Pid != 0: // not the kernel
		return nil, nil
	case n > len(s.buffer):
		return nil, io.ErrShortBuffer
	}
	return syscall.ParseNetlinkMessage(s.buffer[:n])
}

// request hands each message of the kernel's answer to take. It reports whether a change interrupted a dump.
func request(kind, flags uint16, body []byte, take func(syscall.NetlinkMessage)) (interrupted bool, err error) {
	s, err := open(0)
	if err != nil {
		return false, err
	}
	defer s.close()
	header := unix.NlMsghdr{Len: uint32(unix.SizeofNlMsghdr + len(body)), Type: kind, Flags: unix.NLM_F_REQUEST | flags}
	packet, err := binary.Append(nil, order, header)
	if err != nil {
		return false, err
	}
	if err := unix.Sendto(s.fd, append(packet, body...), 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return false, os.NewSyscallError("sendto", err)
	}
	for {
		messages, err := s.receive()
		if err != nil {
			return false, err
		}
		for _, m := range messages {
			interrupted = interrupted || m.Header.Flags&unix.NLM_F_DUMP_INTR != 0
			if m.Header.Type == unix.NLMSG_DONE || m.Header.Type == unix.NLMSG_ERROR {
				return interrupted, errorIn(m.Data)
			}
			take(m)
		}
	}
}

// errorIn is the error that an acknowledgement, or the end of a dump, reports.
func errorIn(body []byte) error {
	if len(body) < 4 {
		return io.ErrUnexpectedEOF
	}
	if code := int32(order.Uint32(body)); code < 0 {
		return unix.Errno(-code)
	}
	return nil
}

// linkRequest asks for the links that have an attribute.
func linkRequest(kind uint16, value []byte) []byte {
	b := order.AppendUint16(make([]byte, unix.SizeofIfInfomsg), uint16(unix.SizeofRtAttr+len(value)))
	b = append(order.AppendUint16(b, kind), value...)
	return append(b, make([]byte, aligned(len(b))-len(b))...)
}

func aligned(n int) int { return (n + unix.RTA_ALIGNTO - 1) &^ (unix.RTA_ALIGNTO - 1) }

// readLink reads a message about a link. A bridge reports on its ports with the same types and its
// own family; its RTM_DELLINK says that a port left the bridge, and not that the link is gone.
func readLink(m syscall.NetlinkMessage) (l Link, is bool) {
	if m.Header.Type != unix.RTM_NEWLINK && m.Header.Type != unix.RTM_DELLINK || len(m.Data) < unix.SizeofIfInfomsg || m.Data[0] != unix.AF_UNSPEC {
		return Link{}, false
	}
	flags := order.Uint32(m.Data[8:])
	l = Link{
		Index: int(order.Uint32(m.Data[4:])), Loopback: flags&unix.IFF_LOOPBACK != 0,
		Up: flags&unix.IFF_UP != 0, Running: flags&unix.IFF_RUNNING != 0,
	}
	const dormant = 5 // IF_OPER_DORMANT
	for kind, value := range attributes(m.Data[unix.SizeofIfInfomsg:]) {
		switch {
		case kind == unix.IFLA_WIRELESS: // news of the radio, which lack most of the link
			return Link{}, false
		case kind == unix.IFLA_IFNAME:
			l.Name = unix.ByteSliceToString(value)
		case kind == unix.IFLA_ADDRESS:
			l.Hardware = bytes.Clone(value)
		case kind == unix.IFLA_OPERSTATE && len(value) == 1:
			l.Dormant = value[0] == dormant
		case kind == unix.IFLA_MASTER && len(value) == 4:
			l.master = int(order.Uint32(value))
		case kind == unix.IFLA_LINKINFO:
			l.Kind = readKind(value)
		case kind == unix.IFLA_PROP_LIST:
			l.AltNames = readAltNames(value)
		}
	}
	return l, l.Name != ""
}

func readKind(info []byte) string {
	for kind, value := range attributes(info) {
		if kind == unix.IFLA_INFO_KIND {
			return unix.ByteSliceToString(value)
		}
	}
	return ""
}

func readAltNames(properties []byte) (names []string) {
	for kind, value := range attributes(properties) {
		if kind == unix.IFLA_ALT_IFNAME {
			names = append(names, unix.ByteSliceToString(value))
		}
	}
	return names
}

// address is an IP address on a link.
type address struct {
	index int
	ip    netip.Addr
}

// readAddress reads a message about an address. Any other message gives the zero value.
func readAddress(m syscall.NetlinkMessage) (a address) {
	if m.Header.Type != unix.RTM_NEWADDR && m.Header.Type != unix.RTM_DELADDR || len(m.Data) < unix.SizeofIfAddrmsg {
		return a
	}
	a.index = int(order.Uint32(m.Data[4:]))
	for kind, value := range attributes(m.Data[unix.SizeofIfAddrmsg:]) {
		// Beside IFA_LOCAL, IFA_ADDRESS is the peer's.
		if kind == unix.IFA_LOCAL || kind == unix.IFA_ADDRESS && !a.ip.IsValid() {
			a.ip, _ = netip.AddrFromSlice(value)
		}
	}
	return a
}

func attributes(b []byte) iter.Seq2[uint16, []byte] {
	return func(yield func(uint16, []byte) bool) {
		for len(b) >= unix.SizeofRtAttr {
			length, kind := int(order.Uint16(b)), order.Uint16(b[2:])&^unix.NLA_F_NESTED
			if length < unix.SizeofRtAttr || length > len(b) || !yield(kind, b[unix.SizeofRtAttr:length]) {
				return
			}
			b = b[min(len(b), aligned(length)):]
		}
	}
}

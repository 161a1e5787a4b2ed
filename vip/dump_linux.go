package vip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"golang.org/x/sys/unix"
)

// answers reads what the kernel answers on a netlink socket, into one buffer that is used again.
// Thousands of addresses are read at every beat, and the libraries allocate for each of them.
//
// The kernel answers while it is asked, and makes each part of a dump while the one before is read.
// So nothing here waits.
type answers struct {
	buffer []byte
	seq    uint32 // of the last request
}

// largestAnswer is the size of the largest part of a dump. The kernel walks a set from its beginning
// for each part, so large parts are much cheaper.
const largestAnswer = 32 << 10

// read hands each message to take, until take reports the last. A body is valid during that call.
func (a *answers) read(fd int, take func(h unix.NlMsghdr, body []byte) (last bool)) error {
	if a.buffer == nil {
		a.buffer = make([]byte, largestAnswer)
	}
	for order := binary.NativeEndian; ; {
		n, _, err := unix.Recvfrom(fd, a.buffer, unix.MSG_DONTWAIT|unix.MSG_TRUNC)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return fmt.Errorf("netlink answer: %w", err)
		case n > len(a.buffer):
			return fmt.Errorf("netlink answer of %d bytes: %w", n, io.ErrShortBuffer)
		}
		for b := a.buffer[:n]; len(b) >= unix.SizeofNlMsghdr; {
			h := unix.NlMsghdr{Len: order.Uint32(b), Type: order.Uint16(b[4:]), Flags: order.Uint16(b[6:]), Seq: order.Uint32(b[8:])}
			if h.Len < unix.SizeofNlMsghdr || h.Len > uint32(len(b)) {
				return fmt.Errorf("netlink answer: %w", io.ErrUnexpectedEOF)
			}
			if take(h, b[unix.SizeofNlMsghdr:h.Len]) {
				return nil
			}
			b = b[min(len(b), int(h.Len+unix.NLMSG_ALIGNTO-1)&^(unix.NLMSG_ALIGNTO-1)):]
		}
	}
}

// dump asks for a list and hands each entry to found. It reports whether the list changed meanwhile.
func (a *answers) dump(fd int, kind uint16, request []byte, found func(body []byte)) (changed bool, err error) {
	a.seq++
	header := unix.NlMsghdr{Len: uint32(unix.SizeofNlMsghdr + len(request)), Type: kind, Flags: unix.NLM_F_REQUEST | unix.NLM_F_DUMP, Seq: a.seq}
	packet, err := binary.Append(nil, binary.NativeEndian, header)
	if err == nil {
		err = unix.Sendto(fd, append(packet, request...), 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK})
	}
	if err != nil {
		return false, fmt.Errorf("netlink send: %w", err)
	}
	var refused error
	err = a.read(fd, func(h unix.NlMsghdr, body []byte) bool {
		if h.Seq != a.seq {
			return false // left over from an earlier request
		}
		changed = changed || h.Flags&unix.NLM_F_DUMP_INTR != 0
		if h.Type == unix.NLMSG_DONE || h.Type == unix.NLMSG_ERROR {
			refused = errorIn(body)
			return true
		}
		found(body)
		return false
	})
	return changed, errors.Join(err, refused)
}

// errorIn is the error that an acknowledgement, or the end of a dump, reports.
func errorIn(body []byte) error {
	if len(body) < 4 {
		return io.ErrUnexpectedEOF
	}
	if code := int32(binary.NativeEndian.Uint32(body)); code < 0 {
		return unix.Errno(-code)
	}
	return nil
}

package nlraw

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"golang.org/x/sys/unix"
)

// Session numbers the requests on one socket, and reads the replies into a buffer that it reuses.
// The zero value is ready. It is not safe for concurrent use.
//
// No method blocks. The kernel replies during the send call, and it prepares each part of a dump
// during the read of the previous part.
type Session struct {
	buffer []byte
	seq    uint32 // of the last request
}

// maxReply is the largest part of a dump, in bytes. The kernel walks a set from its start for each
// part, so large parts are much cheaper.
const maxReply = 32 << 10

// NextSeq reserves the sequence number for a request.
func (s *Session) NextSeq() uint32 {
	s.seq++
	return s.seq
}

// Dump requests a list and passes each entry to found, which must not keep the body. It reports
// whether the list changed during the dump.
func (s *Session) Dump(fd int, kind uint16, request []byte, found func(body []byte)) (changed bool, err error) {
	s.seq++
	header := unix.NlMsghdr{Len: uint32(unix.SizeofNlMsghdr + len(request)), Type: kind, Flags: unix.NLM_F_REQUEST | unix.NLM_F_DUMP, Seq: s.seq}
	packet, err := binary.Append(nil, binary.NativeEndian, header)
	if err == nil {
		err = unix.Sendto(fd, append(packet, request...), 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK})
	}
	if err != nil {
		return false, fmt.Errorf("netlink send: %w", err)
	}
	var refused error
	err = s.read(fd, func(h unix.NlMsghdr, body []byte) bool {
		if h.Seq != s.seq {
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

// Results returns the outcome of each of the last count requests. The last one must have asked for
// an acknowledgement; the others need not. The kernel handles requests in order and reports each
// failure, so a request without a report has succeeded.
func (s *Session) Results(fd, count int) []error {
	first, errs := s.seq-uint32(count)+1, make([]error, count)
	err := s.read(fd, func(h unix.NlMsghdr, body []byte) bool {
		if h.Type != unix.NLMSG_ERROR || h.Seq-first >= uint32(count) {
			return false // left over from an earlier packet
		}
		errs[h.Seq-first] = errorIn(body)
		return h.Seq == s.seq
	})
	if err != nil { // a report may be lost, so nothing is known to have succeeded
		return slices.Repeat([]error{err}, count)
	}
	return errs
}

// read passes each message to take, until take returns true. A body is valid only during that call.
func (s *Session) read(fd int, take func(h unix.NlMsghdr, body []byte) (last bool)) error {
	if s.buffer == nil {
		s.buffer = make([]byte, maxReply)
	}
	for order := binary.NativeEndian; ; {
		n, _, err := unix.Recvfrom(fd, s.buffer, unix.MSG_DONTWAIT|unix.MSG_TRUNC)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return fmt.Errorf("netlink answer: %w", err)
		case n > len(s.buffer):
			return fmt.Errorf("netlink answer of %d bytes: %w", n, io.ErrShortBuffer)
		}
		for b := s.buffer[:n]; len(b) >= unix.SizeofNlMsghdr; {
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

// errorIn returns the error in an acknowledgement, or in the last message of a dump.
func errorIn(body []byte) error {
	if len(body) < 4 {
		return io.ErrUnexpectedEOF
	}
	if code := int32(binary.NativeEndian.Uint32(body)); code < 0 {
		return unix.Errno(-code)
	}
	return nil
}

// AppendAttr appends an attribute to b. The function value appends the payload.
func AppendAttr(b []byte, kind uint16, value func([]byte) []byte) []byte {
	at := len(b)
	b = value(append(b, 0, 0, 0, 0))
	binary.NativeEndian.PutUint16(b[at:], uint16(len(b)-at))
	binary.NativeEndian.PutUint16(b[at+2:], kind)
	for len(b)%unix.NLA_ALIGNTO != 0 {
		b = append(b, 0)
	}
	return b
}

// Attrs iterates over the attributes of a message, or of a nested attribute. It stops at the first
// malformed one.
func Attrs(b []byte) iter.Seq2[uint16, []byte] {
	return func(yield func(uint16, []byte) bool) {
		for len(b) >= unix.SizeofNlAttr {
			length, kind := int(binary.NativeEndian.Uint16(b)), binary.NativeEndian.Uint16(b[2:])&^(unix.NLA_F_NESTED|unix.NLA_F_NET_BYTEORDER)
			if length < unix.SizeofNlAttr || length > len(b) || !yield(kind, b[unix.SizeofNlAttr:length]) {
				return
			}
			b = b[min(len(b), (length+unix.NLA_ALIGNTO-1)&^(unix.NLA_ALIGNTO-1)):]
		}
	}
}

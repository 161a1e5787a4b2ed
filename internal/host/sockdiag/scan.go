package sockdiag

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// unfinished are the states in which a peer may still wait for data: ESTABLISHED, FIN_WAIT1,
// CLOSE_WAIT, LAST_ACK and CLOSING.
const unfinished = 1<<1 | 1<<4 | 1<<8 | 1<<9 | 1<<11

// Scanner lists only the addresses of TCP connections. Unlike [Conn.List] it allocates nothing for
// them, so it can run every second on a busy server. It is not safe for concurrent use.
type Scanner struct {
	fd       int
	sequence uint32
	counters *os.File // /proc/net/snmp; nil if that can't be opened
	buffer   []byte
}

// NewScanner connects in the network namespace of the calling thread.
func NewScanner() (*Scanner, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return nil, fmt.Errorf("socket diagnosis: %w", err)
	}
	counters, _ := os.Open("/proc/thread-self/net/snmp")
	const longestReply = 32 << 10 // netlink_recvmsg
	return &Scanner{fd: fd, counters: counters, buffer: make([]byte, longestReply)}, nil
}

// Close closes the socket. It may be called again.
func (s *Scanner) Close() error {
	if s.fd < 0 {
		return nil
	}
	fd := s.fd
	s.fd = -1
	s.counters.Close()
	return unix.Close(fd)
}

// Opened returns a text that changes whenever a TCP connection is opened, or "" if it can't tell.
func (s *Scanner) Opened() string {
	n, _ := s.counters.ReadAt(s.buffer, 0)
	_, tcp, _ := bytes.Cut(s.buffer[:n], []byte("\nTcp:"))
	names, values, _ := strings.Cut(string(tcp), "\nTcp:")
	i, counts := slices.Index(strings.Fields(names), "ActiveOpens"), strings.Fields(values)
	if i < 0 || i+1 >= len(counts) {
		return ""
	}
	return counts[i] + " " + counts[i+1] // PassiveOpens follows (RFC 1213)
}

// Scan calls each for every TCP connection whose peer may wait for data.
func (s *Scanner) Scan(each func(local, remote netip.AddrPort)) error {
	for _, family := range []byte{unix.AF_INET, unix.AF_INET6} { // IPv6 sockets may carry IPv4 connections
		if err := s.scan(family, each); err != nil {
			return fmt.Errorf("list of sockets (CONFIG_INET_DIAG): %w", err)
		}
	}
	return nil
}

func (s *Scanner) scan(family byte, each func(local, remote netip.AddrPort)) error {
	const kind, flags, sequence = 4, 6, 8 // offsets in a struct nlmsghdr
	order := binary.NativeEndian
	s.sequence++
	request := make([]byte, unix.NLMSG_HDRLEN+diagRequestLen)
	order.PutUint32(request, uint32(len(request)))
	order.PutUint16(request[kind:], diagByFamily)
	order.PutUint16(request[flags:], unix.NLM_F_REQUEST|unix.NLM_F_DUMP)
	order.PutUint32(request[sequence:], s.sequence)
	body := request[unix.NLMSG_HDRLEN:]
	body[0], body[1] = family, unix.IPPROTO_TCP
	order.PutUint32(body[4:], unfinished)
	if _, err := unix.Write(s.fd, request); err != nil {
		return err
	}
	for {
		n, err := unix.Read(s.fd, s.buffer)
		if errors.Is(err, unix.EINTR) {
			continue
		} else if err != nil {
			return err
		}
		for rest := s.buffer[:n]; len(rest) >= unix.NLMSG_HDRLEN; {
			length := int(order.Uint32(rest))
			if length < unix.NLMSG_HDRLEN+4 || length > len(rest) {
				return errors.New("truncated reply")
			}
			body := rest[unix.NLMSG_HDRLEN:length]
			switch is := order.Uint16(rest[kind:]); {
			case order.Uint32(rest[sequence:]) != s.sequence: // left over from a scan that failed
			case is == unix.NLMSG_DONE || is == unix.NLMSG_ERROR:
				if code := int32(order.Uint32(body)); code < 0 {
					return unix.Errno(-code)
				}
				return nil
			case len(body) >= diagMessageLen:
				each(ends(body))
			}
			rest = rest[min((length+3)&^3, len(rest)):]
		}
	}
}

// ends decodes the addresses of an inet_diag_msg.
func ends(message []byte) (local, remote netip.AddrPort) {
	family, id := message[0], message[diagMessageID:]
	return netip.AddrPortFrom(address(family, id[diagSource:]), binary.BigEndian.Uint16(id)),
		netip.AddrPortFrom(address(family, id[diagTarget:]), binary.BigEndian.Uint16(id[2:]))
}

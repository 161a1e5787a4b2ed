package neighbour

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/socket"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/header"
)

// Sender sends Ethernet frames on any link, through one unbound socket. That socket costs nothing
// to keep, and survives links that come and go. A socket for each burst would wait for the kernel's
// grace period at each close.
type Sender struct{ fd int }

const sendTimeout = 200 * time.Millisecond // for a link whose queue doesn't move

// DialSender opens the socket in the network namespace of the calling thread.
func DialSender() (*Sender, error) {
	// With protocol 0 the socket receives nothing.
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("packet socket: %w", err)
	}
	timeout := unix.NsecToTimeval(sendTimeout.Nanoseconds())
	if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_SNDTIMEO, &timeout); err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("packet socket: %w", err)
	}
	return &Sender{fd}, nil
}

// Send sends a frame on the link with this index. It is safe for concurrent use.
func (s *Sender) Send(index int, frame []byte) error {
	for {
		err := unix.Sendto(s.fd, frame, 0, &unix.SockaddrLinklayer{Ifindex: index})
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// Close closes the socket. It may be called again.
func (s *Sender) Close() error {
	if s.fd < 0 {
		return nil
	}
	fd := s.fd
	s.fd = -1 // the kernel may reuse the number as soon as it is closed
	return unix.Close(fd)
}

// listenARP opens a socket for ARP replies and announcements on all links. A large network is full
// of other hosts' requests; a filter drops them in the kernel, so they don't wake the daemon.
func listenARP() (*socket.Conn, error) {
	const (
		drop   = 0
		accept = 0xffff
	)
	filter, err := bpf.Assemble([]bpf.Instruction{
		bpf.LoadAbsolute{Off: header.ARPSender, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: 0, SkipTrue: 5}, // a probe has no sender address
		bpf.TAX{},
		bpf.LoadAbsolute{Off: header.ARPTarget, Size: 4},
		bpf.JumpIfX{Cond: bpf.JumpEqual, SkipTrue: 3},
		bpf.LoadAbsolute{Off: header.ARPOperation, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: uint32(arp.OperationReply), SkipTrue: 1},
		bpf.RetConstant{Val: drop},
		bpf.RetConstant{Val: accept},
	})
	if err != nil {
		return nil, err
	}
	// The socket gets its protocol only when it is bound, so it receives nothing unfiltered.
	c, err := socket.Socket(unix.AF_PACKET, unix.SOCK_DGRAM, 0, "arp", nil)
	if err != nil {
		return nil, err
	}
	err = c.SetBPF(filter)
	if err == nil {
		err = c.Bind(&unix.SockaddrLinklayer{Protocol: networkOrder(unix.ETH_P_ARP)})
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func networkOrder(v uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, v))
}

// listenAdvertisements opens a socket for neighbour advertisements on all links.
func listenAdvertisements() (*socket.Conn, error) {
	c, err := socket.Socket(unix.AF_INET6, unix.SOCK_RAW, unix.IPPROTO_ICMPV6, "icmp6", nil)
	if err != nil {
		return nil, err
	}
	const filterOption = 1 // ICMPV6_FILTER
	err = errors.Join(
		c.SetsockoptICMPv6Filter(unix.IPPROTO_ICMPV6, filterOption, header.OnlyICMP6(header.NeighbourAdvertise)),
		c.SetsockoptInt(unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1),
		c.SetsockoptInt(unix.IPPROTO_IPV6, unix.IPV6_RECVHOPLIMIT, 1),
	)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// readControl returns the link and the hop limit of a received message.
func readControl(control []byte) (index, hops int) {
	messages, err := unix.ParseSocketControlMessage(control)
	if err != nil {
		return 0, 0
	}
	for _, m := range messages {
		switch {
		case m.Header.Level != unix.IPPROTO_IPV6:
		case m.Header.Type == unix.IPV6_PKTINFO && len(m.Data) >= 20:
			index = int(binary.NativeEndian.Uint32(m.Data[16:])) // in6_pktinfo.ipi6_ifindex
		case m.Header.Type == unix.IPV6_HOPLIMIT && len(m.Data) >= 4:
			hops = int(binary.NativeEndian.Uint32(m.Data))
		}
	}
	return index, hops
}

package conn

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vrrp"
)

// SendAs sends adverts by multicast with a MAC address that isn't the interface's as the source: that of their virtual router,
// so that switches know where it is (RFC 9568 section 7.2). It needs [Options.Frames].
func (c *Conn) SendAs(mac net.HardwareAddr, adverts ...vrrp.Advert) error {
	if c.frames == nil || len(c.opts.Peers) > 0 {
		return errors.New("send adverts with a virtual MAC: the socket wasn't opened for it")
	}
	var wrong []error
	for _, a := range adverts {
		body, err := a.Marshal(c.opts.Source, c.opts.Group)
		if err == nil {
			err = c.frames.send(c.index, frame(mac, c.opts.Source, c.opts.Group, body))
		}
		switch {
		case err == nil:
			c.sent.Add(1)
		case errors.Is(err, syscall.EMSGSIZE): // only the kernel can send it in fragments
			wrong = append(wrong, c.Send(a))
		default:
			wrong = append(wrong, fmt.Errorf("send advert from %v: %w", mac, err))
		}
	}
	return errors.Join(wrong...)
}

const (
	etherIPv4, etherIPv6 = 0x0800, 0x86dd
	protocol             = 112
	header4              = 20 // bytes of an IPv4 header without options
)

// frame is a multicast packet with all of its headers.
func frame(mac net.HardwareAddr, src, group netip.Addr, body []byte) []byte {
	b := append(multicastMAC(group), mac...)
	if src.Is6() {
		b = binary.BigEndian.AppendUint16(b, etherIPv6)
		b = binary.BigEndian.AppendUint32(b, ipv6.Version<<28|control<<20)
		b = binary.BigEndian.AppendUint16(b, uint16(len(body)))
		b = append(b, protocol, mostTTL)
	} else {
		b = binary.BigEndian.AppendUint16(b, etherIPv4)
		h := []byte{ipv4.Version<<4 | header4/4, control, 0, 0, 0, 0, 0, 0, mostTTL, protocol, 0, 0}
		binary.BigEndian.PutUint16(h[2:], uint16(header4+len(body)))
		binary.BigEndian.PutUint16(h[10:], headerSum(append(append(h[:len(h):len(h)], src.AsSlice()...), group.AsSlice()...)))
		b = append(b, h...)
	}
	return append(append(append(b, src.AsSlice()...), group.AsSlice()...), body...)
}

// multicastMAC is the group's (RFC 1112 section 6.4, RFC 2464 section 7).
func multicastMAC(group netip.Addr) []byte {
	if group.Is6() {
		a := group.As16()
		return append([]byte{0x33, 0x33}, a[12:]...)
	}
	a := group.As4()
	return []byte{0x01, 0x00, 0x5e, a[1] & 0x7f, a[2], a[3]}
}

// headerSum is the checksum of an IPv4 header in which it is zero (RFC 791 section 3.1).
func headerSum(h []byte) uint16 {
	sum := uint32(0)
	for i := 0; i < len(h); i += 2 {
		sum += uint32(binary.BigEndian.Uint16(h[i:]))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}

// frames is a packet socket that sends on any interface and receives nothing.
type frames struct{ fd int }

func openFrames() (*frames, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("packet socket: %w", err)
	}
	return &frames{fd}, nil
}

func (f *frames) send(index int, frame []byte) error {
	for {
		err := unix.Sendto(f.fd, frame, 0, &unix.SockaddrLinklayer{Ifindex: index})
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

func (f *frames) close() error { return unix.Close(f.fd) }

package health

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"time"
)

// Source is where a probe's packets come from. The zero value leaves it to the kernel.
type Source struct {
	Address   netip.Addr
	Interface string
	Mark      uint32 // firewall mark
}

func (s Source) dialer(network string) *net.Dialer {
	d := &net.Dialer{Control: s.control}
	switch local := netip.AddrPortFrom(s.Address, 0); {
	case !s.Address.IsValid():
	case network == "udp":
		d.LocalAddr = net.UDPAddrFromAddrPort(local)
	default:
		d.LocalAddr = net.TCPAddrFromAddrPort(local)
	}
	return d
}

// converse connects and runs talk, whose reads and writes fail when ctx ends.
func (s Source) converse(ctx context.Context, network, address string, talk func(net.Conn) error) error {
	c, err := s.dialer(network).DialContext(ctx, network, address)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.SetDeadline(time.Now()) })()
	err = talk(c)
	if op, ok := errors.AsType[*net.OpError](err); ok {
		op.Source = nil // its port would make the same failure read differently each time
	}
	return err
}

// TCPFrom is [TCP] with a source.
type TCPFrom struct {
	Address string
	From    Source
}

func (p TCPFrom) Probe(ctx context.Context) error {
	return p.From.converse(ctx, "tcp", p.Address, func(net.Conn) error { return nil })
}

func (s Source) control(_, _ string, c syscall.RawConn) error {
	var errBind, errMark error
	err := c.Control(func(fd uintptr) {
		if s.Interface != "" {
			errBind = syscall.BindToDevice(int(fd), s.Interface)
		}
		if s.Mark != 0 {
			errMark = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_MARK, int(s.Mark))
		}
	})
	return errors.Join(err, errBind, errMark)
}

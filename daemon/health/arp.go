package health

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/packet"

	"github.com/solevip/solevip/daemon/health/internal/links"
)

// ARP is good while a machine on the interface's link has an IPv4 address, whether or not it answers pings.
type ARP struct {
	Address   netip.Addr
	Interface string
}

const hardwareLength = 6 // of an Ethernet address

// Probe asks who has the address until somebody answers. It doesn't use [arp.Client], which refuses
// an interface without an IPv4 address.
func (p ARP) Probe(ctx context.Context) error {
	l, err := links.Kernel{}.Link(p.Interface)
	if err != nil {
		return unanswered{err}
	}
	if !l.Exists() {
		return Interface{p.Interface}.judge(l)
	}
	i := &net.Interface{Index: l.Index, Name: l.Name, HardwareAddr: l.Hardware}
	if len(i.HardwareAddr) != hardwareLength {
		return fmt.Errorf("interface %s has no Ethernet address", p.Interface)
	}
	request, err := p.encodeRequest(i)
	if err != nil {
		return fmt.Errorf("ARP request for %v: %w", p.Address, err)
	}
	conn, err := packet.Listen(i, packet.Datagram, syscall.ETH_P_ARP, nil)
	if err != nil {
		return fmt.Errorf("socket for ARP: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	broadcast := &packet.Addr{HardwareAddr: bytes.Repeat([]byte{0xff}, hardwareLength)}
	for ctx.Err() == nil {
		if _, err := conn.WriteTo(request, broadcast); err != nil && ctx.Err() == nil {
			if errno, is := errors.AsType[syscall.Errno](err); is {
				err = errno
			}
			return no("interface %s: %v", p.Interface, err)
		}
		if p.awaitReply(ctx, conn) {
			return nil
		}
	}
	return no("%v is not responding to ARP on %s", p.Address, p.Interface)
}

func (p ARP) encodeRequest(i *net.Interface) ([]byte, error) {
	unknown := make(net.HardwareAddr, hardwareLength)
	request, err := arp.NewPacket(arp.OperationRequest, i.HardwareAddr, p.sender(i), unknown, p.Address)
	if err != nil {
		return nil, err
	}
	return request.MarshalBinary()
}

// sender is the interface's address in the network of the other machine, so never a /32, which may
// be a VIP. Without one it is 0.0.0.0, which machines answer too (RFC 5227).
func (p ARP) sender(i *net.Interface) netip.Addr {
	all, _ := i.Addrs()
	for _, a := range all {
		if own, err := netip.ParsePrefix(a.String()); err == nil && own.Contains(p.Address) {
			return own.Addr()
		}
	}
	return netip.IPv4Unspecified()
}

// awaitReply reports whether the machine replies before it is time to ask again.
func (p ARP) awaitReply(ctx context.Context, conn *packet.Conn) bool {
	conn.SetReadDeadline(time.Now().Add(pingAgain))
	for buffer := make([]byte, 128); ctx.Err() == nil; {
		n, _, err := conn.ReadFrom(buffer)
		var reply arp.Packet
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			return false
		case err != nil || reply.UnmarshalBinary(buffer[:n]) != nil:
		case reply.Operation == arp.OperationReply && reply.SenderIP == p.Address:
			return true
		}
	}
	return false
}

package health

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/solevip/solevip/health/internal/links"
)

// Probe asks who has the address until somebody answers. The socket is bound to the interface, so nobody elsewhere is heard.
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
	protocol := binary.NativeEndian.Uint16([]byte{syscall.ETH_P_ARP >> 8, syscall.ETH_P_ARP & 0xff})
	fd, err := syscall.Socket(syscall.AF_PACKET, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC|syscall.SOCK_NONBLOCK, 0) // hears nothing before it is bound
	if err != nil {
		return fmt.Errorf("socket for ARP: %w", os.NewSyscallError("socket", err))
	}
	f := os.NewFile(uintptr(fd), "arp")
	defer f.Close()
	if err := syscall.Bind(fd, &syscall.SockaddrLinklayer{Protocol: protocol, Ifindex: i.Index}); err != nil {
		return fmt.Errorf("socket for ARP: %w", os.NewSyscallError("bind", err))
	}
	stop := context.AfterFunc(ctx, func() { f.SetReadDeadline(time.Now()) })
	defer stop()
	everybody := &syscall.SockaddrLinklayer{Protocol: protocol, Ifindex: i.Index, Halen: hardwareLength}
	copy(everybody.Addr[:], bytes.Repeat([]byte{0xff}, hardwareLength))
	question, answer := p.question(i), make([]byte, 128)
	for ctx.Err() == nil {
		if err := syscall.Sendto(fd, question, 0, everybody); err != nil {
			return no("interface %s: %v", p.Interface, err)
		}
		for again := time.Now().Add(pingAgain); time.Now().Before(again) && ctx.Err() == nil; {
			f.SetReadDeadline(again)
			if ctx.Err() != nil {
				break
			}
			if n, err := f.Read(answer); err == nil && p.answers(answer[:n]) {
				return nil
			}
		}
	}
	return no("%v is not responding to ARP on %s", p.Address, p.Interface)
}

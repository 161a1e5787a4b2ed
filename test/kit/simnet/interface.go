package simnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vrrp"
)

var multicastGroup = netip.MustParseAddr("224.0.0.18")

// Interface connects one daemon to a network. It implements daemon.Kernel and daemon.Link.
type Interface struct {
	Network Network
	Addr    netip.Addr
	Clock   func() time.Duration // the clock of the permits
}

// Bind keeps the VIP up until the permit expires, as the guard does in a real kernel.
func (i *Interface) Bind(permits ...claim.Permit) error {
	for _, p := range permits {
		now := i.Clock()
		if !p.Valid(now) {
			return fmt.Errorf("%v has expired", p)
		}
		if err := i.Network.AddVIP(i.Addr, p.Until()-now); err != nil {
			return err
		}
	}
	return nil
}

// Unbind takes the VIP down, if its group is named.
func (i *Interface) Unbind(groups ...string) error {
	if len(groups) == 0 {
		return nil
	}
	return i.Network.RemoveVIP(i.Addr)
}

// WatchesAll is false, so that the daemon also reconciles by the clock.
func (i *Interface) WatchesAll() bool { return false }

// Survey finds nothing wrong with the network.
func (i *Interface) Survey() ([]string, map[string][]problem.Problem, error) { return nil, nil, nil }

// Sweep removes the VIP of an earlier process, unless it is up and is to be kept.
func (i *Interface) Sweep(keep []string) ([]string, error) {
	if up, _ := i.Network.Answers(i.Addr); up && len(keep) > 0 {
		return keep, nil
	}
	return nil, i.Network.RemoveVIP(i.Addr)
}

// Reconcile repairs nothing, because no other program changes this interface.
func (*Interface) Reconcile() ([]string, error) { return nil, nil }

// Changed never sends, for the same reason.
func (*Interface) Changed(context.Context) <-chan struct{} { return nil }

// Announce does nothing, because this network has no ARP caches.
func (*Interface) Announce(context.Context, ...string) error { return nil }

// Send implements daemon.Link.
func (i *Interface) Send(adverts ...vrrp.Advert) (err error) {
	for _, advert := range adverts {
		err = errors.Join(err, i.send(advert))
	}
	return err
}

// Follow reports nothing, because the address never changes.
func (i *Interface) Follow(context.Context, func(netip.Addr, error)) {}

// send delivers an advertisement to every other node: the source address, then the VRRP packet.
func (i *Interface) send(a vrrp.Advert) error {
	if _, err := os.Stat(i.Network.firewallFile()); err == nil {
		return nil
	}
	packet, err := a.Marshal(i.Addr, multicastGroup)
	if err != nil {
		return err
	}
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC|syscall.SOCK_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer syscall.Close(fd)
	sockets, err := filepath.Glob(filepath.Join(i.Network.Dir, "*.vrrp"))
	for _, to := range sockets {
		if to != i.socket() {
			// A dead or frozen node loses the packet.
			_ = syscall.Sendto(fd, append(i.Addr.AsSlice(), packet...), 0, &syscall.SockaddrUnix{Name: to})
		}
	}
	return err
}

// Run delivers the other nodes' advertisements until ctx ends.
func (i *Interface) Run(ctx context.Context, deliver func(vrrp.Heard)) error {
	if err := ignoreMissing(os.Remove(i.socket())); err != nil {
		return err
	}
	conn, err := net.ListenPacket("unixgram", i.socket())
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	buf := make([]byte, 1500)
	for {
		n, _, err := conn.ReadFrom(buf)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return err
		case n < net.IPv4len:
			continue
		}
		from := netip.AddrFrom4([4]byte(buf))
		if a, err := vrrp.Parse(buf[net.IPv4len:n], from, multicastGroup); err == nil {
			deliver(vrrp.Heard{Advert: a, From: from, To: multicastGroup})
		}
	}
}

func (i *Interface) socket() string { return filepath.Join(i.Network.Dir, i.Addr.String()+".vrrp") }

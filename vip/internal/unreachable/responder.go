package unreachable

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"

	"github.com/mdlayher/socket"
	"golang.org/x/sys/unix"
	"golang.org/x/time/rate"
)

// mostPerSecond keeps a flood from taking the daemon's time. Clients beyond it wait for TCP.
const mostPerSecond = 10000

// Start answers connection attempts to a port of some addresses until ctx ends, in the network
// namespace of the calling thread. Its goroutines are added to running.
func Start(ctx context.Context, running *sync.WaitGroup, addrs []netip.Addr, port uint16) error {
	for _, f := range families {
		if !slices.ContainsFunc(addrs, f.has) {
			continue
		}
		out, err := net.ListenIP(f.network, nil)
		if err != nil {
			return err
		}
		if err := f.watch(ctx, running, addrs, port, func(packet []byte, link int) { f.respond(out, packet, link) }); err != nil {
			return errors.Join(err, out.Close())
		}
		running.Go(func() {
			<-ctx.Done()
			out.Close()
		})
	}
	return nil
}

// Watch is like Start, but only reports each attempt, with the sequence number of its SYN.
func Watch(ctx context.Context, running *sync.WaitGroup, addrs []netip.Addr, port uint16, report func(Attempt)) error {
	for _, f := range families {
		if !slices.ContainsFunc(addrs, f.has) {
			continue
		}
		err := f.watch(ctx, running, addrs, port, func(packet []byte, link int) {
			const loopback = 1 // its index in every network namespace
			if a, whole := f.attempt(packet); whole {
				a.Local = link == loopback
				report(a)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// listen sees packets of all links before netfilter does.
func (f family) listen(port uint16) (*socket.Conn, error) {
	filter, err := f.filter(port)
	if err != nil {
		return nil, err
	}
	in, err := socket.Socket(unix.AF_PACKET, unix.SOCK_DGRAM, 0, "unreachable", nil)
	if err != nil {
		return nil, err
	}
	if err = in.SetBPF(filter); err == nil {
		err = in.Bind(&unix.SockaddrLinklayer{Protocol: binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, f.etherType))})
	}
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	return in, nil
}

// watch passes the SYNs for a port of some addresses to handle, until ctx ends.
func (f family) watch(
	ctx context.Context, running *sync.WaitGroup, addrs []netip.Addr, port uint16, handle func(packet []byte, link int),
) error {
	in, err := f.listen(port)
	if err != nil {
		return fmt.Errorf("packet socket: %w", err)
	}
	running.Go(func() {
		<-ctx.Done()
		in.Close()
	})
	running.Go(func() {
		limit, packet := rate.NewLimiter(mostPerSecond, mostPerSecond/10), make([]byte, quoted)
		for limit.Wait(ctx) == nil {
			n, sender, err := in.Recvfrom(context.Background(), packet, 0)
			link, known := sender.(*unix.SockaddrLinklayer)
			if err != nil || !known || ctx.Err() != nil {
				return
			}
			if from, to := f.ends(packet[:n]); slices.Contains(addrs, to) && (from.IsGlobalUnicast() || from.IsLinkLocalUnicast()) {
				handle(packet[:n], link.Ifindex)
			}
		}
	})
	return nil
}

func (f family) respond(out *net.IPConn, packet []byte, link int) {
	from, _ := f.ends(packet)
	client := &net.IPAddr{IP: from.AsSlice()}
	if from.Is6() && from.IsLinkLocalUnicast() {
		client.Zone = strconv.Itoa(link)
	}
	if answer, err := f.answer(packet); err == nil {
		_, _ = out.WriteToIP(answer, client) // without it the client repeats its SYN
	}
}

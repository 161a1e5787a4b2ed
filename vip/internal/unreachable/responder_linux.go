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
		in, err := f.listen(port)
		if err != nil {
			return fmt.Errorf("packet socket: %w", err)
		}
		out, err := net.ListenIP(f.network, nil)
		if err != nil {
			return errors.Join(err, in.Close())
		}
		running.Go(func() { f.respond(ctx, in, out, addrs) })
		running.Go(func() {
			<-ctx.Done()
			out.Close()
			in.Close()
		})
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

// respond ends when its socket is closed.
func (f family) respond(ctx context.Context, in *socket.Conn, out *net.IPConn, addrs []netip.Addr) {
	limit, packet := rate.NewLimiter(mostPerSecond, mostPerSecond/10), make([]byte, quoted)
	for limit.Wait(ctx) == nil {
		n, sender, err := in.Recvfrom(context.Background(), packet, 0)
		link, known := sender.(*unix.SockaddrLinklayer)
		if err != nil || !known || ctx.Err() != nil {
			return
		}
		from, to := f.ends(packet[:n])
		if !slices.Contains(addrs, to) || !from.IsGlobalUnicast() && !from.IsLinkLocalUnicast() {
			continue
		}
		client := &net.IPAddr{IP: from.AsSlice()}
		if from.Is6() && from.IsLinkLocalUnicast() {
			client.Zone = strconv.Itoa(link.Ifindex)
		}
		if answer, err := f.answer(packet[:n]); err == nil {
			_, _ = out.WriteToIP(answer, client) // without it the client repeats its SYN
		}
	}
}

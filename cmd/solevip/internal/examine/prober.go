package examine

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/ledgers"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/raftnode"
)

// probeTime lets a first packet be lost: the kernel sends it again after a second.
const probeTime = 2 * time.Second

// NewAddresses tries the node addresses that a file changes, as [reload.TryAddresses] says.
func NewAddresses(ctx context.Context, file, node string, is reload.InForce, next config.Config) (mistakes, warnings config.Errors) {
	p := prober{try: func(_ string, at netip.AddrPort) reload.Answer { return probeHost(ctx, at) }}
	if usesRaft(next) && usesRaft(is.Conf) {
		options := sync.OnceValues(func() (raftnode.Options, error) { return ledgers.RaftOptions(next, node) })
		p.try = func(peer string, at netip.AddrPort) reload.Answer {
			o, err := options()
			if err != nil { // the check of the certificates reports it
				return probeHost(ctx, at)
			}
			return greet(ctx, o, peer, at)
		}
	}
	return reload.TryAddresses(file, node, is, next, p)
}

type prober struct {
	try func(node string, at netip.AddrPort) reload.Answer
}

func (p prober) Try(node string, at netip.AddrPort) reload.Answer { return p.try(node, at) }

func (prober) IsLocal(a netip.Addr) bool {
	c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(a, 0)))
	if err == nil {
		c.Close()
	}
	return !errors.Is(err, syscall.EADDRNOTAVAIL)
}

// probeHost is for nodes that listen at no port: a machine that refuses the connection has answered.
func probeHost(ctx context.Context, at netip.AddrPort) reload.Answer {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	if err := connect(ctx, at.String()); err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
		return reload.Silent
	}
	return reload.Greeted
}

func greet(ctx context.Context, o raftnode.Options, peer string, at netip.AddrPort) reload.Answer {
	connected := false
	o.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
		c, err := (&net.Dialer{Timeout: probeTime}).DialContext(ctx, "tcp", at.String())
		connected = err == nil
		return c, err
	}
	switch err := raftnode.Greet(ctx, o, peer); {
	case err == nil:
		return reload.Greeted
	case connected:
		return reload.WrongPeer
	case errors.Is(err, syscall.ECONNREFUSED):
		return reload.Closed
	}
	return reload.Silent
}

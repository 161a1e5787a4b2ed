package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/rejection"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/network/rawio"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/proposal"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
)

// DialOnce opens a request stream to a peer without a running node, and without a ledger.
func DialOnce(ctx context.Context, cfg *nodeconf.Config, certs *cert.TLS, dial func(context.Context, string) (net.Conn, error), peer string) (net.Conn, error) {
	p := NewPort(cfg, Options{
		Dial: dial, TLS: certs,
		Identity: func() (ledger, server string) { return "", "" },
		Record:   func(string) arbiter.Record { return arbiter.Record{} },
	})
	return p.open(ctx, wire.KindRequest, peer, peer, p.at(cfg.Peer(peer).Address))
}

// Dial opens a stream to a node, or to a server id for Raft. It uses the file's address, or the
// node's former address if that answers first. The file's address has a head start.
func (p *Port) Dial(ctx context.Context, kind byte, to string) (net.Conn, error) {
	name := raftconf.NodeOf(to)
	former := p.opt.Book.Former(name)
	if former == "" {
		return p.dialConfigured(ctx, kind, to)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var c net.Conn
	var err error
	tried := make(chan struct{})
	go func() {
		defer close(tried)
		if c, err = p.dialConfigured(ctx, kind, to); err == nil {
			cancel()
		}
	}()
	wire.Pause(ctx, tried, p.cfg.Heartbeat/5)
	other, otherErr := p.open(ctx, kind, to, name, func(ctx context.Context) (net.Conn, error) {
		return p.dialFormer(ctx, name, former)
	})
	if otherErr == nil {
		cancel()
	}
	<-tried
	switch {
	case otherErr != nil:
		return c, err
	case err != nil:
		return other, nil
	}
	other.Close()
	return c, nil
}

// DialVia opens a request stream to a node through a relay.
func (p *Port) DialVia(ctx context.Context, to, via string) (net.Conn, error) {
	return p.open(ctx, wire.KindRequest, to, to, func(ctx context.Context) (net.Conn, error) {
		return p.open(ctx, kindRelay, to, via, p.at(cmp.Or(p.opt.Book.Former(via), p.cfg.Peer(via).Address)))
	})
}

// Probe checks that a peer accepts a new connection at the file's address.
func (p *Port) Probe(ctx context.Context, peer string) error {
	c, err := p.dialConfigured(ctx, wire.KindRequest, peer)
	if err == nil {
		c.Close()
	}
	return err
}

// dialConfigured opens a stream at the file's address. On success it closes the connections to the node's
// former address, because another host with the same name may still run there.
func (p *Port) dialConfigured(ctx context.Context, kind byte, to string) (net.Conn, error) {
	name := raftconf.NodeOf(to)
	c, err := p.open(ctx, kind, to, name, p.at(p.cfg.Peer(name).Address))
	if err == nil {
		p.opt.Book.Confirm(name)
		p.formerConns(name).Close()
	}
	return c, err
}

func (p *Port) dialFormer(ctx context.Context, name, address string) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	raw, err := p.opt.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	c, open := p.formerConns(name).Add(raw)
	if !open {
		return nil, errors.New("the peer has a new address")
	}
	return c, nil
}

func (p *Port) formerConns(name string) *wire.Conns {
	conns, _ := p.atFormer.LoadOrStore(name, new(wire.Conns))
	return conns.(*wire.Conns)
}

// connect opens a connection on which nothing has been sent yet.
type connect func(context.Context) (net.Conn, error)

func (p *Port) at(address string) connect {
	return func(ctx context.Context) (net.Conn, error) { return p.opt.Dial(ctx, address) }
}

// open connects to the named node, checks its certificate, and sends a greeting that is addressed
// to the node or server id in to.
func (p *Port) open(ctx context.Context, kind byte, to, name string, connect connect) (_ net.Conn, err error) {
	ctx, cancel := context.WithTimeout(ctx, wire.GreetLimit)
	defer cancel()
	raw, err := connect(ctx)
	if err != nil {
		return nil, &wire.ConnectError{Peer: name, Err: err}
	}
	t, open := p.conns.Add(raw)
	if !open {
		return nil, &wire.ConnectError{Peer: name, Err: net.ErrClosed}
	}
	stop := context.AfterFunc(ctx, func() { t.Close() })
	defer func() {
		if !stop() && err == nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			t.Close()
			err = &wire.ConnectError{Peer: name, Err: p.opt.TLS.Explain(err)}
		}
	}()
	if p.opt.TLS != nil {
		tc := tls.Client(rawio.Wrap(raw), p.opt.TLS.ClientFor(name))
		if err := tc.HandshakeContext(ctx); err != nil {
			return nil, err
		}
		if proved, err := cert.PeerName(tc.ConnectionState()); err != nil || proved != name {
			return nil, rejection.Of(errors.Join(fmt.Errorf("the peer's certificate is for node %q", proved), err))
		}
		t.Conn = tc
	}
	ledger, _ := p.opt.Identity()
	greeting := wire.Greeting{Version: p.cfg.Version, Cluster: p.cfg.Cluster, Ledger: ledger, From: p.cfg.Self, To: to}
	if _, err := t.Write([]byte{kind}); err != nil {
		return nil, err
	}
	if err := wire.Write(t, greeting, wire.MaxGreeting); err != nil {
		return nil, err
	}
	var w wire.Welcome
	if err := wire.Read(t, &w, wire.MaxGreeting); err != nil {
		return nil, err
	}
	if w.Error != "" {
		return nil, rejection.Of(fmt.Errorf("refused: %s", w.Error))
	}
	if err := p.opt.Record(proposal.Own).KnownTo(name, w.Version); err != nil {
		return nil, err
	}
	return t, nil
}

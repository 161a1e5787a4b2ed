// Package transport owns the one port between the nodes. It accepts and dials connections, checks
// certificates and greetings, and sorts the streams into Raft, requests and relays. It doesn't read
// what follows a greeting.
//
// Raft's streams are never relayed or reversed. They go only to an address that a file has named,
// so that a clone of a host can't vote beside the original.
package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/network/rawio"
	"github.com/solevip/solevip/raftnode/internal/logging"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/paths"
	"github.com/solevip/solevip/raftnode/internal/proposal"
	"github.com/solevip/solevip/raftnode/internal/tenant"
)

// kindRelay is a stream that a node passes on, unread, to the node that the greeting names. Both
// ends authenticate each other inside it, so the relay can't act for either.
const kindRelay byte = 'T'

// kindOther stands for a connection of one of [Options.Protocols], which has no greeting.
const kindOther byte = 0

// errProbe marks a connection that sent nothing, such as a port scan or a health check.
var errProbe = errors.New("the peer closed the connection before the handshake")

// Options configure a [Port].
type Options struct {
	Listener net.Listener // the port closes it
	Dial     func(ctx context.Context, address string) (net.Conn, error)
	TLS      *cert.TLS   // nil means that names are taken on trust
	Book     *paths.Book // knows the nodes' former addresses
	// Protocols serve the connections that select their ALPN name.
	Protocols map[string]func(context.Context, *tls.Conn)

	// Identity returns the ledger's id, and this node's server id or "" while its Raft isn't
	// running. Record returns a cluster's newest record. The port calls both for each greeting.
	Identity func() (ledger, server string)
	Record   func(cluster string) arbiter.Record
}

// Handlers receive the accepted streams.
type Handlers struct {
	// Raft takes over a Raft stream, and must close it.
	Raft func(net.Conn)
	// Requests serves a peer or a tenant node. The port closes the stream when it returns.
	Requests func(ctx context.Context, who tenant.Caller, c net.Conn)
}

// Port accepts and dials one node's connections. It is safe for concurrent use.
type Port struct {
	cfg      *nodeconf.Config
	opt      Options
	logLimit *logging.Limiter
	tls      *tls.Config // for accepted connections

	conns    wire.Conns
	atFormer sync.Map // by node: the *wire.Conns to its former address

	mu     sync.Mutex
	closed bool
	wg     sync.WaitGroup
}

// NewPort returns a port that can dial at once. [Port.Accept] makes it accept connections.
func NewPort(cfg *nodeconf.Config, o Options) *Port {
	p := &Port{cfg: cfg, opt: o, logLimit: logging.NewLimiter(time.Minute)}
	if o.TLS != nil && o.TLS.Server != nil {
		p.tls = o.TLS.Server.Clone()
		p.tls.NextProtos = slices.Sorted(maps.Keys(o.Protocols))
		// A caller of another protocol learns that from the completed handshake, which would otherwise fail.
		p.tls.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			served := func(name string) bool { return o.Protocols[name] != nil }
			if len(hello.SupportedProtos) == 0 || slices.ContainsFunc(hello.SupportedProtos, served) {
				return nil, nil
			}
			plain := o.TLS.Server.Clone()
			plain.NextProtos = nil
			return plain, nil
		}
	}
	return p
}

// Accept serves the port's listener until that is closed.
func (p *Port) Accept(ctx context.Context, h Handlers) { p.AcceptOn(ctx, p.opt.Listener, h) }

// AcceptOn serves an additional listener until the caller closes it.
func (p *Port) AcceptOn(ctx context.Context, ln net.Listener, h Handlers) {
	limitsOf := handshakesBySender(p.cfg.Peers)
	for {
		conn, err := ln.Accept()
		if err != nil {
			if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			if p.logLimit.Allow("accept") {
				p.cfg.Log.Warn("can't accept a connection on the cluster port", "err", err)
			}
			select { // the process is most likely out of file descriptors
			case <-time.After(50 * time.Millisecond):
			case <-ctx.Done():
				return
			}
			continue
		}
		limits := limitsOf(conn)
		closed := limits.Add(conn)
		if closed != nil {
			limits.logRefusal(p.cfg.Log, closed, "too many unauthenticated connections at once")
		}
		if closed == conn {
			continue
		}
		if !p.Go(func() { p.serve(ctx, conn, limits, h) }) {
			conn.Close()
			return
		}
	}
}

// serve authenticates an accepted connection, and passes it to the handler for its kind.
func (p *Port) serve(ctx context.Context, conn net.Conn, limits *handshakes, h Handlers) {
	kind, to, who, c, err := p.welcome(ctx, conn)
	limits.Remove(conn)
	if err != nil {
		conn.Close()
		// A connection that ends because this node stops was not refused.
		if !errors.Is(err, errProbe) && !errors.Is(err, net.ErrClosed) && ctx.Err() == nil {
			limits.logRefusal(p.cfg.Log, conn, err.Error())
		}
		return
	}
	if kind == wire.KindRaft {
		h.Raft(c)
		return
	}
	defer c.Close()
	switch kind {
	case kindRelay:
		p.relay(ctx, c, to)
	case kindOther:
		p.opt.Protocols[to](ctx, c.(*wire.Conn).Conn.(*tls.Conn))
	default:
		h.Requests(ctx, who, c)
	}
}

// relay connects a stream to a node, and copies both ways until one side closes.
func (p *Port) relay(ctx context.Context, from net.Conn, name string) {
	ctx, cancel := context.WithTimeout(ctx, wire.GreetLimit)
	defer cancel()
	raw, err := p.opt.Dial(ctx, cmp.Or(p.opt.Book.Former(name), p.cfg.Peer(name).Address))
	if err != nil {
		return // the caller sees its stream end
	}
	to, open := p.conns.Add(raw)
	if !open {
		return
	}
	var wg sync.WaitGroup
	for _, ends := range [][2]net.Conn{{from, to}, {to, from}} {
		wg.Go(func() {
			_, _ = io.Copy(ends[0], ends[1])
			from.Close()
			to.Close()
		})
	}
	wg.Wait()
}

// welcome runs the TLS handshake of an accepted connection, and answers its greeting.
func (p *Port) welcome(ctx context.Context, raw net.Conn) (kind byte, to string, who tenant.Caller, c net.Conn, err error) {
	if err := raw.SetDeadline(time.Now().Add(wire.GreetLimit)); err != nil {
		return 0, "", who, nil, errProbe
	}
	t, open := p.conns.Add(raw)
	if !open {
		return 0, "", who, nil, net.ErrClosed
	}
	defer func() {
		if err != nil {
			t.Close()
		}
	}()
	var state tls.ConnectionState
	in := tenant.NewReadBuffer(rawio.Wrap(raw))
	if p.opt.TLS != nil {
		tc := tls.Server(in, p.tls)
		if err := tc.HandshakeContext(ctx); errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
			return 0, "", who, nil, fmt.Errorf("the peer hung up during the TLS handshake, which is harmless if it was restarting: %w", err)
		} else if err != nil {
			return 0, "", who, nil, fmt.Errorf("authentication failed: %w", p.opt.TLS.Explain(err))
		}
		t.Conn, state = tc, tc.ConnectionState()
	}
	if state.NegotiatedProtocol != "" {
		return kindOther, state.NegotiatedProtocol, who, t, raw.SetDeadline(time.Time{})
	}
	var first [1]byte
	if _, err := t.Read(first[:]); err != nil {
		return 0, "", who, nil, errProbe
	}
	var g wire.Greeting
	if err := wire.Read(t, &g, wire.MaxGreeting); err != nil {
		return 0, "", who, nil, fmt.Errorf("handshake: %w", err)
	}
	who, refused := p.identify(first[0], g, state)
	w := wire.Welcome{Heartbeat: p.cfg.Heartbeat, Version: p.cfg.Version}
	if refused != nil {
		w.Error = refused.Error()
	}
	if err := wire.Write(t, w, wire.MaxGreeting); err != nil {
		return 0, "", who, nil, fmt.Errorf("handshake: %w", err)
	}
	if refused != nil {
		return 0, "", who, nil, fmt.Errorf("from node %q: %w", g.From, refused)
	}
	if first[0] != wire.KindGuest {
		return first[0], g.To, who, t, raw.SetDeadline(time.Time{})
	}
	in.Conn = raw // tenants keep a node busy, so raw system calls would save nothing
	if tcp, is := raw.(*net.TCPConn); is {
		// An unacknowledged keepalive message reveals a dead tenant node, and TCP probes to
		// thousands of them would cost more.
		_ = tcp.SetKeepAlive(false)
	}
	return first[0], g.To, who, tenant.NewConn(t, in), raw.SetDeadline(time.Time{})
}

// identify returns the caller, and an error if its greeting is refused.
func (p *Port) identify(kind byte, g wire.Greeting, state tls.ConnectionState) (tenant.Caller, error) {
	if kind == wire.KindGuest {
		holder, err := cert.GuestOf(state)
		who := tenant.Caller{Node: holder.Node, Tenant: holder.Cluster}
		return who, p.checkTenant(g, who, err)
	}
	var proved string
	if p.opt.TLS != nil {
		var err error
		if proved, err = cert.PeerName(state); err != nil {
			return tenant.Caller{}, err
		}
	}
	return tenant.Caller{Node: g.From, Tenant: proposal.Own}, p.checkPeer(kind, g, proved)
}

// checkPeer returns an error if a peer's greeting is refused. Both nodes log its text.
func (p *Port) checkPeer(kind byte, g wire.Greeting, proved string) error {
	ledger, id := p.opt.Identity()
	self, outdated := p.cfg.Self, p.opt.Record(proposal.Own).KnownTo(g.From, g.Version)
	switch {
	case kind != wire.KindRaft && kind != wire.KindRequest && kind != kindRelay:
		return fmt.Errorf("unknown kind of stream %q", kind)
	case p.opt.TLS != nil && g.From != proved:
		return fmt.Errorf("the certificate is for node %q, not for %q", proved, g.From)
	case g.Cluster != p.cfg.Cluster:
		return fmt.Errorf("%s is a node of cluster %q, not of %q", self, p.cfg.Cluster, g.Cluster)
	case g.From == self || !slices.Contains(p.cfg.Others(), g.From):
		return fmt.Errorf("%s's configuration lists no other node %q (it lists %v): use the same configuration on every node", self, g.From, p.cfg.Names())
	case g.Ledger != "" && ledger != "" && g.Ledger != ledger:
		return fmt.Errorf("%s is part of ledger %s, not of %s: the two nodes are in different Raft clusters. No action is needed while a restore or migration is under way; otherwise see docs/troubleshooting.md#a-node-runs-but-takes-no-part", self, ledger, g.Ledger)
	case outdated != nil:
		return outdated
	case kind == wire.KindRequest && g.To != self:
		return fmt.Errorf("this is node %s, not %s: check the addresses in the configuration", self, g.To)
	case kind == kindRelay && !slices.Contains(p.cfg.Others(), g.To):
		return fmt.Errorf("%s's configuration lists no other node %q to relay to: use the same configuration on every node", self, g.To)
	case kind == wire.KindRaft && id == "":
		return fmt.Errorf("%s is still starting or joining the Raft cluster; no action is needed unless this persists", self)
	case kind == wire.KindRaft && g.To != id:
		return fmt.Errorf("%s has a new Raft id (%s, not %s), as after a restore or a new disk; no action is needed unless this persists", self, id, g.To)
	}
	return nil
}

// checkTenant returns an error if a tenant node's greeting is refused.
func (p *Port) checkTenant(g wire.Greeting, who tenant.Caller, certErr error) error {
	ledger, _ := p.opt.Identity()
	switch {
	case p.opt.TLS == nil:
		return fmt.Errorf("%s runs without TLS, and so can't tell clusters apart: nodes of other clusters are not served", p.cfg.Self)
	case certErr != nil:
		return certErr
	case g.Cluster != who.Tenant || g.From != who.Node:
		return fmt.Errorf("the certificate is for node %q of cluster %q, not for %q of %q", who.Node, who.Tenant, g.From, g.Cluster)
	case g.Ledger != "" && ledger != "" && g.Ledger != ledger:
		return fmt.Errorf("%s is part of ledger %s, not of %s, which node %s of cluster %s used before: the arbiters were reinstalled, or these are the wrong arbiters", p.cfg.Self, ledger, g.Ledger, g.From, g.Cluster)
	}
	return p.opt.Record(who.Tenant).KnownTo(who.Node, g.Version)
}

// Go runs f in a goroutine that [Port.Close] waits for. It returns false if the port is closing.
func (p *Port) Go(f func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.wg.Go(f)
	}
	return !p.closed
}

// HangUp closes all current connections. The port stays open for new ones.
func (p *Port) HangUp() { p.conns.HangUp() }

// Close closes the listener and every connection, and waits for their goroutines.
func (p *Port) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.opt.Listener.Close()
	p.conns.Close()
	p.wg.Wait()
}

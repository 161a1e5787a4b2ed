package promise

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/text/printable"
)

// ErrOff means that a member's port answers, but not to these requests.
var ErrOff = errors.New("failsafe mode is disabled on the peer")

// Client asks the other members. It is safe for concurrent use.
type Client struct {
	opt    Options
	tls    *tls.Config
	conns  wire.Conns
	lastID atomic.Uint64
	peers  map[string]*peer
}

type peer struct {
	pending atomic.Int32

	mu   sync.Mutex
	idle net.Conn // the connection that was answered last, or nil
}

func (p *peer) swap(c net.Conn) net.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	c, p.idle = p.idle, c
	return c
}

// NewClient returns a client that has not dialled yet.
func NewClient(o Options) *Client {
	c := &Client{opt: o, tls: o.tlsConfig(), peers: map[string]*peer{}}
	for name := range o.Peers {
		c.peers[name] = new(peer)
	}
	return c
}

// Close closes all connections.
func (c *Client) Close() { c.conns.Close() }

// Ask returns a member's promise or refusal, which that member gave after this call began.
func (c *Client) Ask(ctx context.Context, node string, r claim.PromiseRequest) (claim.Promise, error) {
	a, err := c.call(ctx, node, request{Ask: &r})
	if err != nil {
		return claim.Promise{}, err
	}
	if a.Promise.Boot.Node != node {
		return claim.Promise{}, fmt.Errorf("the reply came from node %q", a.Promise.Boot.Node)
	}
	return a.Promise, nil
}

// Probe checks that a member could be asked, and asks for no promise. It dials anew, because an
// established connection outlives a closed firewall and an expired certificate. The next request
// uses that connection.
func (c *Client) Probe(ctx context.Context, node string) error {
	_, err := c.call(ctx, node, request{})
	return err
}

// Check is [Client.Probe], and also returns why the member is not known to be ready for a request.
// That is "" only if the member says that it is ready.
func (c *Client) Check(ctx context.Context, node string) (obstacle string, _ error) {
	a, err := c.call(ctx, node, request{Check: true})
	if err != nil || a.Ready {
		return "", err
	}
	return cmp.Or(printable.Shorten(a.Obstacle, maxText), node+" runs an older release, which can't report that"), nil
}

func (c *Client) call(ctx context.Context, node string, req request) (a answer, err error) {
	p := c.peers[node]
	if p == nil {
		return a, fmt.Errorf("the configuration lists no other member %q", node)
	}
	defer p.pending.Add(-1)
	if p.pending.Add(1) >= maxConns {
		return a, errors.New("too many requests are unanswered")
	}
	req.ID, req.Cluster = c.lastID.Add(1), c.opt.Cluster
	var conn net.Conn
	if req.Ask != nil {
		conn = p.swap(nil)
	}
	if conn != nil {
		a, err = exchange(ctx, conn, req)
	}
	if conn == nil || err != nil { // the peer may have restarted since its last answer
		if conn, err = c.dial(ctx, node); err == nil {
			a, err = exchange(ctx, conn, req)
		}
	}
	if err != nil {
		return a, c.opt.TLS.Explain(err)
	}
	if older := p.swap(conn); older != nil {
		older.Close()
	}
	if a.Error != "" {
		return a, errors.New(printable.Shorten(a.Error, maxText))
	}
	return a, nil
}

func (c *Client) dial(ctx context.Context, node string) (net.Conn, error) {
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", c.opt.Peers[node].String())
	if err != nil {
		return nil, err
	}
	conn, open := c.conns.Add(raw)
	if !open {
		return nil, net.ErrClosed
	}
	secured := tls.Client(raw, c.tls)
	if err := c.handshake(ctx, secured, node); err != nil {
		conn.Close()
		return nil, err
	}
	conn.Conn = secured
	return conn, nil
}

func (c *Client) handshake(ctx context.Context, conn *tls.Conn, node string) error {
	if err := conn.HandshakeContext(ctx); err != nil {
		return err
	}
	state := conn.ConnectionState()
	switch proved, err := c.opt.TLS.Member(c.opt.Cluster, state); {
	case err != nil:
		return err
	case proved != node:
		return fmt.Errorf("the peer's certificate is for node %q", proved)
	case state.NegotiatedProtocol != Protocol:
		return ErrOff
	}
	return nil
}

// exchange sends a request and reads its answer. On an error it closes the connection.
func exchange(ctx context.Context, conn net.Conn, req request) (a answer, err error) {
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	if err = wire.Write(conn, req, maxMessage); err == nil {
		err = wire.Read(conn, &a, maxMessage)
	}
	if err == nil && a.ID != req.ID {
		err = errors.New("the reply is for another request")
	}
	if !stop() || err != nil {
		conn.Close()
		return answer{}, cmp.Or(ctx.Err(), err)
	}
	return a, nil
}

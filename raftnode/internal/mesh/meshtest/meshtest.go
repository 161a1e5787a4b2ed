// Package meshtest gives tests a mesh whose peers are a function. It needs no Raft, disk or socket.
package meshtest

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/mesh"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/paths"
	"github.com/solevip/solevip/raftnode/internal/reply"
	"github.com/solevip/solevip/raftnode/internal/routing"
)

// Peers answers a request that came by a route. A result of type [arbiter.Record] is sent as the
// reply's record, and an error of type [*wire.Error] with its code. After [ErrSilent] nothing is
// sent.
type Peers func(to routing.Route, req wire.Request) (any, error)

// ErrSilent makes a peer leave a request unanswered.
var ErrSilent = errors.New("no answer")

// Node has the lower parts of node a, whose disk is "a/1", in a cluster with b and c.
type Node struct {
	Config *nodeconf.Config
	State  *lifecycle.State
	Routes *routing.Table
	Mesh   *mesh.Mesh
}

// New returns a node whose connections end with the test. Its heartbeat is one second.
func New(t *testing.T, peers Peers) Node {
	cfg := &nodeconf.Config{
		Self: "a", Cluster: "orders", Peers: []nodeconf.Peer{{Name: "a"}, {Name: "b"}, {Name: "c"}},
		Heartbeat: time.Second, Pace: time.Second, Attempt: time.Second,
		Log: slog.New(slog.DiscardHandler),
	}
	p := &port{peers: peers}
	t.Cleanup(func() { p.conns.Close(); p.wg.Wait() })
	state, routes := lifecycle.New("a/1", "", cfg.Log, p.conns.HangUp), new(routing.Table)
	book := paths.NewBook("a", map[string]string{"a": ""}, nil, 0)
	return Node{cfg, state, routes, mesh.New(cfg, state, p, routes, book)}
}

// port implements [mesh.Port] with pipes.
type port struct {
	peers Peers
	conns wire.Conns
	wg    sync.WaitGroup
}

func (p *port) Go(f func()) bool { p.wg.Go(f); return true }

func (p *port) Dial(ctx context.Context, _ byte, to string) (net.Conn, error) {
	return p.DialVia(ctx, to, "")
}

func (p *port) DialVia(_ context.Context, to, via string) (net.Conn, error) {
	here, there := net.Pipe()
	c, open := p.conns.Add(here)
	if !open {
		return nil, net.ErrClosed
	}
	p.wg.Go(func() { p.serve(routing.Route{Leader: to, Via: via}, there) })
	return c, nil
}

func (p *port) serve(to routing.Route, c net.Conn) {
	w := reply.NewWriter(to.Leader, "", c, reply.NewCache(), func() wire.Strain { return wire.Calm })
	for {
		var req wire.Request
		if wire.Read(c, &req, wire.MaxBundle) != nil {
			return
		}
		body, err := p.peers(to, req)
		if r, isRecord := body.(arbiter.Record); isRecord {
			w.AnswerWithRecord(req.ID, nil, r, err)
		} else if !errors.Is(err, ErrSilent) {
			w.Answer(req.ID, body, err)
		}
	}
}

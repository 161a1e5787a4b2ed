// Package mesh holds a node's request links to its peers. It polls the peers, remembers which of
// them answer, and searches for the leader when Raft knows none. It carries no Raft messages, and
// leaves all decisions about votes and membership to its callers.
//
// Raft names a leader only to nodes that the leader can connect to, and doesn't check the opposite
// direction. A fault in either direction would cost a healthy holder its lease, and get it fenced.
// So a node that knows no leader, or gets no answer, asks every peer. It sends its requests to the
// peer that leads, or through a peer that knows the leader. If neither works, the node reports
// itself as stranded, and the leader hands over.
package mesh

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/hello"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/logging"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/paths"
	"github.com/solevip/solevip/raftnode/internal/routing"
)

// AskReach is the request that asks a node whether the named nodes answer it now.
const AskReach = "reach"

// Port opens authenticated streams to the peers.
type Port interface {
	Dial(ctx context.Context, kind byte, to string) (net.Conn, error)
	DialVia(ctx context.Context, to, via string) (net.Conn, error)
	// Go runs f in a goroutine that the port waits for. It returns false if the port is closing.
	Go(f func()) bool
}

// Mesh is one node's links to all others. It is safe for concurrent use.
type Mesh struct {
	cfg      *nodeconf.Config
	state    *lifecycle.State
	port     Port
	routes   *routing.Table
	book     *paths.Book
	logLimit *logging.Limiter

	links   map[string]*wire.Link        // to each peer
	relayed map[routing.Route]*wire.Link // to each peer through each other peer
	reach   reach
}

// New returns a mesh whose links dial on first use. It records the leaders that it finds in routes,
// and the paths that fail in book.
func New(cfg *nodeconf.Config, state *lifecycle.State, port Port, routes *routing.Table, book *paths.Book) *Mesh {
	m := &Mesh{
		cfg: cfg, state: state, port: port, routes: routes, book: book,
		logLimit: logging.NewLimiter(logging.RepeatEvery),
		links:    map[string]*wire.Link{},
		relayed:  map[routing.Route]*wire.Link{},
		reach:    reach{fewer: make(chan struct{}, 1)},
	}
	for _, peer := range cfg.Others() {
		m.links[peer] = m.newLink(peer, func(ctx context.Context) (net.Conn, error) {
			return port.Dial(ctx, wire.KindRequest, peer)
		})
		for _, via := range cfg.Others() {
			if r := (routing.Route{Leader: peer, Via: via}); via != peer {
				m.relayed[r] = m.newLink(peer+" via "+via, func(ctx context.Context) (net.Conn, error) {
					return port.DialVia(ctx, peer, via)
				})
			}
		}
	}
	return m
}

func (m *Mesh) newLink(peer string, dial func(context.Context) (net.Conn, error)) *wire.Link {
	return wire.NewLink(wire.LinkOptions{
		Peer: peer, Dial: dial, Go: m.port.Go, MaxRequest: wire.MaxBundle,
		Quiet: func() time.Duration { return m.cfg.Heartbeat },
	})
}

// Has reports whether name is another node of the file.
func (m *Mesh) Has(name string) bool { return m.links[name] != nil }

// Call sends a request directly to a peer, which must be another node of the file.
func (m *Mesh) Call(ctx context.Context, peer, ask string, body, answer any) error {
	return m.links[peer].Call(ctx, ask, body, answer)
}

// Link returns the link for a route, or nil if the route doesn't lead to another node of the file.
func (m *Mesh) Link(r routing.Route) *wire.Link {
	if r.Via != "" {
		return m.relayed[r]
	}
	return m.links[r.Leader]
}

// LinkToLeader returns the link for requests to a leader, which may be relayed, or nil.
func (m *Mesh) LinkToLeader(leader string) *wire.Link {
	if now, _ := m.routes.Route(); now.Leader == leader {
		return m.Link(now)
	}
	return m.links[leader]
}

// HelloAll asks all peers to describe themselves. It returns the answers and errors by node name.
func (m *Mesh) HelloAll(ctx context.Context) (map[string]hello.Answer, map[string]error) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	peers, errs := map[string]hello.Answer{}, map[string]error{}
	for name := range m.links {
		wg.Go(func() {
			a, err := m.helloBy(ctx, routing.Route{Leader: name})
			if err == nil && a.Ledger != "" && a.Ledger == m.cfg.Left {
				err = errors.New("the peer still uses the previous ledger")
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs[name] = err
				return
			}
			peers[name] = a
		})
	}
	wg.Wait()
	return peers, errs
}

// helloBy asks the node at the end of a route to describe itself within a heartbeat, and records
// whether it leads. A relayed answer counts only if it overtakes a direct request. Otherwise a slow
// network would make the route flap, and each change cancels the beat in progress.
func (m *Mesh) helloBy(ctx context.Context, to routing.Route) (a hello.Answer, _ error) {
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Heartbeat)
	defer cancel()
	began := time.Now()
	if err := m.Link(to).Call(ctx, wire.AskHello, nil, &a); err != nil {
		return a, err
	}
	if to.Via == "" {
		m.routes.Answered(to.Leader)
	}
	switch {
	case m.mayBeAClone(a):
		now, _ := m.routes.Route()
		m.routes.Forget(now)
	case a.Leads && (to.Via == "" || m.routes.Silence(to.Leader) > time.Since(began)):
		m.routes.Found(to, a.Term)
	}
	return a, nil
}

// mayBeAClone reports whether a peer knows of entries that this node's disk once had and now lacks.
// This node may then be a clone, which must not renew in the original's name. So it waits until
// Raft names a leader. A failed node can't wait for that, and only has its groups to release.
func (m *Mesh) mayBeAClone(a hello.Answer) bool {
	now := m.state.Facts()
	return now.Raft != nil && now.Failure == nil && !now.Lost && a.Marks[string(m.state.ID())] > now.Raft.LastIndex()
}

// HelloNow asks a peer to describe itself, over the existing connection and over a new one. A host
// that was restored together with its memory no longer knows its connections. The first answer
// counts. The other request runs on, because canceling it would close a healthy connection.
func (m *Mesh) HelloNow(ctx context.Context, name string) (hello.Answer, error) {
	type answer struct {
		i   hello.Answer
		err error
	}
	got := make(chan answer, 2)
	limit := time.After(m.cfg.Heartbeat / 2) // a vote that waits longer is too late to count
	ask := func(l *wire.Link, end func()) {
		defer end()
		ctx, cancel := context.WithTimeout(ctx, m.cfg.Heartbeat)
		defer cancel()
		var a answer
		a.err = l.Call(ctx, wire.AskHello, nil, &a.i)
		got <- a
	}
	var c net.Conn
	fresh := m.newLink(name, func(ctx context.Context) (_ net.Conn, err error) {
		c, err = m.port.Dial(ctx, wire.KindRequest, name)
		return c, err
	})
	hangUp := func() {
		if c != nil {
			c.Close()
		}
	}
	if !m.port.Go(func() { ask(fresh, hangUp) }) || !m.port.Go(func() { ask(m.links[name], func() {}) }) {
		return hello.Answer{}, net.ErrClosed
	}
	var a answer
	for range 2 {
		select {
		case a = <-got:
		case <-limit:
			return hello.Answer{}, errors.New("timed out")
		}
		if a.err == nil {
			break
		}
	}
	return a.i, a.err
}

// Search asks one peer for the leader whenever the routing table needs that, until ctx ends.
func (m *Mesh) Search(ctx context.Context, peer string) {
	for m.routes.AwaitSearch(ctx) {
		pause := m.cfg.Pace / 5
		m.routes.Asking(peer)
		a, err := m.helloBy(ctx, routing.Route{Leader: peer})
		switch relay := (routing.Route{Leader: a.Leader, Via: peer}); {
		case err != nil:
			pause = m.cfg.Pace / 2
		case a.Relays && m.relayed[relay] != nil && m.routes.Silence(a.Leader) >= m.cfg.Heartbeat/4:
			_, _ = m.helloBy(ctx, relay) // helloBy records the answer
		}
		wire.Pause(ctx, nil, pause)
	}
}

// DoubtRoute starts a search, which lasts as long as requests could keep failing unnoticed.
func (m *Mesh) DoubtRoute() { m.routes.SearchFor(2 * m.cfg.Attempt) }

// Stranded reports whether this node knows a leader, and has found no route to it.
func (m *Mesh) Stranded() bool {
	to, _ := m.routes.Route()
	return to.Via == "" && m.routes.Searching() && m.routes.Silence(to.Leader) >= m.cfg.Heartbeat
}

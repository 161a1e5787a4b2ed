package tenant

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/proposal"
	"github.com/solevip/solevip/raftnode/internal/reply"
)

// Backend is the Raft node below the server.
type Backend interface {
	// Commit commits one entry as the leader, and returns an outcome for each item.
	Commit(ctx context.Context, items []proposal.Item) ([]proposal.Outcome, error)
	// Read returns a tenant's record after a barrier, as the leader.
	Read(ctx context.Context, tenant string) (wire.Agreed, error)
	// Record returns a tenant's newest applied record.
	Record(tenant string) arbiter.Record
	// Lease reports whether a node is a holder or a suspect, and since when it has renewed in time.
	Lease(tenant, node string) (holds bool, since time.Time)
	// Accepts returns an error if a command must not be proposed now.
	Accepts(tenant string, c arbiter.Command) error
	// Leads reports whether this arbiter acts as the leader.
	Leads() bool
	// Leading returns an error unless this arbiter leads and its disk has not failed.
	Leading(context.Context) error
	// Leader returns the leader's name, and a context that ends when the leader changes.
	Leader() (string, context.Context)
	// Link returns the connection to another arbiter, or nil.
	Link(peer string) *wire.Link
	// Keepalive returns the state of this arbiter that keepalives carry.
	Keepalive() wire.Beacon
}

// Options configure a server.
type Options struct {
	Self    string        // this arbiter's name
	Pace    time.Duration // a node gets up to three keepalives in this time
	Attempt time.Duration // the time for one attempt at a request; it sets the length of a round
	Cache   *reply.Cache
	Start   func(func()) // runs a goroutine that the Raft node waits for
	Log     *slog.Logger
}

// Caller identifies the node at the other end of a connection. Tenant is [proposal.Own] for a node
// of the arbiters' own cluster.
type Caller struct {
	Node, Tenant string
}

// Server serves tenant nodes.
type Server struct {
	backend Backend
	opt     Options

	load        loadMonitor
	readers     *workerPool[*Conn]
	broadcaster *broadcaster
	relay       relay

	// With few nodes, renewals and other commands have a batcher each, so renewals never queue
	// behind bulk commands. With many nodes, all requests are served in rounds.
	renewals, commands *proposal.Batcher
	rounds             *rounds
}

// NewServer returns a server whose goroutines end with ctx.
func NewServer(ctx context.Context, backend Backend, o Options) *Server {
	s := &Server{backend: backend, opt: o}
	s.readers = newWorkerPool((*Conn).readRequests, o.Start, s.load.poolPause)
	s.broadcaster = newBroadcaster(ctx, backend, &s.load, o)
	s.relay = relay{backend: backend, load: &s.load, self: o.Self}
	s.renewals = proposal.NewRenewalBatcher(backend.Commit, o.Start)
	s.commands = proposal.NewBatcher(backend.Commit, o.Start)
	s.rounds = newRounds(ctx, backend, &s.load, o)
	return s
}

// Serve answers a tenant node's requests until its connection ends.
func (s *Server) Serve(ctx context.Context, who Caller, c *Conn) {
	ctx, cancel := context.WithCancel(ctx)
	replies := reply.NewWriter(s.opt.Self, who.Tenant, c, s.opt.Cache, s.LoadLevel)
	sess := &session{server: s, caller: who, replies: replies}
	defer sess.wg.Wait()
	defer cancel()
	defer s.broadcaster.remove(sess)
	c.receive(s.readers, func(req wire.Request, arrived time.Time) { sess.dispatch(ctx, req, arrived) })
}

// ServeRelayed answers a request that another arbiter relays for a tenant node. Only the leader
// does so, which keeps requests from going in circles.
func (s *Server) ServeRelayed(ctx context.Context, req wire.Request) (any, error) {
	var body relayedRequest
	if err := json.Unmarshal(req.Body, &body); err != nil || body.Tenant == proposal.Own {
		return nil, reply.Denied("request %q on behalf of no cluster: %v", req.Ask, err)
	}
	if !s.backend.Leads() {
		return nil, reply.Nothing("%s is not the Raft leader", s.opt.Self)
	}
	r := newRequest(Caller{Node: body.Node, Tenant: body.Tenant})
	if req.Ask != AskReadFor {
		if err := r.setCommand(body.Command, s.opt.Log); err != nil {
			return nil, err
		}
	}
	got, err := s.serveAsLeader(ctx, r)
	if err != nil {
		return nil, err
	}
	return s.opt.Cache.AgreedBody(body.Tenant, got)
}

// Changed notifies the server that a tenant has a new record.
func (s *Server) Changed(tenant string) { s.broadcaster.changed(tenant) }

// HasManyNodes reports whether so many nodes are connected that the server saves work on them.
func (s *Server) HasManyNodes() bool { return s.load.manyNodes() }

// LoadLevel returns the leader's load level. A follower learns it from the leader's replies.
func (s *Server) LoadLevel() wire.Strain {
	if leader, _ := s.backend.Leader(); s.backend.Link(leader) != nil {
		s.load.adopt(s.backend.Link(leader).Heard())
	}
	return s.load.levelAt(time.Now())
}

// otherLeader returns the leader's name, and whether another arbiter is known to lead.
func (s *Server) otherLeader() (string, bool) {
	if s.backend.Leads() {
		return "", false
	}
	leader, _ := s.backend.Leader()
	return leader, leader != "" && leader != s.opt.Self
}

// servesInRounds reports whether this arbiter has many nodes, and no leader to relay to.
func (s *Server) servesInRounds() bool {
	_, other := s.otherLeader()
	return !other && s.load.manyNodes()
}

// check returns an error if the leader must not serve a request. It refuses new tenants while the
// existing ones are served slowly.
func (s *Server) check(r *request) error {
	if s.load.levelAt(time.Now()) != wire.Calm && s.backend.Record(r.item.Tenant).Index == 0 {
		return reply.Denied("the arbiters are at their capacity with %d nodes, and accept no new cluster: use other arbiters, or give these more processors or faster disks", s.load.nodes.Load())
	}
	if r.isRead() {
		return nil
	}
	return s.backend.Accepts(r.item.Tenant, r.command)
}

// serveAsLeader commits a request's command, or reads its tenant's record, and waits for the
// result.
func (s *Server) serveAsLeader(ctx context.Context, r *request) (wire.Agreed, error) {
	batcher := s.commands
	switch err := s.check(r); {
	case err != nil:
		return wire.Agreed{}, err
	case s.load.manyNodes():
		return s.rounds.do(ctx, r)
	case r.isRead():
		return s.backend.Read(ctx, r.item.Tenant)
	case r.isRenewal():
		batcher = s.renewals
	}
	out, err := batcher.Do(ctx, r.item)
	return out.Agreed, errors.Join(err, out.Err)
}

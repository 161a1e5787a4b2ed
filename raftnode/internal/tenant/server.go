package tenant

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/batch"
	"github.com/solevip/solevip/raftnode/internal/proposal"
	"github.com/solevip/solevip/raftnode/internal/reply"
)

// Backend is all that the server knows of the Raft node below it.
type Backend interface {
	// Commit commits one entry as the leader, and returns an outcome for each item.
	Commit(ctx context.Context, items []proposal.Item) ([]proposal.Outcome, error)
	// Read returns a cluster's record after a barrier, as the leader.
	Read(ctx context.Context, space string) (wire.Agreed, error)
	// Record returns a cluster's newest applied record.
	Record(space string) arbiter.Record
	// Lease reports whether a node holds a group or is a suspect, and since when it has renewed in time.
	Lease(space, node string) (holds bool, since time.Time)
	// Accepts says why a command must not be proposed now.
	Accepts(arbiter.Command) error
	// Leads reports whether Raft is in the leader state. Leading also fails after a disk failure.
	Leads() bool
	Leading(context.Context) error
	// Leader returns the leader's name, and a context that ends when the leader changes.
	Leader() (string, context.Context)
	// Link returns the connection to another arbiter, or nil.
	Link(peer string) *wire.Link
	Keepalive() wire.Beacon
}

// Options configure a server.
type Options struct {
	Self          string
	Pace, Attempt time.Duration
	Cache         *reply.Cache
	Start         func(func()) // runs a goroutine that the node waits for
	Log           *slog.Logger
}

// Server serves the nodes of other clusters.
type Server struct {
	node    Backend
	self    string
	pace    time.Duration
	encoded *reply.Cache
	start   func(func())
	life    context.Context
	log     *slog.Logger

	load      loadMonitor
	beats     *proposal.Batcher // of few guests
	commands  *proposal.Batcher // their other commands
	rounds    rounds            // of many guests
	readers   *workerPool[*Conn]
	broadcast *broadcaster
	relays    atomic.Int64 // commands on their way to the leader, except beats
	detours   detours
}

// NewServer returns a server whose goroutines end with ctx.
func NewServer(ctx context.Context, node Backend, o Options) *Server {
	s := &Server{node: node, self: o.Self, pace: o.Pace, encoded: o.Cache, start: o.Start, life: ctx, log: o.Log}
	s.beats = proposal.NewBeatBatcher(node.Commit, o.Start)
	s.commands = proposal.NewBatcher(node.Commit, o.Start)
	s.rounds = rounds{server: s, urgent: make(chan struct{}, 1)}
	s.rounds.queue = batch.NewQueue[*request](o.Start, s.rounds.run)
	s.rounds.admission = admission{
		span: o.Attempt * 6 / 5, guests: s.load.guests.Load,
		excused: map[Caller]time.Time{}, releasing: map[Caller]time.Time{},
		standing: func(space, guest string) standing {
			holds, since := node.Lease(space, guest)
			return standing{holds, since}
		},
	}
	s.readers = newWorkerPool((*Conn).read, o.Start, s.load.gather)
	s.broadcast = newBroadcaster(s)
	return s
}

// Changed notes that a cluster has a new record.
func (s *Server) Changed(space string) { s.broadcast.changed(space) }

// HasManyNodes reports whether so many nodes are connected that the server saves work on them.
func (s *Server) HasManyNodes() bool { return s.load.large() }

// leaderElsewhere is the other node that leads, if this one knows of one.
func (s *Server) leaderElsewhere() (string, bool) {
	if s.node.Leads() {
		return "", false
	}
	leader, _ := s.node.Leader()
	return leader, leader != "" && leader != s.self
}

// session is the connection of one node of another cluster.
type session struct {
	*reply.Writer
	server *Server
	tenant string
	peer   string
	wg     sync.WaitGroup

	listener     listener
	shown        shownBeacon               // of the herald's sender
	relayedUntil atomic.Pointer[time.Time] // see [guestSession.cutOff]
}

// Serve answers a guest's requests until its connection ends.
func (s *Server) Serve(ctx context.Context, who Caller, c *Conn) {
	ctx, cancel := context.WithCancel(ctx)
	a := &session{Writer: reply.NewWriter(s.self, who.Tenant, c, s.encoded, s.LoadLevel), server: s, tenant: who.Tenant, peer: who.Node}
	defer a.wg.Wait()
	defer cancel()
	defer s.broadcast.remove(a)
	c.receive(s.readers, func(req wire.Request, came time.Time) { a.takeFromGuest(ctx, req, came) })
}

// Caller is who is at the other end: a node of this cluster (space is own), or a guest.
type Caller struct {
	Node, Tenant string
}

package transport

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
)

// Streams is the port as a raft.StreamLayer.
type Streams struct {
	port  *Port
	ctx   context.Context // ends when the node closes, and cancels its dials
	self  raft.ServerID
	queue chan net.Conn
	once  sync.Once
	done  chan struct{}
}

// NewStreams returns the stream layer of the server self.
func NewStreams(ctx context.Context, p *Port, self raft.ServerID) *Streams {
	return &Streams{port: p, ctx: ctx, self: self, queue: make(chan net.Conn), done: make(chan struct{})}
}

// Deliver passes an accepted stream to Raft, or closes it if the stream layer is closed.
func (s *Streams) Deliver(c net.Conn) {
	select {
	case s.queue <- c:
	case <-s.done:
		c.Close()
	}
}

// Accept implements net.Listener.
func (s *Streams) Accept() (net.Conn, error) {
	select {
	case c := <-s.queue:
		return c, nil
	case <-s.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. The port stays open for requests.
func (s *Streams) Close() error {
	s.once.Do(func() { close(s.done) })
	return nil
}

// Addr implements net.Listener. A server's address in Raft is its id.
func (s *Streams) Addr() net.Addr { return idAddr(s.self) }

// Dial implements raft.StreamLayer.
func (s *Streams) Dial(to raft.ServerAddress, limit time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, limit)
	defer cancel()
	return s.port.Dial(ctx, wire.KindRaft, string(to))
}

type idAddr string

func (idAddr) Network() string { return "solevip" }

func (a idAddr) String() string { return string(a) }

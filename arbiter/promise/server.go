package promise

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/network/limit"
	"github.com/solevip/solevip/internal/text/printable"
)

// Successor answers a holder's request for a promise. The server has authenticated the sender.
type Successor func(context.Context, claim.PromiseRequest) (claim.Promise, error)

// Server answers the other members. It logs nothing: the member that is refused reports why.
type Server struct {
	opt       Options
	successor Successor
	conns     map[string]*limit.Pool // by node; "" has the nodes that the file doesn't list
}

// NewServer returns a server that passes requests to successor.
func NewServer(o Options, successor Successor) *Server {
	s := &Server{opt: o, successor: successor, conns: map[string]*limit.Pool{"": {Max: maxConns, PreferNew: true}}}
	for name := range o.Peers {
		s.conns[name] = &limit.Pool{Max: maxConns, PreferNew: true}
	}
	return s
}

// Serve answers on a listener until ctx ends. Then it closes the listener and all connections.
func (s *Server) Serve(ctx context.Context, ln net.Listener) {
	var wg sync.WaitGroup
	defer wg.Wait()
	defer ln.Close()
	defer context.AfterFunc(ctx, func() { ln.Close() })()
	config := s.opt.tlsConfig()
	config.NextProtos = append(slices.Sorted(maps.Keys(s.opt.Others)), Protocol)
	// The members' addresses have their own limit, so that other senders can't lock them out.
	members, others := &limit.Pool{Max: limit.MaxHandshakes, PreferNew: true}, &limit.Pool{Max: limit.MaxHandshakes}
	for ctx.Err() == nil {
		raw, err := ln.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // the process is most likely out of file descriptors
			wire.Pause(ctx, nil, 50*time.Millisecond)
			continue
		}
		handshakes := others
		if s.isPeer(limit.Sender(raw)) {
			handshakes = members
		}
		if handshakes.Add(raw) == raw {
			continue
		}
		wg.Go(func() {
			defer raw.Close()
			conn := tls.Server(raw, config)
			err := errors.Join(raw.SetDeadline(time.Now().Add(serverLimit)), conn.HandshakeContext(ctx))
			handshakes.Remove(raw)
			if err != nil {
				return
			}
			if other := s.opt.Others[conn.ConnectionState().NegotiatedProtocol]; other != nil {
				other(ctx, conn)
			} else {
				s.ServeConn(ctx, conn)
			}
		})
	}
}

func (s *Server) isPeer(sender netip.Addr) bool {
	for _, at := range s.opt.Peers {
		if at.Addr().WithZone("") == sender {
			return true
		}
	}
	return false
}

// ServeConn answers on a connection whose handshake is done, until it or ctx ends. The caller
// closes the connection.
func (s *Server) ServeConn(ctx context.Context, conn *tls.Conn) {
	state := conn.ConnectionState()
	from, err := s.opt.TLS.Member(s.opt.Cluster, state)
	if err != nil || state.NegotiatedProtocol != Protocol {
		return
	}
	defer context.AfterFunc(ctx, func() { conn.NetConn().Close() })()
	pool, listed := s.conns[from]
	if !listed {
		pool = s.conns[""]
	}
	pool.Add(conn)
	defer pool.Remove(conn)
	for conn.SetDeadline(time.Now().Add(idleLimit)) == nil {
		var req request
		if wire.Read(conn, &req, maxMessage) != nil {
			return
		}
		a := answer{ID: req.ID}
		if p, err := s.answer(ctx, from, req); err != nil {
			a.Error = printable.Shorten(err.Error(), maxText)
		} else if req.Check && s.opt.Check != nil {
			a.Ready, a.Obstacle = s.check(ctx, from)
		} else {
			a.Promise = p
		}
		if wire.Write(conn, a, maxMessage) != nil {
			return
		}
	}
}

func (s *Server) check(ctx context.Context, from string) (ready bool, obstacle string) {
	ctx, cancel := context.WithTimeout(ctx, serverLimit)
	defer cancel()
	if err := s.opt.Check(ctx, from); err != nil {
		return false, printable.Shorten(err.Error(), maxText)
	}
	return true, ""
}

func (s *Server) answer(ctx context.Context, from string, req request) (none claim.Promise, _ error) {
	switch _, listed := s.opt.Peers[from]; {
	case req.Cluster != s.opt.Cluster:
		return none, fmt.Errorf("the peer belongs to cluster %q", s.opt.Cluster)
	case !listed:
		return none, fmt.Errorf("the peer's configuration lists no other member %q", from)
	case req.Ask == nil:
		return none, nil
	case req.Ask.Boot.Node != from:
		return none, fmt.Errorf("the certificate is for node %q, not for %q", from, req.Ask.Boot.Node)
	}
	ctx, cancel := context.WithTimeout(ctx, serverLimit)
	defer cancel()
	return s.successor(ctx, *req.Ask)
}

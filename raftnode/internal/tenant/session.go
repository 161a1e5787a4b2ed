package tenant

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/reply"
)

// session is the state of one tenant node's connection. This file handles its requests, and
// keepalive.go its watch stream.
type session struct {
	server  *Server
	caller  Caller
	replies *reply.Writer
	wg      sync.WaitGroup // the goroutines of its requests

	watch         watch                     // guarded by the broadcaster's lock
	lastKeepalive sentKeepalive             // used by one of the broadcaster's senders at a time
	relayedUntil  atomic.Pointer[time.Time] // see [session.dependsOnRelay]
}

// dispatch starts to serve a request, and does not wait for the result.
func (s *session) dispatch(ctx context.Context, req wire.Request, arrived time.Time) {
	switch {
	case req.Ask == wire.AskWatch:
		s.replies.Negotiate(req)
		s.server.broadcaster.add(s, req.ID)
	case !s.replies.Begin(req):
	case s.server.servesInRounds():
		s.enqueue(req, arrived)
	default:
		s.wg.Go(func() { s.serve(ctx, req) })
	}
}

// decode returns a proposal or a read, and denies any other request.
func (s *session) decode(req wire.Request) (*request, error) {
	r := newRequest(s.caller)
	switch req.Ask {
	case wire.AskRead:
		return r, nil
	case wire.AskPropose:
		command, err := req.Command()
		if err != nil {
			return nil, reply.Denied("%v", err)
		}
		return r, r.setCommand(command, s.server.opt.Log)
	}
	return nil, reply.Denied("%s doesn't answer request %q of other clusters' nodes", s.server.opt.Self, req.Ask)
}

// serve waits for the result of a pending request, and answers it.
func (s *session) serve(ctx context.Context, req wire.Request) {
	defer s.replies.End()
	ctx, cancel := context.WithTimeout(ctx, reply.Budget(req))
	defer cancel()
	var got wire.Agreed
	r, err := s.decode(req)
	if leader, other := s.server.otherLeader(); err == nil && other {
		got, err = s.serveAsFollower(ctx, leader, r)
	} else if err == nil {
		got, err = s.server.serveAsLeader(ctx, r)
	}
	s.replies.AnswerAgreed(req.ID, got, err)
}

// enqueue queues a pending request for a round, which answers it.
func (s *session) enqueue(req wire.Request, arrived time.Time) {
	answer := func(got wire.Agreed, err error) {
		s.replies.AnswerAgreed(req.ID, got, err)
		s.replies.End()
	}
	r, err := s.decode(req)
	if err == nil {
		err = s.server.check(r)
	}
	if err != nil {
		answer(wire.Agreed{}, err)
		return
	}
	r.arrived, r.deadline = arrived, arrived.Add(reply.Budget(req))
	r.answer = func(got wire.Agreed, err error) {
		// A node that does not read must block only one worker, however many requests it has sent.
		if s.replies.Sending() {
			s.server.opt.Start(func() { answer(got, err) })
		} else {
			answer(got, err)
		}
	}
	s.server.rounds.add(r)
}

// serveAsFollower relays a request to the leader. An overloaded leader gets only a few, apart from
// those that prevent a fence, and those of nodes that depend on this relay.
func (s *session) serveAsFollower(ctx context.Context, leader string, r *request) (wire.Agreed, error) {
	relay, depends := &s.server.relay, s.dependsOnRelay(r.arrived)
	if !depends && s.server.LoadLevel() == wire.Overloaded && !relay.preventsFence(r) {
		release, err := relay.reserveDuringOverload(r)
		if err != nil {
			return wire.Agreed{}, err
		}
		defer release()
	}
	s.server.broadcaster.pushRecordsTo(s)
	got, err := relay.send(ctx, leader, r, s.replies.Pending())
	if err == nil && r.isRenewal() && (depends || s.server.LoadLevel() < wire.Overloaded) {
		s.relayedUntil.Store(new(r.arrived.Add(max(got.Record.Nodes[r.node].TTL(), wire.ComeBack))))
	}
	return got, err
}

// dependsOnRelay reports whether the node has renewed through this follower since before an
// overload. Such a node is probably cut off from the leader.
func (s *session) dependsOnRelay(now time.Time) bool {
	until := s.relayedUntil.Load()
	return until != nil && now.Before(*until)
}

package tenant

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/proposal"
	"github.com/solevip/solevip/raftnode/internal/reply"
)

// A guest is a node of another cluster that has its ledger here. Its certificate says which
// cluster, and that is the one space that it can propose to, read and watch: no request names one.
// A node that doesn't lead asks the leader on a guest's behalf; the nodes trust each other's word for
// who the guest is, as they do with their votes.

// askFor is the body of a request on a guest's behalf.
type askFor struct {
	Tenant  string `json:"space"`
	Guest   string `json:"guest"` // its node
	Command []byte `json:"command,omitempty"`
}

// Requests from one node of the cluster to the leader.
const (
	AskProposeFor = "propose-for"
	AskReadFor    = "read-for"
)

// takeFromGuest begins to answer a guest.
func (a *session) takeFromGuest(ctx context.Context, req wire.Request, came time.Time) {
	switch {
	case req.Ask == wire.AskWatch:
		a.Negotiate(req)
		a.server.broadcast.add(a, req.ID)
	case !a.Begin(req):
	case a.server.servesInRounds():
		a.enqueue(req, came)
	default:
		a.wg.Go(func() { a.serveGuest(ctx, req) })
	}
}

// serveGuest answers a pending request, and waits for that.
func (a *session) serveGuest(ctx context.Context, req wire.Request) {
	defer a.End()
	ctx, cancel := context.WithTimeout(ctx, reply.Budget(req))
	defer cancel()
	var got wire.Agreed
	t, err := a.ticket(req)
	if leader, other := a.server.leaderElsewhere(); err == nil && other {
		got, err = a.relay(ctx, leader, t)
	} else if err == nil {
		got, err = a.server.serveTicket(ctx, t)
	}
	a.AnswerAgreed(req.ID, got, err)
}

// servesInRounds reports whether this node leads, and has many guests.
func (s *Server) servesInRounds() bool {
	_, other := s.leaderElsewhere()
	return !other && s.load.large()
}

// enqueue has a pending request answered in a round.
func (a *session) enqueue(req wire.Request, came time.Time) {
	answer := func(got wire.Agreed, err error) {
		a.AnswerAgreed(req.ID, got, err)
		a.End()
	}
	t, err := a.ticket(req)
	if err == nil {
		err = a.server.accepts(t)
	}
	if err != nil {
		answer(wire.Agreed{}, err)
		return
	}
	t.came, t.until = came, came.Add(reply.Budget(req))
	t.answer = func(got wire.Agreed, err error) {
		if !a.Sending() {
			answer(got, err)
		} else { // a guest that doesn't read holds up one sender, however much it has asked
			a.server.start(func() { answer(got, err) })
		}
	}
	a.server.rounds.add(t)
}

// ticket reads what guests may ask.
func (a *session) ticket(req wire.Request) (*request, error) {
	switch req.Ask {
	case wire.AskRead:
		return a.server.ticketFor(askFor{Tenant: a.tenant, Guest: a.peer}, AskReadFor)
	case wire.AskPropose:
		command, err := req.Command()
		if err != nil {
			return nil, reply.Denied("%v", err)
		}
		return a.server.ticketFor(askFor{a.tenant, a.peer, command}, AskProposeFor)
	}
	return nil, reply.Denied("%s doesn't answer request %q of other clusters' nodes", a.server.self, req.Ask)
}

// ServeRelayed answers what a fellow node asks on a guest's behalf. Only a leader does, so that no
// request goes in circles.
func (s *Server) ServeRelayed(ctx context.Context, req wire.Request) (any, error) {
	var ask askFor
	if err := json.Unmarshal(req.Body, &ask); err != nil || ask.Tenant == proposal.Own {
		return nil, reply.Denied("request %q on behalf of no cluster: %v", req.Ask, err)
	}
	if !s.node.Leads() {
		return nil, reply.Nothing("%s doesn't lead", s.self)
	}
	t, err := s.ticketFor(ask, req.Ask)
	if err != nil {
		return nil, err
	}
	got, err := s.serveTicket(ctx, t)
	if err != nil {
		return nil, err
	}
	return s.encoded.AgreedBody(ask.Tenant, got)
}

// ticketFor reads a request. A command must act in the guest's name.
func (s *Server) ticketFor(ask askFor, what string) (*request, error) {
	t := &request{item: proposal.Item{Tenant: ask.Tenant}, guest: ask.Guest, came: time.Now()}
	if what == AskReadFor {
		return t, nil
	}
	cmd, err := arbiter.Decode(ask.Command)
	if err != nil {
		return nil, reply.Denied("%v", err)
	}
	if cmd.Actor() != ask.Guest {
		s.log.Warn("ledger proposal denied", "cluster", ask.Tenant, "peer", ask.Guest, "command", cmd.String())
		return nil, reply.Denied("%v: proposed by %s: %v", cmd, ask.Guest, arbiter.ErrNotYou)
	}
	t.command, t.item.Command = cmd, ask.Command
	return t, nil
}

// accepts says why this node, as the leader, doesn't serve a request.
func (s *Server) accepts(t *request) error {
	if err := s.admits(t.item.Tenant); err != nil || t.command == nil {
		return err
	}
	return s.node.Accepts(t.command)
}

// serveTicket has a guest's command agreed, or reads its space, with this node as the leader.
func (s *Server) serveTicket(ctx context.Context, t *request) (wire.Agreed, error) {
	add := s.commands.Do
	switch err := s.accepts(t); {
	case err != nil:
		return wire.Agreed{}, err
	case s.load.large():
		return s.rounds.ask(ctx, t)
	case t.command == nil:
		return s.node.Read(ctx, t.item.Tenant)
	case t.beat():
		add = s.beats.Do
	}
	out, err := add(ctx, t.item)
	return out.Agreed, errors.Join(err, out.Err)
}

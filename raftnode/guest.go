package raftnode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// A guest is a node of another cluster that has its ledger here. Its certificate says which
// cluster, and that is the one space that it can propose to, read and watch: no request names one.
// A node that doesn't lead asks the leader on a guest's behalf; the nodes trust each other's word for
// who the guest is, as they do with their votes.

// askFor is the body of a request on a guest's behalf.
type askFor struct {
	Space   string `json:"space"`
	Guest   string `json:"guest"` // its node
	Command []byte `json:"command,omitempty"`
}

// Requests from one node of the cluster to the leader.
const (
	askProposeFor = "propose-for"
	askReadFor    = "read-for"
)

// judgeGuest says why a guest's greeting is refused.
func (p *port) judgeGuest(g wire.Greeting, who caller, proved error) error {
	ledger, _ := p.identity()
	switch {
	case p.opt.TLS == nil:
		return fmt.Errorf("%s runs without TLS, and so can't tell clusters apart: nodes of other clusters are not served", p.opt.Self)
	case proved != nil:
		return proved
	case g.Cluster != who.space || g.From != who.node:
		return fmt.Errorf("the certificate is for node %q of cluster %q, not for %q of %q", who.node, who.space, g.From, g.Cluster)
	case g.Ledger != "" && ledger != "" && g.Ledger != ledger:
		return fmt.Errorf("%s is part of ledger %s, not of %s, where node %s of cluster %s has been: the arbiters were reinstalled, or these are the wrong arbiters", p.opt.Self, ledger, g.Ledger, g.From, g.Cluster)
	}
	return p.record(who.space).KnownTo(who.node, g.Version)
}

// takeFromGuest begins to answer a guest.
func (a *asker) takeFromGuest(ctx context.Context, req wire.Request, came time.Time) {
	switch {
	case req.Ask == wire.AskWatch:
		a.lean.Store(req.Lean)
		a.node.herald.add(a, req.ID)
	case !a.begin(req):
	case a.node.servesInRounds():
		a.enqueue(req, came)
	default:
		a.wg.Go(func() { a.serveGuest(ctx, req) })
	}
}

// serveGuest answers a pending request, and waits for that.
func (a *asker) serveGuest(ctx context.Context, req wire.Request) {
	defer a.pending.Add(-1)
	ctx, cancel := context.WithTimeout(ctx, budget(req))
	defer cancel()
	var got wire.Agreed
	t, err := a.ticket(req)
	if leader, other := a.node.leaderElsewhere(); err == nil && other {
		got, err = a.relay(ctx, leader, t)
	} else if err == nil {
		got, err = a.node.serveTicket(ctx, t)
	}
	a.agreed(req.ID, got, err)
}

// servesInRounds reports whether this node leads, and has many guests.
func (n *Node) servesInRounds() bool {
	_, other := n.leaderElsewhere()
	return !other && n.crowd.large()
}

// enqueue has a pending request answered in a round.
func (a *asker) enqueue(req wire.Request, came time.Time) {
	answer := func(got wire.Agreed, err error) {
		a.agreed(req.ID, got, err)
		a.pending.Add(-1)
	}
	t, err := a.ticket(req)
	if err == nil {
		err = a.node.accepts(t)
	}
	if err != nil {
		answer(wire.Agreed{}, err)
		return
	}
	t.came, t.until = came, came.Add(budget(req))
	t.answer = func(got wire.Agreed, err error) {
		if len(a.turn) > 0 {
			answer(got, err)
		} else { // a guest that doesn't read holds up one sender, however much it has asked
			a.node.wg.Go(func() { answer(got, err) })
		}
	}
	a.node.rounds.add(t)
}

// ticket reads what guests may ask.
func (a *asker) ticket(req wire.Request) (*ticket, error) {
	switch req.Ask {
	case wire.AskRead:
		return a.node.ticketFor(askFor{Space: a.space, Guest: a.peer}, askReadFor)
	case wire.AskPropose:
		command, err := req.Command()
		if err != nil {
			return nil, denied("%v", err)
		}
		return a.node.ticketFor(askFor{a.space, a.peer, command}, askProposeFor)
	}
	return nil, denied("%s doesn't answer request %q of other clusters' nodes", a.node.opt.Self, req.Ask)
}

// handleFor answers what a fellow node asks on a guest's behalf. Only a leader does, so that no
// request goes in circles.
func (n *Node) handleFor(ctx context.Context, req wire.Request) (any, error) {
	var ask askFor
	if err := json.Unmarshal(req.Body, &ask); err != nil || ask.Space == own {
		return nil, denied("request %q on behalf of no cluster: %v", req.Ask, err)
	}
	if r := n.currentRaft(); r == nil || r.State() != raft.Leader {
		return nil, nothing("%s doesn't lead", n.opt.Self)
	}
	t, err := n.ticketFor(ask, req.Ask)
	if err != nil {
		return nil, err
	}
	got, err := n.serveTicket(ctx, t)
	return n.encoded.answer(ask.Space, got, err)
}

// ticketFor reads a request. A command must act in the guest's name.
func (n *Node) ticketFor(ask askFor, what string) (*ticket, error) {
	t := &ticket{item: item{Space: ask.Space}, guest: ask.Guest, came: time.Now()}
	if what == askReadFor {
		return t, nil
	}
	cmd, err := arbiter.Decode(ask.Command)
	if err != nil {
		return nil, denied("%v", err)
	}
	if cmd.Actor() != ask.Guest {
		n.log.Warn("ledger proposal denied", "cluster", ask.Space, "peer", ask.Guest, "command", cmd.String())
		return nil, denied("%v: proposed by %s: %v", cmd, ask.Guest, arbiter.ErrNotYou)
	}
	t.command, t.item.Command = cmd, ask.Command
	return t, nil
}

// accepts says why this node, as the leader, doesn't serve a request.
func (n *Node) accepts(t *ticket) error {
	if err := n.admits(t.item.Space); err != nil || t.command == nil {
		return err
	}
	if err := n.fsm.current().Readable(t.command); err != nil { // a node here that can't read it would stop
		return denied("%v", err)
	}
	return n.mayTake(t.command)
}

// serveTicket has a guest's command agreed, or reads its space, with this node as the leader.
func (n *Node) serveTicket(ctx context.Context, t *ticket) (wire.Agreed, error) {
	add := n.errands.add
	switch err := n.accepts(t); {
	case err != nil:
		return wire.Agreed{}, err
	case n.crowd.large():
		return n.rounds.ask(ctx, t)
	case t.command == nil:
		return n.read(ctx, t.item.Space)
	case t.beat():
		add = n.beats.add
	}
	out, err := add(ctx, t.item)
	return out.Agreed, errors.Join(err, out.err)
}

// leaderElsewhere is the other node that leads, if this one knows of one.
func (n *Node) leaderElsewhere() (string, bool) {
	if r := n.currentRaft(); r != nil && r.State() == raft.Leader {
		return "", false
	}
	leader, _ := n.leader.get()
	return leader, leader != "" && leader != n.opt.Self
}

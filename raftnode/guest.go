package raftnode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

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

// handleGuest answers what guests may ask.
func (a *asker) handleGuest(ctx context.Context, req wire.Request) (wire.Agreed, error) {
	n := a.node
	ask := askFor{Space: a.space, Guest: a.peer}
	if _, other := n.leaderElsewhere(); other {
		select {
		case a.relayed <- struct{}{}:
		default:
		}
	}
	switch req.Ask {
	case wire.AskPropose:
		var p wire.Proposal
		if err := json.Unmarshal(req.Body, &p); err != nil {
			return wire.Agreed{}, denied("%v", err)
		}
		ask.Command = p.Command
		return n.proposeFor(ctx, ask)
	case wire.AskRead:
		return n.readFor(ctx, ask)
	}
	return wire.Agreed{}, denied("%s doesn't answer request %q of other clusters' nodes", n.opt.Self, req.Ask)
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
	do := n.proposeFor
	if req.Ask == askReadFor {
		do = n.readFor
	}
	got, err := n.inTurn(ctx, ask.Space, ask.Guest, func() (wire.Agreed, error) { return do(ctx, ask) })
	return n.encoded.answer(ask.Space, got, err)
}

// proposeFor has a guest's command agreed in its space. The command must act in the guest's name.
func (n *Node) proposeFor(ctx context.Context, ask askFor) (wire.Agreed, error) {
	cmd, err := arbiter.Decode(ask.Command)
	if err != nil {
		return wire.Agreed{}, denied("%v", err)
	}
	if cmd.Actor() != ask.Guest {
		n.log.Warn("ledger proposal denied", "cluster", ask.Space, "peer", ask.Guest, "command", cmd.String())
		return wire.Agreed{}, denied("%v: proposed by %s: %v", cmd, ask.Guest, arbiter.ErrNotYou)
	}
	if to, other := n.leaderElsewhere(); other {
		return n.passOn(ctx, to, askProposeFor, ask)
	}
	if err := errors.Join(n.admits(ask.Space), n.mayTake(cmd)); err != nil {
		return wire.Agreed{}, err
	}
	if err := n.fsm.current().Readable(cmd); err != nil { // a node here that can't read it would stop
		return wire.Agreed{}, denied("%v", err)
	}
	add := n.errands.add
	if _, beat := cmd.(arbiter.Beat); beat {
		add = n.beats.add
	}
	out, err := add(ctx, item{Space: ask.Space, Command: ask.Command})
	return out.Agreed, errors.Join(err, out.err)
}

// readFor reads a guest's space.
func (n *Node) readFor(ctx context.Context, ask askFor) (wire.Agreed, error) {
	if to, other := n.leaderElsewhere(); other {
		return n.passOn(ctx, to, askReadFor, ask)
	}
	if err := n.admits(ask.Space); err != nil {
		return wire.Agreed{}, err
	}
	return n.read(ctx, ask.Space)
}

// leaderElsewhere is the other node that leads, if this one knows of one.
func (n *Node) leaderElsewhere() (string, bool) {
	if r := n.currentRaft(); r != nil && r.State() == raft.Leader {
		return "", false
	}
	leader, _ := n.leader.get()
	return leader, leader != "" && leader != n.opt.Self
}

// passOn asks the leader. An answer that was lost on the way leaves the outcome unknown, and one that
// wasn't asked for leaves it nothing; the leader's word is passed on as it is.
func (n *Node) passOn(ctx context.Context, leader, what string, ask askFor) (wire.Agreed, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if _, reign := n.leader.get(); n.crowd.large() { // a dead leader must not keep the places of the triage
		defer context.AfterFunc(reign, cancel)()
	}
	var answer wire.Agreed
	err := n.links[leader].Call(ctx, what, ask, &answer)
	if err == nil {
		return answer, nil
	}
	if errors.Is(err, wire.ErrUnsent) {
		return wire.Agreed{}, nothing("%v", err)
	}
	return wire.Agreed{}, err
}

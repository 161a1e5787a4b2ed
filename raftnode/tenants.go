package raftnode

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/proposal"
	"github.com/solevip/solevip/raftnode/internal/reply"
	"github.com/solevip/solevip/raftnode/internal/tenant"
)

// tenantBackend is the node as package tenant sees it.
type tenantBackend struct{ n *Node }

func (b tenantBackend) Commit(ctx context.Context, items []proposal.Item) ([]proposal.Outcome, error) {
	return b.n.agree(ctx, items)
}

func (b tenantBackend) Read(ctx context.Context, space string) (wire.Agreed, error) {
	return b.n.read(ctx, space)
}

func (b tenantBackend) Record(space string) arbiter.Record { return b.n.fsm.in(space) }

func (b tenantBackend) Leader() (string, context.Context) { return b.n.leader.get() }

func (b tenantBackend) Link(peer string) *wire.Link { return b.n.linkTo(peer) }

func (b tenantBackend) Keepalive() wire.Beacon { return b.n.beacon() }

func (b tenantBackend) Lease(space, node string) (bool, time.Time) { return b.n.fsm.lease(space, node) }

func (b tenantBackend) Accepts(c arbiter.Command) error {
	if err := b.n.fsm.current().Readable(c); err != nil { // a node here that can't read it would stop
		return reply.Denied("%v", err)
	}
	return b.n.mayTake(c)
}

func (b tenantBackend) Leads() bool {
	r := b.n.currentRaft()
	return r != nil && r.State() == raft.Leader
}

func (b tenantBackend) Leading(ctx context.Context) error {
	_, _, err := b.n.leading(ctx)
	return err
}

// beacon is what guests are told of this node.
func (n *Node) beacon() wire.Beacon {
	leader, _ := n.leader.get()
	ledger, server := n.identity()
	b := wire.Beacon{Ledger: ledger, Leader: leader}
	if r := n.currentRaft(); r != nil && server != "" {
		term := r.CurrentTerm()
		b.Leads = r.State() == raft.Leader && r.CurrentTerm() == term
		b.Term = term
	}
	return b
}

// judgeGuest says why a guest's greeting is refused.
func (p *port) judgeGuest(g wire.Greeting, who tenant.Caller, proved error) error {
	ledger, _ := p.identity()
	switch {
	case p.opt.TLS == nil:
		return fmt.Errorf("%s runs without TLS, and so can't tell clusters apart: nodes of other clusters are not served", p.opt.Self)
	case proved != nil:
		return proved
	case g.Cluster != who.Tenant || g.From != who.Node:
		return fmt.Errorf("the certificate is for node %q of cluster %q, not for %q of %q", who.Node, who.Tenant, g.From, g.Cluster)
	case g.Ledger != "" && ledger != "" && g.Ledger != ledger:
		return fmt.Errorf("%s is part of ledger %s, not of %s, where node %s of cluster %s has been: the arbiters were reinstalled, or these are the wrong arbiters", p.opt.Self, ledger, g.Ledger, g.From, g.Cluster)
	}
	return p.record(who.Tenant).KnownTo(who.Node, g.Version)
}

// overloadedTimeouts is by how much overloaded arbiters lengthen their time-outs. A pause is then
// most likely a lack of processor time, and an election would end all leases.
const overloadedTimeouts = 4

// adaptTimeouts gives Raft and the disk's monitor the time-outs for the present strain.
func (n *Node) adaptTimeouts(r *raft.Raft) {
	stretch, c := time.Duration(1), r.ReloadableConfig()
	if n.guests.LoadLevel() == wire.Overloaded {
		stretch = overloadedTimeouts
	}
	n.guard.stretch(stretch)
	// An election that has begun is best over soon, and a leader must send as often as before.
	if leader, _ := n.leader.get(); leader == "" || leader == n.opt.Self {
		stretch = 1
	}
	if want := stretch * n.timing.Heartbeat; c.HeartbeatTimeout != want {
		c.HeartbeatTimeout, c.ElectionTimeout = want, want
		if err := r.ReloadConfig(c); err != nil {
			n.log.Warn("the time-outs of the ledger were not changed", "err", err)
		}
	}
}

// renewals is when a node's beats were applied. No grant rests on these times.
type renewals struct {
	last  time.Time
	since time.Time // no pause was as long as its ttl
}

func (r renewals) with(at time.Time, ttl time.Duration) renewals {
	if at.Sub(r.last) >= ttl {
		return renewals{at, at}
	}
	return renewals{at, r.since}
}

func (m *machine) lease(space, node string) (holds bool, since time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.space(space)
	n, beats := s.record.Nodes[node], s.beats[node]
	return s.record.Involves(n.Boot), beats.with(time.Now(), n.TTL()).since
}

// hasGuests reports whether another cluster has a ledger here.
func (m *machine) hasGuests() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name := range m.spaces {
		if name != proposal.Own {
			return true
		}
	}
	return false
}

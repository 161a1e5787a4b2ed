package raftnode

import (
	"context"
	"math/rand/v2"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// shine sends a guest beacons: regularly, and when the leader changes. Each brings the newest
// record. Between them, records are pushed by the leader, and by a node that the guest asks
// instead of the leader.
func (a *asker) shine(ctx context.Context, id uint64) error {
	n := a.node
	n.crowd.guests.Add(1)
	defer n.crowd.guests.Add(-1)
	records, end := n.fsm.feed(a.space).Watch()
	defer end()
	for {
		n.crowd.giveWay()
		b, reign := n.beacon()
		if a.lean.Load() { // an older guest would take rare beacons for silence
			b.Every = n.crowd.beaconEvery() << n.strain()
		}
		if err := a.sendWith(wire.Reply{ID: id, More: true}, b, a.withNewer(n.fsm.in(a.space))); err != nil {
			return err
		}
		every := b.Every - rand.N(b.Every/4+1) // after an election, not all at once for ever
		untilNext, cancel := context.WithTimeout(reign, max(every, n.timing.Pace/3))
		err := a.pushRecords(ctx, untilNext.Done(), id, b, records)
		cancel()
		if err != nil {
			return err
		}
	}
}

// pushRecords runs until the next beacon is due.
func (a *asker) pushRecords(ctx context.Context, due <-chan struct{}, id uint64, b wire.Beacon, records <-chan arbiter.Record) error {
	var body any
	if !a.lean.Load() {
		body = b
	}
	var pushed <-chan arbiter.Record
	if b.Leads {
		pushed = records
	}
	for {
		select {
		case <-a.relayed:
			pushed = records
		case r, on := <-pushed:
			if !on {
				return nothing("%s is closing", a.node.opt.Self)
			}
			if a.canWait(r) {
				continue
			}
			a.node.crowd.giveWay()
			if err := a.sendWith(wire.Reply{ID: id, More: true}, body, a.withNewer(r)); err != nil {
				return err
			}
		case <-due:
			return nil
		case <-ctx.Done():
			return nothing("%s ends the stream", a.node.opt.Self)
		}
	}
}

// canWait reports whether a record need not be pushed, because an answer or a beacon brings it soon
// enough. A guest that learns of a beat late takes over late, never early: its take quotes the beat.
func (a *asker) canWait(r arbiter.Record) bool {
	a.turn.Take()
	told := a.told
	a.turn.Give()
	if r.Index <= told.Index {
		return true
	}
	asking, busy := a.asking.Load() > 0, a.node.strain() > wire.Calm || a.node.rounds.behind.Load()
	crowded := a.node.crowd.large()
	if !asking && !busy && !crowded {
		return false
	}
	if !wire.OnlyBeatsBetween(told, r) {
		return false
	}
	var its, others, holders bool // whose beats are new
	for name, n := range r.Nodes {
		if n.Beat != told.Nodes[name].Beat {
			its, others, holders = its || name == a.peer, others || name != a.peer, holders || !busy && r.Involves(n.Boot)
		}
	}
	if its {
		return asking && (busy || !others) // unasked, it is the beat of a copy of that node
	}
	if holders {
		return false // a failover counts from this beat
	}
	return busy || crowded
}

// beacon is what guests are told of this node, and a context that ends when the leader changes.
func (n *Node) beacon() (wire.Beacon, context.Context) {
	leader, reign := n.leader.get()
	ledger, server := n.identity()
	b := wire.Beacon{Ledger: ledger, Leader: leader}
	if r := n.currentRaft(); r != nil && server != "" {
		term := r.CurrentTerm()
		b.Leads = r.State() == raft.Leader && r.CurrentTerm() == term
		b.Term = term
	}
	return b, reign
}

package raftnode

import (
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// sendBeacon sends a guest a beacon with the newest record. It returns whether this node leads, and
// how long the next one can wait. In a crowd an unchanged beacon is only a sign of life, and any
// answer is one, too.
func (a *asker) sendBeacon(stream uint64) (leads bool, next time.Duration) {
	n := a.node
	b := n.beacon()
	if a.lean.Load() { // an older guest would take rare beacons for silence
		b.Every = n.crowd.beaconEvery() << n.strain()
	}
	next = b.Every - rand.N(b.Every/4+1) // after an election, not all at once for ever
	a.turn.Take()
	silent := time.Since(a.toldAt)
	a.turn.Give()
	switch is := (shownBeacon{stream, b}); {
	case is != a.shown || b.Every == 0:
		a.shown = is
		a.sendOnStream(stream, b, n.fsm.in(a.space))
	case silent < next/2:
		a.sendRecord(stream)
		next -= silent
	default:
		a.sendOnStream(stream, nil, n.fsm.in(a.space))
	}
	return b.Leads, next
}

// shownBeacon is the last one that a guest was sent.
type shownBeacon struct {
	stream uint64
	wire.Beacon
}

// sendRecord pushes the newest record between two beacons, unless that can wait.
func (a *asker) sendRecord(stream uint64) {
	switch r := a.node.fsm.in(a.space); {
	case a.canWait(r):
	case a.lean.Load():
		a.sendOnStream(stream, nil, r)
	default:
		a.sendOnStream(stream, a.node.beacon(), r)
	}
}

func (a *asker) sendOnStream(stream uint64, body any, r arbiter.Record) {
	if a.sendWith(wire.Reply{ID: stream, More: true}, body, a.withNewer(r)) != nil {
		a.conn.Close()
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
	asking, busy := a.pending.Load() > 0, a.node.strain() > wire.Calm || a.node.rounds.behind.Load()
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

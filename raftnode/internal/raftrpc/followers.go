package raftrpc

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// contacts delays the heartbeats that a follower doesn't need yet. Raft sends them at random times,
// regardless of its other messages, and each one wakes the follower. The longest silence stays the
// same as in Raft.
type contacts struct {
	longest time.Duration // the longest silence towards a follower
	sent    sync.Map      // by raft.ServerID: when its last accepted message was sent
}

func (c *contacts) note(peer raft.ServerID, sent time.Time) { c.sent.Store(peer, sent) }

// awaitSilence returns when a heartbeat is due.
func (c *contacts) awaitSilence(peer raft.ServerID, done <-chan struct{}) {
	for range 3 { // the wait is bounded, so that Raft can check whether it still leads
		last, _ := c.sent.Load(peer)
		sent, _ := last.(time.Time)
		left := time.Until(sent.Add(c.longest))
		if left <= 0 {
			return
		}
		select {
		case <-time.After(left):
		case <-done:
			return
		}
	}
}

// progress tracks how far each follower has acknowledged this leader's log. Raft doesn't expose
// that.
type progress struct {
	mu    sync.Mutex
	peers map[raft.ServerID]peerProgress
}

type peerProgress struct {
	term  uint64    // the leader's term, in which the other fields are valid
	has   uint64    // the last entry that it acknowledged
	asked time.Time // when the unanswered append was first sent, or zero
}

// sending records that an append is in flight. Raft sends one at a time to each follower.
func (p *progress) sending(peer raft.ServerID, term uint64) {
	p.update(peer, term, func(f *peerProgress) { f.asked = time.Now() })
}

// answered records the follower's answer to the append in flight.
func (p *progress) answered(peer raft.ServerID, req *raft.AppendEntriesRequest, accepted bool) {
	p.update(peer, req.Term, func(f *peerProgress) {
		f.asked, f.has = time.Time{}, 0
		if accepted {
			f.has = lastIndex(req)
		}
	})
}

func (p *progress) update(peer raft.ServerID, term uint64, change func(*peerProgress)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.peers[peer]
	switch {
	case term < f.term:
		return
	case term > f.term:
		f = peerProgress{term: term}
	}
	change(&f)
	if p.peers == nil {
		p.peers = map[raft.ServerID]peerProgress{}
	}
	p.peers[peer] = f
}

func (p *progress) of(peer raft.ServerID, term uint64) (has uint64, waited time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.peers[peer]
	switch {
	case f.term != term:
		return 0, 0
	case f.asked.IsZero():
		return f.has, 0
	}
	return f.has, time.Since(f.asked)
}

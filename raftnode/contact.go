package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// contacts holds back heartbeats that a follower doesn't need yet. Raft sends them at random, and whatever
// else it has sent, and each one wakes a member. The longest silence stays what it is in Raft.
type contacts struct {
	longest time.Duration // silence
	sent    sync.Map      // by raft.ServerID: when the last message left that it accepted
}

func (c *contacts) note(peer raft.ServerID, sent time.Time) { c.sent.Store(peer, sent) }

// awaitSilence returns when a heartbeat is due.
func (c *contacts) awaitSilence(peer raft.ServerID, done <-chan struct{}) {
	for range 3 { // Raft must get to see whether it still leads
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

// progress is how far each follower has acknowledged this leader's log. Raft keeps that to itself.
type progress struct {
	mu    sync.Mutex
	peers map[raft.ServerID]peerProgress
}

type peerProgress struct {
	term  uint64    // of this leader; the other fields count only in it
	has   uint64    // the last entry that it acknowledged
	asked time.Time // when the append that it hasn't answered was first sent; zero if there is none
}

// sending notes that an append is under way. Raft has one at a time for each follower.
func (p *progress) sending(peer raft.ServerID, term uint64) {
	p.update(peer, term, func(f *peerProgress) { f.asked = time.Now() })
}

// answered notes the follower's answer to that append.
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

// of returns the last entry that a follower acknowledged in a term, and for how long it has left an
// append unanswered.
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

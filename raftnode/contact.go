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

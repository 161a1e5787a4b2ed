package raftnode

import "time"

// Reconnection returns the longest time that a node needs to reach the leader again after an
// outage, and how often no other node answered this one.
//
// The leader's dial and message that are under way must time out, and the kernel must give up idle
// connections. Raft pauses for half a heartbeat at most, and its next heartbeat names the leader.
// The node's own attempt on a dead connection must time out, too. A proposal doesn't wait for the
// node's log, so Raft's longer back-off for replication doesn't count.
func (n *Node) Reconnection() (longest time.Duration, losses uint64) {
	stale := max(2*n.opt.messageLimit(n.timing), n.opt.tcp().deadPeer)
	return stale + n.timing.Heartbeat/2 + n.timing.Attempt, n.reach.losses.Load()
}

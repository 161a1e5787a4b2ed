package etcd

import (
	"context"
	"slices"
	"time"
)

// Reconnection returns the longest time that a node needs to reach etcd again after an outage, and
// how often no endpoint answered this node.
//
// A connection that is half open, and a dial that is under way, must time out. gRPC pauses before
// the next dial, and so does the check of a member in doubt. Then each endpoint may cost a login, as
// the first ones may still be dead.
func (l *Ledger) Reconnection() (longest time.Duration, losses uint64) {
	const redial = keepAliveTimeout + maxReconnect + maxReconnect*(100+jitterPercent)/100
	return redial + l.timing.probe + time.Duration(len(l.ends.links))*l.timing.login, l.ends.losses.Load()
}

// suspectLoss follows a request without an answer. It counts a loss if no member gives its own
// status either, which needs no quorum: so an election is no loss.
func (e *endpoints) suspectLoss(lifetime context.Context) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.asking || e.closed {
		return
	}
	e.asking = true
	e.wg.Go(func() {
		if !slices.ContainsFunc(askAll(lifetime, e.links, e.timing.attempt), report.answered) {
			e.losses.Add(1)
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		e.asking = false
	})
}

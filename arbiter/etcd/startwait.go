package etcd

import (
	"context"
	"slices"
	"time"
)

// A member of etcd that was put back to a snapshot can form a majority with one that was off. That
// majority may lack a take whose holder still has a lease, and a node that was away can't notice.
// etcd's API doesn't say when a member started. So a node that has just connected waits out a lease
// before it takes anything, unless every endpoint answers.

// startWait returns how long a take must wait for that reason.
func (l *Ledger) startWait(ctx context.Context) time.Duration {
	if l.startWaitLeft() > 0 {
		l.endStartWait(askAll(ctx, l.ends.links, l.timing.attempt))
	}
	return l.startWaitLeft()
}

func (l *Ledger) startWaitLeft() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(0, time.Until(l.connected.Add(l.timing.wait)))
}

// endStartWait ends the wait if every endpoint has answered, and has a leader.
func (l *Ledger) endStartWait(reports []report) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.ContainsFunc(reports, func(r report) bool { return r.fault() != "" }) {
		l.connected = time.Time{}
	}
}

package etcd

import (
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// A member of etcd that was put back to a snapshot can form a majority with one that was off. That
// majority may lack a take whose holder still has a lease, and a node that was away can't notice.
// etcd's API doesn't say when a member started. So a node that has just connected waits out a lease
// before it takes anything, unless every voting member answers.

// startWait returns how long a take must wait for that reason.
func (l *Ledger) startWait(ctx context.Context) time.Duration {
	if l.startWaitLeft() > 0 {
		reports := askAll(ctx, l.ends.links, l.timing.attempt)
		var current roster // l.roster belongs to the survey's goroutine
		if i := slices.IndexFunc(reports, func(r report) bool { return r.fault() == "" }); i >= 0 {
			current.list(ctx, l.ends.links[i], l.timing.attempt)
		}
		l.endStartWait(current.members, reports)
	}
	return l.startWaitLeft()
}

func (l *Ledger) startWaitLeft() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(0, time.Until(l.connected.Add(l.timing.wait)))
}

// endStartWait ends the wait if every voting member has answered, and has a leader. The endpoints
// alone don't show that, because they may be a proxy or only the local member.
func (l *Ledger) endStartWait(members []*pb.Member, reports []report) {
	missing := func(m *pb.Member) bool {
		return !m.IsLearner && !slices.ContainsFunc(reports, func(r report) bool { return r.id == m.ID && r.fault() == "" })
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(members) > 0 && !slices.ContainsFunc(members, missing) {
		l.connected = time.Time{}
	}
}

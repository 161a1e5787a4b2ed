package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/solevip/solevip/internal/problem"
)

const (
	// defaultQuota is etcd's own. Servers before 3.6 do not report theirs.
	defaultQuota = 2 << 30
	// keptRevisions is how much history compaction leaves: some 20 minutes of three nodes' beats.
	keptRevisions = 5000

	freeSpace = "run etcdctl compact REVISION, etcdctl defrag on each member, then etcdctl alarm disarm"
)

var fullProblem = problem.Problem{Code: problem.EtcdFull, What: "etcd is full (NOSPACE) and accepts no writes, so no lease is renewed", Remedy: freeSpace}

// spaceWarning says that a member will soon be full, if so. The text changes only in steps of
// 10 %, because each new text is logged.
func (o *Options) spaceWarning(s *clientv3.StatusResponse) problem.Problem {
	quota := cmp.Or(s.DbSizeQuota, o.Quota, defaultQuota)
	if quota < 0 { // etcd runs without one
		return problem.Problem{}
	}
	of := fmt.Sprintf("of its quota of %d MiB", quota>>20)
	if s.DbSizeQuota == 0 && o.Quota == 0 {
		of += " (assumed; set ledger.etcd.quota_mib if it differs)"
	}
	const danger = "and when it is full no failover is possible, and VIPs may go down"
	remedy := "start etcd with --auto-compaction-retention=1h, or set ledger.etcd.dedicated: true if only solevip uses it"
	if o.Dedicated {
		remedy = "see what else writes to this etcd, or raise its --quota-backend-bytes"
	}
	// The quota applies to the file. Compaction frees pages in it, and only a defrag shrinks it.
	switch used := s.DbSizeInUse * 10 / quota * 10; {
	case used >= 70:
		return problem.Problem{Code: problem.EtcdFilling, What: fmt.Sprintf("etcd uses over %d%% %s, %s", used, of, danger), Remedy: remedy}
	case s.DbSize*10/quota >= 9:
		return problem.Problem{
			Code: problem.EtcdFilling, What: fmt.Sprintf("etcd's database file takes over 90%% %s, %s", of, danger), Remedy: "run etcdctl defrag on one member at a time",
		}
	}
	return problem.Problem{}
}

// compact discards old revisions of a dedicated etcd, and returns a warning if etcd refuses. Every
// node does it, so it needs no coordination. Nothing that is agreed depends on old revisions.
func (l *Ledger) compact(ctx context.Context) problem.Problem {
	v := l.lastExact() // nil after a restore: then the history may help an operator
	if !l.opt.Dedicated || v == nil {
		return problem.Problem{}
	}
	keep := cmp.Or(l.opt.keep, keptRevisions)
	upTo := (v.rev/keep - 1) * keep // the same on all nodes
	if upTo <= 0 || upTo == l.compacted {
		return problem.Problem{}
	}
	c, err := l.ends.pick().open(ctx)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, l.timing.attempt)
		defer cancel()
		_, err = c.Compact(ctx, upTo)
	}
	switch {
	case err == nil, errors.Is(err, rpctypes.ErrCompacted):
		l.compacted = upTo
	case permanent(err):
		return problem.Problem{
			Code: problem.EtcdNotCompacted, What: fmt.Sprintf("etcd refused the compaction (%v)", err),
			Remedy: "start etcd with --auto-compaction-retention=1h and remove ledger.etcd.dedicated",
		}
	default:
		l.log.Debug("etcd not compacted; will retry", "err", err)
	}
	return problem.Problem{}
}

package etcd

import (
	"context"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/solevip/solevip/internal/problem"
)

// A verified fence, a registration and a confirmation can each change all groups, and can't be split. So etcd
// must accept a request of that size. It doesn't report its limit, so a large ledger tries it out.
const (
	defaultRequest = 3 << 19 // etcd's --max-request-bytes
	requestStep    = 1 << 19
	groupGrowth    = 250 // bytes, when a group gets a suspect and a history
	retryRequest   = time.Minute
)

// requestLimit is what the last try showed.
type requestLimit struct {
	accepted int
	tried    time.Time
	warning  problem.Problem
}

// largestRequest is the size of a transaction that changes all groups, rounded up.
func (v *view) largestRequest(prefix string) (size int) {
	for key, s := range v.keys {
		size += len(prefix) + len(key) + len(s.value) + groupGrowth
	}
	return (size/requestStep + 1) * requestStep
}

// sizeWarning says that etcd may refuse the largest transaction, if so.
func (l *Ledger) sizeWarning(ctx context.Context) problem.Problem {
	v, r := l.lastExact(), &l.requests
	if v == nil || time.Since(r.tried) < retryRequest {
		return r.warning
	}
	size := v.largestRequest(l.prefix)
	if size <= max(defaultRequest, r.accepted) {
		r.warning = problem.Problem{}
		return r.warning
	}
	r.tried = time.Now()
	if err := l.tryRequest(ctx, size); err == nil {
		r.accepted, r.warning = size, problem.Problem{}
	} else if tooLarge(err) {
		r.warning = problem.Problem{
			Code: problem.EtcdRequestLimit, What: "etcd refuses a request as large as all groups together, so a failover may not complete",
			Remedy: fmt.Sprintf("start its members with --max-request-bytes=%d", 2*size),
		}
	}
	return r.warning
}

// tryRequest sends a write under a condition that never holds.
func (l *Ledger) tryRequest(ctx context.Context, size int) error {
	c, err := l.ends.pick().open(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, l.timing.slow)
	defer cancel()
	key := l.prefix + "never"
	_, err = c.Txn(ctx).If(clientv3.Compare(clientv3.Version(key), "<", 0)).Then(clientv3.OpPut(key, strings.Repeat(" ", size))).Commit()
	return err
}

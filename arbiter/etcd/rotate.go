package etcd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// An endpoint keeps its credentials until changed ones have worked there. So the files may change
// before or after etcd does, and etcd's members may change one at a time.

// followCredentials tries changed credentials until ctx ends: at each survey, and every renewal
// interval while requests fail. It closes tried after the first round.
func (l *Ledger) followCredentials(ctx context.Context, tried chan<- struct{}) {
	l.rotate(ctx)
	close(tried)
	for last := time.Now(); sleep.For(ctx, l.timing.probe/2); {
		since := time.Since(last)
		if since >= cmp.Or(l.opt.surveyEvery, surveyEvery) || since >= l.timing.probe && l.failing() {
			l.rotate(ctx)
			last = time.Now()
		}
	}
}

// failing reports whether requests get no result at present.
func (l *Ledger) failing() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.doubt || l.trouble != nil || l.refusal != nil || time.Since(l.answered) > l.timing.probe
}

// rotate gives the files' credentials to each endpoint that accepts them. Unreadable files change
// nothing, and the check of the configuration reports them.
func (l *Ledger) rotate(ctx context.Context) {
	next, err := l.opt.current()
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, l.timing.login+l.timing.slow)
	defer cancel()
	refusals, changed := make([]*refusal, len(l.ends.links)), make([]bool, len(l.ends.links))
	var wg sync.WaitGroup
	for i, link := range l.ends.links {
		if link.inUse() == next {
			continue
		}
		wg.Go(func() {
			err := link.adopt(ctx, next, l.prefix)
			changed[i], refusals[i] = err == nil, refusalIn(0, 0, err)
		})
	}
	wg.Wait()
	if slices.Contains(changed, true) {
		l.log.Info("using the changed credentials for etcd")
		l.saveCredentials()
	}
	var p problem.Problem
	if i := slices.IndexFunc(refusals, func(r *refusal) bool { return r != nil }); i >= 0 {
		p = problem.Problem{
			Code: problem.EtcdCredentialsUnused, Node: l.opt.Self,
			What: fmt.Sprintf("the changed credentials of %s don't work at etcd endpoint %s (%s), "+
				"so it keeps the previous ones until its daemon restarts",
				l.opt.Self, l.ends.links[i].url, refusals[i].why),
			Remedy: "make the change in etcd too, or correct the files under ledger.etcd; solevip keeps trying them",
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unused.IsZero() && !p.IsZero() {
		l.log.Warn("etcd needs attention", "what", p.String())
	}
	l.unused = p
}

// adopt changes to other credentials if they may write the ledger at this endpoint. Requests under
// way fail like those of a broken connection, and are repeated.
func (l *link) adopt(ctx context.Context, next credentials, prefix string) error {
	trial := l.with(l.url, next)
	defer trial.close() // after the exchange below, it has the previous connection
	if err := rehearseWrite(ctx, trial, prefix); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return errClosed
	}
	l.credentials, l.conf = next, trial.conf
	l.client, trial.client = trial.client, l.client
	l.login, trial.login = trial.login, l.login
	l.refusal.Store(nil)
	return nil
}

// rehearseWrite finds out whether a link may read and write below a prefix, and changes nothing.
// etcd checks the permissions for the whole transaction, although its condition is never true.
func rehearseWrite(ctx context.Context, l *link, prefix string) error {
	c, err := l.open(ctx)
	if err != nil {
		return err
	}
	never := &pb.Compare{
		Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix)),
		Target: pb.Compare_VERSION, Result: pb.Compare_LESS, TargetUnion: &pb.Compare_Version{Version: 0},
	}
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(prefix + "probe")}}}
	txn := &pb.TxnRequest{Compare: []*pb.Compare{never}, Success: []*pb.RequestOp{put}}
	_, err = pb.NewKVClient(c.ActiveConnection()).Txn(clientv3.WithRequireLeader(ctx), txn)
	return rpctypes.Error(err)
}

package etcd

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// unreadableError says that the keys are not a ledger that this program can read.
type unreadableError struct{ error }

func (e *unreadableError) Unwrap() error { return e.error }

func (l *Ledger) unreadable(cause error) error {
	return &unreadableError{problem.Remedied(fmt.Errorf("ledger at %s: %w", l.prefix, cause), problem.LedgerUnreadable,
		"inspect the key with etcdctl get --prefix, upgrade "+l.opt.Self+", or remove the key")}
}

// after is the view after an answer's changes. That a newer version is in force explains whatever can't be read.
func (l *Ledger) after(v *view, kvs []*mvccpb.KeyValue, rev int64) (*view, error) {
	changes := changesOf(l.prefix, kvs)
	for _, c := range changes {
		var now struct {
			Version int `json:"version"`
		}
		if c.key == metaKey && json.Unmarshal(c.kv.Value, &now) == nil {
			if err := (arbiter.Record{Version: now.Version}).KnownTo(l.opt.Self, l.opt.knows); err != nil {
				return nil, &unreadableError{fmt.Errorf("ledger at %s: %w", l.prefix, err)}
			}
		}
	}
	next, err := v.merge(changes, rev, l.known())
	if err != nil {
		return nil, l.unreadable(err)
	}
	return next, nil
}

// errGap says that an answer of changes alone doesn't make a complete view.
var errGap = errors.New("changes are missing")

// Read returns the ledger as it is at some instant between call and return.
func (l *Ledger) Read(ctx context.Context) (arbiter.Record, error) {
	v, err := l.read(ctx)
	if err != nil {
		l.doubted()
		return arbiter.Record{}, fmt.Errorf("read the ledger: %w", err)
	}
	return v.record, nil
}

// repeat makes attempts of a request that changes nothing, at one endpoint after another.
func (l *Ledger) repeat(ctx context.Context, do func(context.Context, *clientv3.Client) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.lifetime, cancel)()
	for n := 0; ; n++ {
		err := l.ends.ask(ctx, l.lifetime, l.ends.limit(n), do)
		if err == nil {
			return nil
		}
		if permanent(err) || ctx.Err() != nil {
			return withHint(err)
		}
		sleep.For(ctx, between(n))
	}
}

// between is the pause after the nth attempt.
func between(n int) time.Duration { return min(5*time.Millisecond<<min(n, 5), 100*time.Millisecond) }

func withHint(err error) error {
	if h := hint(err); h != "" {
		return problem.Remedied(err, problem.EtcdRefuses, h)
	}
	return err
}

// read is a linearizable read, of the changes since the last where that is enough.
func (l *Ledger) read(ctx context.Context) (*view, error) {
	base := l.lastExact()
	if base == nil {
		return l.fetch(ctx)
	}
	before, sent := l.known(), time.Now()
	var got *clientv3.GetResponse
	err := l.repeat(ctx, func(ctx context.Context, c *clientv3.Client) (err error) {
		before, sent = l.known(), time.Now()
		got, err = c.Get(ctx, l.prefix, clientv3.WithPrefix(), clientv3.WithMinModRev(base.rev+1))
		return err
	})
	if err != nil {
		return nil, err
	}
	v, err := l.absorb(base, before, (*pb.RangeResponse)(got), got.Header, sent)
	if errors.Is(err, errGap) {
		return l.fetch(ctx)
	}
	return v, err
}

// lastExact is the newest complete view, nil when there is none to build on.
func (l *Ledger) lastExact() *view {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.wentBack != "" {
		return nil
	}
	return l.exact
}

// absorb makes the next complete view of an answer of what changed since base. An answer counts all
// keys, which tells whether one was removed.
func (l *Ledger) absorb(base, before *view, got *pb.RangeResponse, head *pb.ResponseHeader, sent time.Time) (*view, error) {
	if base == nil {
		base = empty(head.ClusterId, 0)
	}
	if head.ClusterId != base.etcd {
		return nil, errGap
	}
	v, err := l.after(base, got.Kvs, head.Revision)
	if err != nil {
		return nil, err
	}
	if int64(len(v.keys)) != got.Count || before.contradicts(v) != "" {
		return nil, errGap // a full read decides
	}
	return v, l.settle(before, v, sent)
}

// fetch is a linearizable read of the whole ledger. It makes the ledger where there is none.
func (l *Ledger) fetch(ctx context.Context) (*view, error) {
	for {
		v, err := l.fetchOnce(ctx)
		l.mu.Lock()
		l.trouble = err
		l.mu.Unlock()
		if err != nil || v.formed() {
			return v, err
		}
		if err := l.form(ctx, v); err != nil {
			return nil, err
		}
	}
}

func (l *Ledger) fetchOnce(ctx context.Context) (*view, error) {
	before, v, sent, err := l.fetchUnjudged(ctx)
	if err != nil {
		return nil, err
	}
	return v, l.settle(before, v, sent)
}

// fetchUnjudged reads the whole ledger, and tells what was known when it was asked for.
func (l *Ledger) fetchUnjudged(ctx context.Context) (before, now *view, sent time.Time, err error) {
	var got *clientv3.GetResponse
	err = l.repeat(ctx, func(ctx context.Context, c *clientv3.Client) (err error) {
		before, sent = l.known(), time.Now()
		got, err = c.Get(ctx, l.prefix, clientv3.WithPrefix())
		return err
	})
	if err != nil {
		return nil, nil, sent, err
	}
	now, err = l.after(empty(got.Header.ClusterId, 0), got.Kvs, got.Header.Revision)
	return before, now, sent, err
}

// form makes the ledger, unless another node has.
func (l *Ledger) form(ctx context.Context, v *view) error {
	if len(v.keys) > 0 {
		return l.unreadable(errors.New("there are keys, and no " + metaKey))
	}
	if err := l.mayCreate(ctx); err != nil {
		if errors.Is(err, ErrOpen) {
			l.mu.Lock()
			l.uncreated = err
			l.mu.Unlock()
		}
		return err
	}
	m := meta{Schema: schema, Cluster: l.opt.Cluster, ID: rand.Text(), Etcd: fmt.Sprintf("%x", v.etcd), Op: l.operation()}
	key := l.prefix + metaKey
	err := l.repeat(ctx, func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).Then(clientv3.OpPut(key, encode(m))).Commit()
		return err
	})
	if err != nil {
		return fmt.Errorf("create the ledger: %w", err)
	}
	return nil
}

// operation names one operation, for the keys that it writes.
func (l *Ledger) operation() string {
	return fmt.Sprintf("%s-%s-%d", l.opt.Self, l.session, l.ops.Add(1))
}

func (l *Ledger) doubted() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.doubt = true
}

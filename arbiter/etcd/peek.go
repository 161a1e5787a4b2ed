package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/arbiter"
)

// Peek reads the ledger without taking part in it. It writes nothing, neither to etcd nor to the
// state directory, and doesn't compare the ledger with what the node remembers.
func Peek(ctx context.Context, opt Options) (arbiter.Record, error) {
	return peek(ctx, opt, func(context.Context, *Ledger, *view) error { return nil })
}

// Try is [Peek] for a node that is about to use these options. It fails unless the node may write
// the ledger, and that ledger is the one that the state directory remembers.
func Try(ctx context.Context, opt Options) (arbiter.Record, error) {
	return peek(ctx, opt, func(ctx context.Context, l *Ledger, now *view) error {
		past, err := recall(&l.opt)
		if err != nil {
			return err
		}
		if why := past.contradicts(now); why != "" {
			return fmt.Errorf("%w: %s", ErrWentBack, why)
		}
		return withHint(rehearseWrite(ctx, l.ends.pick(), l.prefix))
	})
}

func peek(ctx context.Context, opt Options, check func(context.Context, *Ledger, *view) error) (arbiter.Record, error) {
	opt.Inherit = false
	if err := opt.check(); err != nil {
		return arbiter.Record{}, err
	}
	t := timingFor(opt.TTL)
	ends, err := newEndpoints(&opt, t)
	if err != nil {
		return arbiter.Record{}, err
	}
	defer ends.close()
	lifetime, stop := context.WithCancel(ctx)
	defer stop()
	l := &Ledger{opt: opt, prefix: opt.keyPrefix(), timing: t, log: opt.Log, ends: ends, lifetime: lifetime}
	_, now, _, err := l.fetchUnjudged(ctx)
	if err == nil {
		err = check(ctx, l, now)
	}
	if err != nil {
		return arbiter.Record{}, err
	}
	return now.record, nil
}

// Remembered is the cluster and the prefix of the ledger that a state directory remembers. Both are
// "" when it remembers none, or that can't be read.
func Remembered(dir string) (cluster, prefix string) {
	var m struct {
		Cluster string `json:"cluster"`
		Prefix  string `json:"prefix"`
	}
	if b, err := os.ReadFile(filepath.Join(dir, memoryFile)); err != nil || json.Unmarshal(b, &m) != nil {
		return "", ""
	}
	return m.Cluster, m.Prefix
}

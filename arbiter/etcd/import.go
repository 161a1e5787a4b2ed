package etcd

import (
	"context"

	"github.com/solevip/solevip/arbiter"
)

// Import replaces an empty or a sealed ledger by a record that [arbiter.Imported] made, in one
// transaction. Its results are those of [Ledger.Propose], and it may be repeated: see [arbiter.Import].
func (l *Ledger) Import(ctx context.Context, r arbiter.Record) (arbiter.Record, error) {
	if err := l.mayCreate(ctx); err != nil {
		return arbiter.Record{}, notProposed(err)
	}
	return l.agree(ctx, arbiter.Record{}, arbiter.Import{Node: l.opt.Self, Record: r})
}

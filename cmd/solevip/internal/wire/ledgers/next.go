package ledgers

import (
	"context"
	"errors"
	"fmt"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/etcd"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
)

// TryNext implements [daemon.NextConfiguration.TryLedger].
func TryNext(ctx context.Context, env *startup.Env, accept func(arbiter.Record) error) error {
	next, err := env.Source().ReadNext(env.Conf)
	switch {
	case err != nil:
		return err
	case !next.Changed:
		return daemon.ErrSameAccess
	}
	records, err := Try(ctx, env, next.Conf)
	if err != nil {
		return err
	}
	var refusals []error
	for _, r := range records {
		if err := accept(r); err != nil {
			refusals = append(refusals, err)
		} else if err := env.Source().KeepAccess(next); err != nil {
			return fmt.Errorf("save the new settings for a rollback: %w", err)
		} else {
			return nil
		}
	}
	return errors.Join(refusals...)
}

// Try reads the ledger as this node would with another configuration. It changes nothing.
func Try(ctx context.Context, env *startup.Env, conf config.Config) ([]arbiter.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, max(2*peekTime, conf.Timing.TTL/2))
	defer cancel()
	b := offlineBackend(startup.Offline(conf, env.Node, env.Paths))
	if conf.Ledger.Etcd == nil {
		return b.peek(ctx, "")
	}
	r, err := etcd.Try(ctx, b.etcdOptions())
	return []arbiter.Record{r}, err
}

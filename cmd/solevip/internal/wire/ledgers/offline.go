package ledgers

import (
	"context"
	"errors"
	"os"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/etcd"
	"github.com/solevip/solevip/arbiter/remote"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/raftnode"
)

// This file reaches the ledger without joining it: the node doesn't register, and stores nothing.

// peek reads the configured ledger. An embedded ledger is read at the other nodes, which may run
// two different ones; the one with the id except is left out.
func (b *backend) peek(ctx context.Context, except string) ([]arbiter.Record, error) {
	offline := offlineBackend(b.env)
	switch {
	case b.env.Conf.Ledger.Etcd != nil:
		r, err := etcd.Peek(ctx, offline.etcdOptions())
		return []arbiter.Record{r}, err
	case len(b.env.Conf.Ledger.Arbiters) > 0:
		o, err := offline.remoteOptions()
		if err != nil {
			return nil, err
		}
		r, err := remote.Peek(ctx, o)
		return []arbiter.Record{r}, err
	}
	o, err := offline.raftOptions()
	if err != nil {
		return nil, err
	}
	return raftnode.Peek(ctx, o, except)
}

// RaftOptions returns the options with which a command can contact a node's peers.
func RaftOptions(conf config.Config, node string) (raftnode.Options, error) {
	return offlineBackend(startup.Offline(conf, node, app.Paths{})).raftOptions()
}

// ImportedByPeer reports whether another node runs an embedded ledger that was imported from the
// sealed export.
func ImportedByPeer(ctx context.Context, conf config.Config, node, seal string) bool {
	ctx, cancel := context.WithTimeout(ctx, peekTime)
	defer cancel()
	o, err := RaftOptions(conf, node)
	return err == nil && raftnode.ImportedByPeer(ctx, o, seal)
}

// importer is a ledger on etcd or at remote arbiters.
type importer interface {
	Import(ctx context.Context, r arbiter.Record) (arbiter.Record, error)
	Close() error
}

// ErrSameLedger means that a sealed export would be imported into the ledger that it came from.
var ErrSameLedger = errors.New("the configuration names the sealed ledger itself")

// Import writes a record into the ledger on etcd or at remote arbiters, and returns the result.
func Import(ctx context.Context, conf config.Config, node string, r arbiter.Record) (now arbiter.Record, err error) {
	dir, err := os.MkdirTemp("", "solevip-import-")
	if err != nil {
		return now, unproposed{err}
	}
	defer os.RemoveAll(dir)
	b := offlineBackend(startup.Offline(conf, node, app.Paths{StateDir: dir}))
	first, cancel := context.WithTimeout(ctx, 5*peekTime)
	defer cancel()
	found, err := b.peek(first, "")
	switch {
	case err != nil:
		return now, unproposed{err}
	case found[0].Sealed() && found[0].Seal.ID == r.Origin.Seal:
		return now, ErrSameLedger
	}
	l, err := b.openImporter(ctx)
	if err != nil {
		return now, unproposed{err}
	}
	defer l.Close()
	return l.Import(ctx, r)
}

// unproposed is an [arbiter.ErrNotProposed] whose text is only that of its cause.
type unproposed struct{ error }

func (e unproposed) Unwrap() []error { return []error{e.error, arbiter.ErrNotProposed} }

func (b *backend) openImporter(ctx context.Context) (importer, error) {
	if b.env.Conf.Ledger.Etcd != nil {
		return etcd.Open(ctx, b.etcdOptions())
	}
	o, err := b.remoteOptions()
	if err != nil {
		return nil, err
	}
	return remote.Open(o)
}

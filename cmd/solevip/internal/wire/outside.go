package wire

import (
	"context"
	"errors"
	"log/slog"
	"os"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/etcd"
	"github.com/solevip/solevip/arbiter/remote"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/raftnode"
)

// These reach the file's ledger from outside: the node doesn't register, and remembers nothing of it.

// peek reads the file's ledger. The embedded one is read at the other nodes, which may lead two; the
// one with the id except is left out.
func (w *Wiring) peek(ctx context.Context, except string) ([]arbiter.Record, error) {
	// The daemon watches the certificates that its own wiring has loaded, and no others.
	outside := New(w.Conf, w.Node, w.Flags, w.agents, slog.New(slog.DiscardHandler))
	outside.source = w.source
	switch {
	case w.Conf.Ledger.Etcd != nil:
		r, err := etcd.Peek(ctx, outside.etcdOptions())
		return []arbiter.Record{r}, err
	case len(w.Conf.Ledger.Arbiters) > 0:
		o, err := outside.remoteOptions()
		if err != nil {
			return nil, err
		}
		r, err := remote.Peek(ctx, o)
		return []arbiter.Record{r}, err
	}
	o, err := outside.RaftOptions()
	if err != nil {
		return nil, err
	}
	return raftnode.Peek(ctx, o, except)
}

// ImportedByPeer reports whether another node runs in an embedded ledger that began from a sealed export.
func ImportedByPeer(ctx context.Context, conf config.Config, node, seal string) bool {
	ctx, cancel := context.WithTimeout(ctx, peekTime)
	defer cancel()
	o, err := New(conf, node, app.Paths{}, nil, slog.New(slog.DiscardHandler)).RaftOptions()
	return err == nil && raftnode.ImportedByPeer(ctx, o, seal)
}

// importer is a ledger that is kept elsewhere than on the nodes.
type importer interface {
	Import(ctx context.Context, r arbiter.Record) (arbiter.Record, error)
	Close() error
}

// ErrSameLedger says that a sealed export was to be imported into the ledger that it is of.
var ErrSameLedger = errors.New("the file names the sealed ledger itself")

// Import writes a record into a file's ledger on etcd or at remote arbiters. It returns the ledger as it is then.
func Import(ctx context.Context, conf config.Config, node string, r arbiter.Record) (now arbiter.Record, err error) {
	dir, err := os.MkdirTemp("", "solevip-import-")
	if err != nil {
		return now, unproposed{err}
	}
	defer os.RemoveAll(dir)
	w := New(conf, node, app.Paths{StateDir: dir}, nil, slog.New(slog.DiscardHandler))
	first, cancel := context.WithTimeout(ctx, 5*peekTime)
	defer cancel()
	found, err := w.peek(first, "")
	switch {
	case err != nil:
		return now, unproposed{err}
	case found[0].Sealed() && found[0].Seal.ID == r.Origin.Seal:
		return now, ErrSameLedger
	}
	l, err := w.importer(ctx)
	if err != nil {
		return now, unproposed{err}
	}
	defer l.Close()
	return l.Import(ctx, r)
}

// unproposed is an [arbiter.ErrNotProposed] that says only its cause.
type unproposed struct{ error }

func (e unproposed) Unwrap() []error { return []error{e.error, arbiter.ErrNotProposed} }

func (w *Wiring) importer(ctx context.Context) (importer, error) {
	if w.Conf.Ledger.Etcd != nil {
		return etcd.Open(ctx, w.etcdOptions())
	}
	o, err := w.remoteOptions()
	if err != nil {
		return nil, err
	}
	return remote.Open(o)
}

package wire

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/arbiter/etcd"
	"github.com/solevip/solevip/cert"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/daemon"
)

func (w *Wiring) etcdOptions() etcd.Options {
	c := w.Conf.Ledger.Etcd
	o := etcd.Options{
		Self: w.Node, Cluster: w.Conf.Cluster.Name, Endpoints: c.Endpoints, Prefix: c.Prefix, User: c.Username,
		Password: c.Password.Reveal(), Dir: w.Flags.StateDir, TTL: w.Conf.Timing.TTL, Log: w.log.With("component", "ledger"),
		Dedicated: c.Dedicated, Quota: int64(c.QuotaMiB) << 20, NodeAt: w.machines().nodeAt,
	}
	if t := w.tlsFiles(EtcdTLS, c.TLS); t.CA != "" {
		o.TLS = &etcd.TLS{CA: t.CA, Cert: t.Cert, Key: t.Key}
		if t.Cert != "" {
			w.endings = append(w.endings, ending{EtcdTLS, func() cert.End { return CertificateEnd(EtcdTLS, t) }})
		}
	}
	return o
}

// etcd opens the ledger on etcd.
func (w *Wiring) etcd(ctx context.Context) (daemon.Arbiter, error) {
	l, err := etcd.Open(ctx, w.etcdOptions())
	if err != nil {
		return nil, hint.With(fmt.Errorf("ledger: %w", err), "see ledger.etcd in the file")
	}
	w.undo.OnStop("ledger", l.Close)
	return etcdLedger{l}, nil
}

// etcdLedger is etcd as the daemon sees it.
type etcdLedger struct{ *etcd.Ledger }

var (
	_ daemon.GroupConfirmer      = etcdLedger{}
	_ daemon.ReconnectingArbiter = etcdLedger{}
)

func (l etcdLedger) Status() daemon.LedgerStatus {
	s := l.Ledger.Status()
	return daemon.LedgerStatus{Leader: s.Leader, Quorum: s.Quorum, Problems: s.Problems, Seats: s.Seats}
}

func (l etcdLedger) Clean(ctx context.Context, nodes, groups []string) (removed, kept []string, err error) {
	found, err := l.GC(ctx, nodes, groups)
	return found.Removed, found.Kept, err
}

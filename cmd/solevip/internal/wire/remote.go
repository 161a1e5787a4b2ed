package wire

import (
	"fmt"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter/remote"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/daemon"
)

func (w *Wiring) remoteOptions() (remote.Options, error) {
	own, err := w.Certificate(LedgerTLS, w.Conf.Ledger.TLS)
	if err != nil {
		return remote.Options{}, hint.With(fmt.Errorf("ledger: %w", err),
			fmt.Sprintf("whoever runs the arbiters makes the files with solevip cert issue --cluster %s %s", w.Conf.Cluster.Name, w.Node))
	}
	return remote.Options{
		Cluster: w.Conf.Cluster.Name, Node: w.Node, Arbiters: w.Conf.Ledger.Arbiters, TLS: own, TTL: w.Conf.Timing.TTL,
		Dir: w.Flags.StateDir, Log: w.log.With("component", "ledger"), NodeAt: w.machines().nodeAt,
	}, nil
}

// remote opens the ledger at the arbiters of another cluster.
func (w *Wiring) remote() (daemon.Arbiter, error) {
	o, err := w.remoteOptions()
	if err != nil {
		return nil, err
	}
	l, err := remote.Open(o)
	if err != nil {
		return nil, hint.With(err, "see ledger.arbiters and ledger.tls in the file")
	}
	w.undo.OnStop("ledger", l.Close)
	return remoteLedger{l}, nil
}

// remoteLedger is the arbiters as the daemon sees them.
type remoteLedger struct{ *remote.Ledger }

var (
	_ daemon.SharedArbiter       = remoteLedger{}
	_ daemon.ReconnectingArbiter = remoteLedger{}
	_ daemon.ReconnectingArbiter = ledger{}
)

func (l remoteLedger) Status() daemon.LedgerStatus {
	s := l.Ledger.Status()
	return daemon.LedgerStatus{Leader: s.Leader, Quorum: s.Quorum, Problems: s.Problems, Seats: s.Seats}
}

// Served implements daemon.Host.
func (l ledger) Served() []api.Served {
	var out []api.Served
	for _, s := range l.Spaces() {
		c := api.Served{Cluster: s.Cluster}
		for _, n := range s.Nodes {
			m := api.ServedNode{Name: n.Name, Boot: n.Boot, Fenced: n.Fenced, Holds: append([]string{}, n.Holds...), BeatAgeMS: -1}
			if n.Age >= 0 {
				m.BeatAgeMS = n.Age.Milliseconds()
			}
			c.Nodes = append(c.Nodes, m)
		}
		out = append(out, c)
	}
	return out
}

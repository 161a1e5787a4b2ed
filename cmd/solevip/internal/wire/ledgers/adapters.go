package ledgers

import (
	"context"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter/etcd"
	"github.com/solevip/solevip/arbiter/remote"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/raftnode"
)

// raftLedger adapts package raftnode to the daemon's interfaces.
type raftLedger struct{ *raftnode.Node }

func (l raftLedger) Status() daemon.LedgerStatus {
	s := l.Node.Status()
	return daemon.LedgerStatus{Leader: s.Leader, Quorum: s.Quorum, Voters: s.Voters, Problems: s.Problems, Seats: s.Seats}
}

// AddNode implements daemon.Members.
func (l raftLedger) AddNode(ctx context.Context, node string) ([]string, bool, error) {
	m, err := l.Node.AddNode(ctx, node)
	return m.Voters, m.Changed, err
}

// RemoveNode implements daemon.Members.
func (l raftLedger) RemoveNode(ctx context.Context, node string) ([]string, bool, error) {
	m, err := l.Node.RemoveNode(ctx, node)
	return m.Voters, m.Changed, err
}

// Served implements daemon.Host.
func (l raftLedger) Served() []api.Served {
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

// etcdLedger adapts package etcd to the daemon's interfaces.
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

// remoteLedger adapts package remote to the daemon's interfaces.
type remoteLedger struct{ *remote.Ledger }

var (
	_ daemon.SharedArbiter       = remoteLedger{}
	_ daemon.ReconnectingArbiter = remoteLedger{}
	_ daemon.ReconnectingArbiter = raftLedger{}
)

func (l remoteLedger) Status() daemon.LedgerStatus {
	s := l.Ledger.Status()
	return daemon.LedgerStatus{Leader: s.Leader, Quorum: s.Quorum, Problems: s.Problems, Seats: s.Seats}
}

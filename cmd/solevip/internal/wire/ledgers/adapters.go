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

func (l raftLedger) Abilities() daemon.Abilities {
	return daemon.Abilities{
		StepDown: l.StepDown, Served: l.served, Voters: l.Voters, AddNode: l.addNode, RemoveNode: l.removeNode,
	}
}

func (l raftLedger) addNode(ctx context.Context, node string) ([]string, bool, error) {
	m, err := l.Node.AddNode(ctx, node)
	return m.Voters, m.Changed, err
}

func (l raftLedger) removeNode(ctx context.Context, node string) ([]string, bool, error) {
	m, err := l.Node.RemoveNode(ctx, node)
	return m.Voters, m.Changed, err
}

func (l raftLedger) served() []api.Served {
	var out []api.Served
	for _, s := range l.Spaces() {
		c := api.Served{Cluster: s.Cluster}
		for _, n := range s.Nodes {
			m := api.ServedNode{Name: n.Name, Boot: n.Boot, Fenced: n.Fenced, Holds: append([]string{}, n.Holds...), RenewalAgeMS: -1}
			if n.Age >= 0 {
				m.RenewalAgeMS = n.Age.Milliseconds()
			}
			c.Nodes = append(c.Nodes, m)
		}
		out = append(out, c)
	}
	return out
}

// etcdLedger adapts package etcd to the daemon's interfaces.
type etcdLedger struct{ *etcd.Ledger }

func (l etcdLedger) Status() daemon.LedgerStatus {
	s := l.Ledger.Status()
	return daemon.LedgerStatus{Leader: s.Leader, Quorum: s.Quorum, Problems: s.Problems, Seats: s.Seats}
}

func (l etcdLedger) Abilities() daemon.Abilities {
	return daemon.Abilities{Clean: l.clean, Confirm: l.Confirm}
}

func (l etcdLedger) clean(ctx context.Context, nodes, groups []string) (removed, kept []string, err error) {
	found, err := l.GC(ctx, nodes, groups)
	return found.Removed, found.Kept, err
}

// remoteLedger adapts package remote to the daemon's interfaces.
type remoteLedger struct{ *remote.Ledger }

func (l remoteLedger) Status() daemon.LedgerStatus {
	s := l.Ledger.Status()
	return daemon.LedgerStatus{Leader: s.Leader, Quorum: s.Quorum, Problems: s.Problems, Seats: s.Seats}
}

func (l remoteLedger) Abilities() daemon.Abilities {
	return daemon.Abilities{RenewalTimeout: l.RenewalTimeout}
}

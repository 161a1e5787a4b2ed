// Package snapshottest builds snapshots, so that their readers can be tested without a cluster.
package snapshottest

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
)

// Boot is the boot of a node in these snapshots.
func Boot(node string) arbiter.Boot { return arbiter.Boot{Node: node, Kernel: "k", Incarnation: "i"} }

// New returns what db1 knows after its first record. db1, db2 and db3 may hold the group "db",
// which has protection fence and this entry in the ledger.
func New(entry arbiter.Group) *snapshot.Snapshot {
	entry.Protection = arbiter.ProtectFence
	cl := &snapshot.Cluster{Self: "db1", Boot: Boot("db1"), TTL: 3 * time.Second, Known: true, Pulses: claim.Pulses{}}
	cl.Record = arbiter.Record{Index: 1, Version: arbiter.Version, Nodes: map[string]arbiter.Node{}, Groups: map[string]arbiter.Group{"db": entry}}
	g := Group("db", arbiter.ProtectFence, "db1", "db2", "db3")
	g.HasDatabase = entry.Data.Known()
	for _, name := range g.Config.Members {
		cl.Nodes = append(cl.Nodes, snapshot.Node{Name: name})
		cl.Record.Nodes[name] = arbiter.Node{Boot: Boot(name), Renewals: 1}
	}
	cl.Pulses.Observe(0, cl.Record)
	return snapshot.New(cl, g)
}

// Group returns a group of which the local node is a backup. All members have the same priority.
func Group(name string, protection arbiter.Protection, members ...string) *snapshot.Group {
	c := &snapshot.GroupConfig{Protection: protection, Member: true, Members: members, Priority: map[string]uint8{}, Unique: snapshot.Unique(name)}
	for _, member := range members {
		c.Priority[member] = 100
	}
	return &snapshot.Group{Name: name, LedgerName: name, Config: c, Machine: claim.View{Role: claim.Backup}}
}

// Renew advances the clock, and renews the leases of some nodes.
func Renew(cl *snapshot.Cluster, now time.Duration, nodes ...string) {
	for _, name := range nodes {
		n := cl.Record.Nodes[name]
		n.Renewals++
		cl.Record.Nodes[name] = n
	}
	cl.Now = now
	cl.NoteReturns(now, cl.Record)
	cl.Pulses.Observe(now, cl.Record)
}

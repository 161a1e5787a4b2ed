package arbitertest

import (
	"context"
	"fmt"
	"testing"

	"github.com/solevip/solevip/arbiter"
)

// importer is a backend that imports also where version 3 is not in force.
type importer interface {
	Import(ctx context.Context, r arbiter.Record) (arbiter.Record, error)
}

// submit hands a command to a backend in the way that the program does.
func submit(ctx context.Context, l Ledger, c arbiter.Command) (arbiter.Record, error) {
	if i, is := c.(arbiter.Import); is {
		if l, can := l.(importer); can {
			return l.Import(ctx, i.Record)
		}
	}
	return l.Propose(ctx, c)
}

// Export is that of a sealed ledger with something of everything, in which a holds so many groups.
func Export(seal string, groups int) arbiter.Record {
	r := arbiter.Record{
		Index: 1 << 20, Version: arbiter.Version, Nodes: map[string]arbiter.Node{}, Groups: map[string]arbiter.Group{},
		Seal:        arbiter.Seal{Node: "a", ID: seal, Operator: "ops"},
		Fences:      []arbiter.Fence{{Target: Boot("c"), By: Boot("a"), State: arbiter.FenceOff}},
		Devices:     map[string]map[string]arbiter.Device{"a": {"ipmi": {Identity: "uuid-a", Operator: "ops", By: "b"}}},
		Maintenance: arbiter.Maintenance{Serial: 2}, History: arbiter.HistoryOf(arbiter.Change{To: "a", Epoch: 7}),
	}
	for _, name := range Nodes {
		r.Nodes[name] = arbiter.Node{Boot: Boot(name), Renewals: 100, Knows: arbiter.Version, Shared: "ledger.ttl 3s\n"}
	}
	for i := range groups {
		r.Groups[fmt.Sprint("group-", i)] = arbiter.Group{
			Epoch: 7, Holder: Boot("a"), Protection: arbiter.ProtectFence, Addresses: fmt.Sprintf("10.0.%d.%d", i/250, i%250), At: int64(i) * 7919,
		}
	}
	return r
}

func importOf(node, id string, export arbiter.Record) arbiter.Import {
	return arbiter.Import{Node: node, Record: arbiter.Imported(export, id)}
}

// later is an import with epochs beyond an era.
func later(c arbiter.Import, era uint64) arbiter.Import {
	c.Record = c.Record.After(era)
	return c
}

// registerAll registers every node with the newest version.
func (w *twin) registerAll() {
	w.t.Helper()
	for _, name := range Nodes {
		w.must(arbiter.Register{Boot: Boot(name), Seen: w.record.Nodes[name].Renewals, Knows: arbiter.Version, Nodes: Nodes})
	}
}

// moves imports more groups than a transaction of etcd has operations, over what an earlier attempt
// left. It then seals the ledger, and calls that off.
func moves(t *testing.T, ledgers map[string]Ledger) {
	w, a, b := newTwin(t, ledgers), Boot("a"), Boot("b")
	if _, can := ledgers["a"].(importer); !can {
		w.registerAll()
	}
	w.must(importOf("b", "called-off", Export("seal-0", 1)))
	w.refused(arbiter.InUse, later(importOf("c", "other", Export("seal-2", 1)), 1))
	backup := Export("", 1)
	w.refused(arbiter.InUse, later(importOf("c", "backup", backup), 2))
	first := later(importOf("b", "first", Export("seal-1", 130)), 2)
	w.must(first)
	w.refused(arbiter.Unregistered, arbiter.Renew{Boot: a})
	w.registerAll()
	epoch := w.record.Groups["group-0"].Epoch
	w.must(arbiter.Release{Group: "group-0", Boot: a, Epoch: epoch})
	w.must(arbiter.Take{Group: "group-0", Boot: b, Protection: arbiter.ProtectFence, Addresses: "10.0.0.0", Seen: arbiter.See(w.record, "group-0")})
	w.must(first) // its answer was lost
	w.refused(arbiter.InUse, importOf("c", "other", Export("seal-2", 1)))
	w.refused(arbiter.InUse, later(importOf("c", "other", Export("seal-2", 130)), 9))

	w.must(arbiter.Seal{Node: "c", ID: "seal-3", Operator: "ops"})
	w.must(arbiter.Seal{Node: "a", ID: "seal-4", Operator: "ops"})
	export := w.record
	w.must(arbiter.Renew{Boot: b})
	w.refused(arbiter.Sealed, arbiter.Take{Group: "new", Boot: b, Protection: arbiter.ProtectFence, Addresses: "10.1.0.0"})
	w.must(arbiter.Release{Group: "group-1", Boot: a, Epoch: epoch})
	w.read()

	w.refused(arbiter.Stale, importOf("c", "spent", Export("seal-1", 130)))
	w.must(importOf("c", "back", export))
	w.read()
}

// importsRace has two imports meet a first take. Only one of the three may count.
func importsRace(t *testing.T, ledgers map[string]Ledger) {
	w := newTwin(t, ledgers)
	w.registerAll()
	commands := map[string]arbiter.Command{
		"a": importOf("a", "first", Export("seal-1", 2)),
		"b": importOf("b", "second", Export("seal-2", 3)),
		"c": arbiter.Take{Group: "new", Boot: Boot("c"), Protection: arbiter.ProtectFence, Addresses: "10.1.0.0"},
	}
	won := 0
	for node, code := range race(t, ledgers, func(node string) arbiter.Command { return commands[node] }) {
		if code == "" {
			won++
			w.record, _ = arbiter.Apply(w.record, commands[node])
		}
	}
	if won != 1 {
		t.Fatalf("%d of them were carried out", won)
	}
	w.read()
}

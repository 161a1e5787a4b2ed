package arbitertest

import (
	"testing"

	"github.com/solevip/solevip/arbiter"
)

// cycle is a command of a member that brings evidence about the writer of a database, or the
// writer's next boot, or nil.
func (c *Commands) cycle(self arbiter.Boot, r arbiter.Record) arbiter.Command {
	if !c.Databases || !r.AtLeast(withCycles) {
		return nil
	}
	node := pick(c.Rand, c.Nodes)
	n := r.Nodes[node]
	f, open := r.OpenCycle(node)
	suspect, stranded := r.StrandedBy(node)
	switch {
	case open && c.one(3):
		return arbiter.Witness{Boot: self, Target: f.Target, Seen: c.number(pick(c.Rand, []uint64{n.Renewals, n.Cycle.Last})), Method: "ipmi", At: 14}
	case n.Cycle.Owed && c.one(2):
		end := pick(c.Rand, []arbiter.CycleEnd{arbiter.CycleOn, arbiter.CycleUntouched, arbiter.CycleAbandoned})
		rival := arbiter.Rival{Boot: f.By, Renewals: c.number(r.Nodes[f.By.Node].Renewals)}
		return arbiter.Cycled{Boot: c.boot(self), Target: node, Seen: c.number(n.Cycle.Serial), End: end, Rival: rival, At: 15}
	case stranded:
		return arbiter.Cycle{Boot: c.boot(self), Target: n.Boot, Suspect: suspect, Seen: c.number(n.Cycle.Serial), At: 16}
	case r.Groups[c.Groups[0]].Holder == self && c.one(12):
		return c.register(self.Node, r)
	case c.one(30):
		return arbiter.Witness{Boot: c.boot(self), Target: n.Boot, Seen: c.number(n.Renewals), Method: "ipmi", At: 14}
	}
	return nil
}

// owed is a command about the power that a fence owes its target, or nil.
func (c *Commands) owed(self arbiter.Boot, r arbiter.Record) arbiter.Command {
	if !r.AtLeast(withOwe) {
		return nil
	}
	node := pick(c.Rand, c.Nodes)
	n := r.Nodes[node]
	switch f, open := r.OpenFence(node); {
	case open && (f.By == self || c.one(8)) && c.one(2):
		then := pick(c.Rand, []arbiter.Then{arbiter.ThenRestore, arbiter.ThenOn, arbiter.ThenOff})
		return arbiter.Owe{Boot: c.boot(self), Cut: arbiter.PowerCut{
			Target: f.Target, Group: f.Group, Epoch: c.number(f.Epoch), Operator: f.Operator, Reason: f.Reason,
			Then: then, Devices: 1 << c.Rand.IntN(3),
		}}
	case !n.Cycle.Cut.IsZero() && c.one(4):
		end := pick(c.Rand, []arbiter.CycleEnd{arbiter.CycleOn, arbiter.CycleDropped})
		return arbiter.Cycled{Boot: c.boot(self), Target: node, Seen: c.number(n.Cycle.Serial), End: end, At: 15}
	}
	return nil
}

// restores says whether a fence owes its target the power.
func (c *Commands) restores(r arbiter.Record) bool {
	return c.Databases && r.AtLeast(withCycles) && c.one(4)
}

// cycles has a lone writer come back on a virtual machine, and be power-cycled at the second attempt.
func cycles(t *testing.T, ledgers map[string]Ledger) {
	w := newTwin(t, ledgers)
	a, b, c := Boot("a"), Boot("b"), Boot("c")
	register := func(boot arbiter.Boot) {
		w.must(arbiter.Register{Boot: boot, Seen: w.record.Nodes[boot.Node].Renewals, Knows: arbiter.Version,
			Nodes: Nodes})
	}
	take := func(boot arbiter.Boot, group string) arbiter.Take {
		return arbiter.Take{Group: group, Boot: boot, Protection: arbiter.ProtectFence, Addresses: "address-of-" + group, RunID: "l1", Seen: arbiter.See(w.record, group)}
	}
	serial := func() uint64 { return w.record.Nodes["a"].Cycle.Serial }
	for _, boot := range []arbiter.Boot{a, b, c} {
		register(boot)
	}
	w.must(arbiter.AcceptLoss{Node: "c", Group: "mysql", To: "a", Operator: "ops", Reason: "it was filled"})
	w.must(take(a, "mysql"))
	back, again := a, a
	back.Kernel, again.Kernel = "second-kernel", "third-kernel"
	register(back)

	w.must(arbiter.Maintain{Node: "c", On: true, ForMS: 1000, Operator: "ops", Reason: "patches"})
	w.refused(arbiter.Unacceptable, arbiter.Cycle{Boot: b, Target: back, Suspect: a})
	w.must(arbiter.Maintain{Node: "c", Seen: 1, Operator: "ops"})
	w.must(arbiter.Cycle{Boot: b, Target: back, Suspect: a})
	w.must(arbiter.Cycled{Boot: b, Target: "a", Seen: serial(), End: arbiter.CycleUntouched})
	w.must(arbiter.Cycle{Boot: c, Target: back, Suspect: a, Seen: serial()})
	w.refused(arbiter.Busy, take(back, "nfs"))
	w.refused(arbiter.NotYours, arbiter.Cycled{Boot: b, Target: "a", Seen: serial(), End: arbiter.CycleAbandoned})
	w.refused(arbiter.Stale, arbiter.Witness{Boot: c, Target: back})
	w.must(arbiter.Witness{Boot: c, Target: back, Seen: w.record.Nodes["a"].Renewals, Method: "ipmi"})
	w.must(arbiter.Cycled{Boot: b, Target: "a", Seen: serial(), End: arbiter.CycleOn})
	register(again)
	w.must(take(again, "mysql"))

	// A claim for another group owes the power, too.
	w.must(take(again, "nfs"))
	w.must(take(b, "nfs"))
	w.must(arbiter.Intent{Group: "nfs", Boot: b, Epoch: 2, Suspect: again, Restore: true})
	w.must(arbiter.Clear{Group: "nfs", Boot: b, Epoch: 2, Suspect: again, Evidence: arbiter.PowerOffVerified, Restore: true})
	w.must(arbiter.Cycled{Boot: b, Target: "a", Seen: serial(), End: arbiter.CycleOn})
	w.read()
}

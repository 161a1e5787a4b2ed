package arbitertest

import (
	"testing"

	"github.com/solevip/solevip/arbiter"
)

// cycles has a lone writer come back on a virtual machine, and be power-cycled at the second attempt.
func cycles(t *testing.T, ledgers map[string]Ledger) {
	w := newTwin(t, ledgers)
	a, b, c := Boot("a"), Boot("b"), Boot("c")
	register := func(boot arbiter.Boot) {
		w.must(arbiter.Register{Boot: boot, Seen: w.record.Nodes[boot.Node].Beat, Knows: arbiter.Version, Nodes: Nodes})
	}
	take := func(boot arbiter.Boot, group string) arbiter.Take {
		return arbiter.Take{Group: group, Boot: boot, Protection: arbiter.ProtectFence, Addresses: "address-of-" + group, Life: "l1", Seen: arbiter.See(w.record, group)}
	}
	serial := func() uint64 { return w.record.Nodes["a"].Cycle.Serial }
	for _, boot := range []arbiter.Boot{a, b, c} {
		register(boot)
	}
	w.must(arbiter.Entrust{Node: "c", Group: "mysql", To: "a", Operator: "ops", Reason: "it was filled"})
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
	w.must(arbiter.Witness{Boot: c, Target: back, Seen: w.record.Nodes["a"].Beat, Method: "ipmi"})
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

package ledgers

import (
	"slices"
	"time"
)

// rounds is how often a storm strikes.
const rounds = 5

// storm strikes with one to three faults at a time, and ends with a plain crash.
func (w *world) storm() {
	w.settle()
	for range rounds {
		if w.over {
			return
		}
		w.strike(oneOf(w.dice, 1, 1, 1, 2, 2, 3), faults...)
		if w.dice.IntN(4) > 0 { // otherwise the next faults meet a cluster that is still recovering
			w.settle()
		}
	}
	w.failover()
}

// strike begins faults one after the other, and mends them in any order.
func (w *world) strike(count int, of ...fault) {
	t := w.plan.timing
	var fixes []func()
	for range count {
		w.sleep(between(w.dice, 0, oneOf(w.dice, t.Heartbeat, t.TTL)))
		fixes = append(fixes, oneOf(w.dice, of...)(w))
	}
	w.sleep(between(w.dice, 0, oneOf(w.dice, t.TTL, 3*t.TTL)))
	// Faults last for as long as a served node waits, so that their end can't hide a halt.
	w.await(never, func() bool { return !w.anybodyWaits() })
	for _, i := range w.dice.Perm(count) {
		w.log("MENDED fault %d of %d", i+1, count)
		fixes[i]()
		w.sleep(between(w.dice, 0, oneOf(w.dice, 0, t.TTL)))
	}
}

// anybodyWaits reports whether a served node's beat is overdue.
func (w *world) anybodyWaits() bool {
	w.audit.checkRenewals()
	return slices.ContainsFunc(w.machines, func(m *machine) bool {
		p := m.running
		return p != nil && w.audit.servedSince(m) != never && (!p.registered || w.now()-p.agreed > w.plan.timing.RenewInterval+w.plan.timing.Heartbeat/2)
	})
}

func (w *world) allUp() bool {
	return !slices.ContainsFunc(w.plan.groups, func(group string) bool {
		return !slices.ContainsFunc(w.members, func(m *machine) bool { return m.holds(group) })
	})
}

// settle waits, without faults, until all nodes beat and all groups are up.
func (w *world) settle() {
	limit := 2*w.plan.renewalBound() + 4*w.plan.timing.TTL
	if !w.await(limit, func() bool {
		return !w.anybodyWaits() && w.allUp() && !slices.ContainsFunc(w.machines, func(m *machine) bool { return !m.healthy() || !m.disk.sound() })
	}) {
		w.audit.broken(staysDown, "the cluster is not whole %v after the last fault", limit)
	}
}

// failover crashes the holder of a calm cluster, and measures how long its groups are down.
func (w *world) failover() {
	t := w.plan.timing
	w.settle()
	w.sleep(2*t.TTL + between(w.dice, 0, t.RenewInterval))
	w.settle()
	if w.over {
		return
	}
	m, began := w.holder(), w.now()
	oneOf(w.dice, m.losePower, m.loseDaemon)()
	moved := func() bool {
		return w.allUp() && !slices.ContainsFunc(w.plan.groups, func(g string) bool { return w.audit.epochs[g].boot.Node == m.name })
	}
	for ; !moved() && !w.over; w.sleep(time.Millisecond) {
		if bound := w.plan.failoverBound(); w.now() > began+bound+hookTime {
			w.audit.broken(failoverLate, "a group of %s is still down %v after its crash", m, bound)
		}
	}
	w.audit.count[failovers]++
	w.audit.measure("failover", w.now()-began-hookTime)
}

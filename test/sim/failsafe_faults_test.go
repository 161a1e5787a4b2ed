package sim

import (
	"math/rand/v2"
	"slices"
	"time"
)

// mixed is the plan of a seed, with failsafe in half of those whose kind doesn't ask for it.
func (k kind) mixed(seed uint64) Plan {
	p := k.plan(seed)
	p.Failsafe = p.Failsafe || rand.New(rand.NewPCG(seed, 7)).IntN(2) == 0
	return p
}

// withAbsences is a world whose ledger is away for long, and in which less else goes wrong.
func withAbsences(p *Plan) {
	r := rand.New(rand.NewPCG(p.Seed, 8))
	p.Failsafe, p.Reloads, p.Absences, p.Faults = true, true, 2+r.IntN(2), p.Faults/8
	p.Toggles, p.TTLs = r.IntN(5) == 0, r.IntN(5) == 0
	if !p.Databases && r.IntN(3) == 0 {
		p.Members, p.Newcomer = p.Members+1, true
	}
}

// sowAbsences gives each absence of the ledger its own part of the storm.
func (w *World) sowAbsences() {
	const first = 7 * time.Second // groups are up by then
	for i := range time.Duration(w.plan.Absences) {
		part := (w.plan.Storm - first) / time.Duration(w.plan.Absences)
		w.queue.add(first+i*part+w.upTo(part/5), func() { w.absence(w.between(w.plan.TTL, part*4/5)) })
	}
	if w.plan.Newcomer {
		for range 2 {
			w.queue.add(w.between(first, w.plan.Storm), w.changeMembers)
		}
	}
}

// absence takes the ledger from a holder, and from all, some or none of the others. More happens
// while it lasts.
func (w *World) absence(long time.Duration) {
	group := oneOf(w, w.groups...)
	holder := w.servingNode(group)
	if holder == nil {
		holder = oneOf(w, w.members()...)
	}
	switch w.rng.IntN(4) {
	case 0:
		w.outage(long)
	case 1: // it returns for the others first
		w.outage(w.upTo(long))
		w.cutFromLedger(holder, bothWays, long)
	case 2:
		w.cutFromLedger(oneOf(w, w.others(holder)...), w.rng.IntN(directions), w.upTo(long))
		fallthrough
	default:
		w.cutFromLedger(holder, w.rng.IntN(directions), long)
	}
	if w.short && w.chance(70) {
		w.after(w.upTo(long/3), w.changeMembers)
	}
	for range w.rng.IntN(4) {
		w.after(w.upTo(long), func() { w.disturb(oneOf(w, holder, oneOf(w, w.others(holder)...)), group) })
	}
}

// others are the members but one.
func (w *World) others(but *Node) []*Node {
	return slices.DeleteFunc(slices.Clone(w.members()), func(n *Node) bool { return n == but })
}

// disturb is one thing that happens to a holder or an heir while the ledger is away.
func (w *World) disturb(n *Node, group string) {
	ttl := w.plan.TTL
	switch w.rng.IntN(9) {
	case 0:
		n.restart(w.upTo(ttl / 2))
	case 1:
		n.reload()
	case 2:
		w.freeze(n, w.upTo(2*ttl))
	case 3, 4:
		w.isolate(n, w.rng.IntN(directions), w.upTo(3*ttl))
	case 5:
		w.delay(n, w.upTo(ttl*3/2), w.upTo(3*ttl))
	case 6:
		n.reboot()
	case 7:
		w.check(n, group, false)
		w.after(w.upTo(ttl), func() { w.check(n, group, true) })
	default:
		w.fault(n, group)()
	}
}

// restart kills the daemon, and starts another one after a pause.
func (n *Node) restart(pause time.Duration) {
	n.kill("daemon killed")
	n.w.after(pause, n.start)
}

// newcomer is the member that is added and removed, where the plan has one.
func (w *World) newcomer() *Node { return w.nodes[w.plan.Members-1] }

// listed are the members in the process's file.
func (p *Process) listed() []*Node {
	w := p.n.w
	if p.file.short {
		return w.others(w.newcomer())
	}
	return w.members()
}

// changeMembers adds the newcomer or removes it. The nodes learn of that in any order, and a
// reload that is refused is not tried again.
func (w *World) changeMembers() {
	w.short = !w.short
	w.log("new files list %s: %v", w.newcomer().name, !w.short)
	for _, n := range w.members() {
		step := n.reload
		switch {
		case n != w.newcomer():
		case w.short:
			step = n.stop
			w.audit.met[memberRemoved]++
		default:
			step = n.start
		}
		w.after(w.upTo(min(2*w.plan.TTL, w.plan.Storm-w.now)), step)
	}
}

// finishAdding reloads the nodes whose files lack the newcomer.
func (w *World) finishAdding() {
	for _, n := range w.members() {
		if n.file.short {
			n.reload()
		}
	}
}

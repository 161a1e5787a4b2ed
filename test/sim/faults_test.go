package sim

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/solevip/solevip/api"
)

// sowFaults plans what goes wrong, and when.
func (w *World) sowFaults() {
	for range w.plan.Faults {
		member := w.nodes[w.rng.IntN(w.plan.Members)]
		group := w.groups[w.rng.IntN(len(w.groups))]
		fault := w.fault(member, group)
		w.queue.add(w.between(2*time.Second, w.plan.Storm), fault)
	}
	for _, d := range w.data {
		d.sowFaults()
	}
	for at := 3 * time.Second; at < w.plan.Storm; at += 4 * time.Second {
		w.queue.add(at, w.operator)
	}
}

// Faults of which some plans have many.
const (
	cutOff     = 1
	outage     = 2
	restart    = 5
	crash      = 7
	checkFails = 10
	hungDarkly = 13
	powerCut   = 14
)

// fault is one thing that goes wrong, or that an operator does.
func (w *World) fault(n *Node, group string) func() {
	kind := w.rng.IntN(20)
	if w.plan.Mostly > 0 && w.chance(70) {
		kind = w.plan.Mostly
	}
	switch kind {
	case 0, cutOff:
		return func() { w.cut(n, w.rng.IntN(3), w.between(100*time.Millisecond, 15*time.Second)) }
	case outage:
		return func() { w.outage(w.between(100*time.Millisecond, 6*time.Second)) }
	case 3, 4:
		return func() { w.freeze(n, w.between(100*time.Millisecond, 15*time.Second)) }
	case restart:
		return func() {
			n.kill("daemon killed")
			switch {
			case w.chance(15):
				n.loseState()
			case w.plan.StaleFiles && w.chance(30):
				n.putStateBack()
			}
			w.after(w.between(100*time.Millisecond, 8*time.Second), n.start)
		}
	case 6:
		return func() {
			n.stop()
			for _, at := range []time.Duration{9 * time.Second, 15 * time.Second} {
				w.after(at, n.start)
			}
		}
	case crash:
		return func() {
			n.halt("machine crashes")
			w.after(w.between(2*time.Second, 30*time.Second), n.bootAfterFault)
		}
	case 8:
		mood := 1 + bmcMood(w.rng.IntN(int(bmcMoods-1)))
		return func() { n.bmc.ill(mood, w.between(2*time.Second, 30*time.Second)) }
	case 9:
		mood := hookMood(1 + w.rng.IntN(3))
		return func() {
			n.hooks = mood
			w.after(w.between(2*time.Second, 20*time.Second), func() { n.hooks = hooksWork })
		}
	case checkFails, 11:
		return func() {
			w.check(n, group, false)
			w.after(w.between(time.Millisecond, 2*time.Second), func() { w.check(n, group, true) })
		}
	case 12:
		return func() { w.switchover(w.nodes[w.rng.IntN(w.plan.Members)], n, group) }
	case hungDarkly:
		mood := 1 + bmcMood(w.rng.IntN(int(bmcMoods-1)))
		return func() { // it is ill just when it is needed
			n.bmc.ill(mood, w.between(5*time.Second, 30*time.Second))
			w.freeze(n, w.between(4*time.Second, 25*time.Second))
		}
	case powerCut:
		return func() { n.losePower(w.between(3*time.Second, 30*time.Second)) }
	case 15, 16:
		return func() {
			w.log("VRRP of %s is dropped everywhere", group)
			w.segment(group).cut = true
			w.after(w.between(time.Second, 20*time.Second), func() { w.segment(group).cut = false })
		}
	}
	if kind == 17 && w.plan.Reloads {
		return n.reload
	}
	if kind == 18 && w.plan.StaleFiles {
		return func() { n.putFilesBack(w.between(time.Second, 20*time.Second)) }
	}
	if kind == 19 && w.plan.AddressConflicts {
		return func() { w.segment(group).forge(w.between(time.Second, 20*time.Second)) }
	}
	return func() {
		if n.running {
			w.log("%s: netlink fails", n.name)
			n.kernel.broken = w.now + w.between(100*time.Millisecond, 4*time.Second)
		}
	}
}

// cut parts a node from the ledger and from the members. Half of a storm's cuts spare the latter.
func (w *World) cut(n *Node, how int, long time.Duration) {
	w.cutFromLedger(n, how, long)
	if w.plan.Failsafe && (w.calm || w.peers.IntN(2) == 0) {
		w.isolate(n, how, long)
	}
}

// cutFromLedger loses what a node sends to the ledger, what it is sent, or both.
func (w *World) cutFromLedger(n *Node, how int, long time.Duration) {
	n.cutOut, n.cutIn = how != inbound, how != outbound
	n.noteQuorum()
	w.log("%s: cut off (out %v, in %v) for %v", n.name, n.cutOut, n.cutIn, long)
	w.after(long, func() { w.fix(n) })
}

func (w *World) fix(n *Node) {
	n.cutOut, n.cutIn = false, false
	w.stir(retried)
	n.noteQuorum()
	n.ledger.push(n)
}

// outage is a ledger without a quorum.
func (w *World) outage(long time.Duration) {
	w.log("the ledger has no quorum for %v", long)
	l := w.ledger
	l.setDown(true)
	w.after(long, func() { l.setDown(false) })
}

func (w *World) freeze(n *Node, long time.Duration) {
	if p := n.process; p != nil && !p.paused {
		w.log("%s: daemon frozen for %v", n.name, long)
		p.freeze()
		w.after(long, p.thaw)
	}
}

// check is a health check that changes its mind.
func (w *World) check(n *Node, group string, fit bool) {
	n.ineligible[group] = !fit
	if p := n.process; p != nil && !n.votesOnly() {
		p.hand(func() {
			p.checks[group].tells <- !n.ineligible[group]
			p.noteHealth(group, !n.ineligible[group])
		})
	}
}

// switchover asks one node's daemon to have another take a group.
func (w *World) switchover(n, to *Node, group string) {
	p := n.process
	if p == nil || p.paused {
		return
	}
	w.log("%s: solevip switchover %s --to %s", n.name, n.own(group), to.name)
	req := api.SwitchoverRequest{Group: n.own(group), To: to.name}
	p.request(func(ctx context.Context) error {
		_, err := p.Switchover(ctx, req)
		return err
	})
}

// sowPaths plans when which member can't reach which node's power device, though others can. It has
// a source of randomness of its own, so that histories without it stay what they were.
func (w *World) sowPaths() {
	r := rand.New(rand.NewPCG(w.plan.Seed, 3))
	for range w.plan.Paths {
		from, to := w.nodes[r.IntN(w.plan.Members)], w.nodes[r.IntN(w.plan.Members)]
		begin, long := time.Duration(r.Int64N(int64(w.plan.Storm))), time.Duration(r.Int64N(int64(40*time.Second)))
		w.queue.add(begin, func() {
			w.log("%s doesn't reach the power device of %s for %v", from.name, to.name, long)
			from.unreached[to.name]++
			w.after(min(long, w.plan.Storm-begin), func() { from.unreached[to.name]-- })
		})
	}
}

// heal ends every fault: machines and daemons run, and everything works.
func (w *World) heal() {
	w.log("all is healed")
	w.calm, w.short = true, false
	w.ledger.setDown(false)
	for _, g := range w.groups {
		w.segment(g).cut = false
	}
	for _, d := range w.data {
		d.heal()
	}
	for _, n := range w.nodes {
		n.bmc.heal()
		clear(n.moods)
		n.hooks, n.dark, n.peering = hooksWork, false, peering{}
		w.fix(n)
		if n.running {
			n.kernel.broken = min(n.kernel.broken, w.now)
		}
		if n.process != nil && !n.clockStopped {
			n.process.thaw()
		}
		for _, g := range w.groups {
			w.check(n, g, true)
		}
		w.after(w.upTo(3*time.Second), func() { n.boot(); n.start() })
	}
	for at := range recovery / time.Second { // and the operators look more often
		w.after(at*time.Second, func() {
			w.tend()
			w.finishAdding()
			w.tendFailback()
			if w.plan.Edits > 0 {
				w.finishEdits()
			}
			for _, d := range w.data {
				d.attachAll()
			}
			for _, n := range w.nodes {
				n.start()
			}
		})
	}
}

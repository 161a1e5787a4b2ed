package sim

import (
	"math/rand/v2"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// In these worlds the database may fail over while its primary still runs. Under lease there are no
// power devices. Under fence the database accepts standby-detached, and a second group does not.

// unfenced is the base of those worlds. Each has the guard, and the hold of answers.
func unfenced(p *Plan) {
	withDatabases(p)
	p.Unfenced, p.DeadMan, p.TimeOuts, p.Reloads = true, true, true, true
	p.Strict, p.Maintenances, p.Rewinds = 0, 3, p.Seed%2 == 0
}

// withDeposals is a storm in which primaries are often lost while their servers live on.
func withDeposals(p *Plan) {
	r := rand.New(rand.NewPCG(p.Seed, 9))
	switch r.IntN(5) {
	case 0:
		withReplacements(p)
	case 1:
		withDatabases(p)
		withAbsences(p)
	default:
		p.Faults /= 2 + r.IntN(10)
	}
	unfenced(p)
	p.Deposals, p.Mostly, p.Orders = 2+r.IntN(3), 0, p.Orders/4
	p.Virtual, p.AcceptsLoss, p.Prompt = r.IntN(3) == 0, r.IntN(3) == 0, r.IntN(3) == 0
	p.Stops, p.Detaches, p.Ails = r.IntN(8) == 0, r.IntN(8) == 0, r.IntN(8) == 0
}

// withRollout is such a storm during an upgrade, or while the files differ in their protection.
func withRollout(p *Plan) {
	withDeposals(p)
	p.Upgrades, p.Switches = p.Seed%4 < 2, p.Seed%4 > 0
}

// hasDevices reports whether the files list power devices. A file that may ask for fence needs them.
func (p Plan) hasDevices() bool {
	return !p.Unfenced || p.Protection == fenced || p.Upgrades || p.Switches
}

// terms are a group's protection and evidence in the process's file.
func (p *Process) terms(group string) (arbiter.Protection, arbiter.Accept) {
	switch n, w := p.n, p.n.w; {
	case !w.isUnfenced(group):
		return w.plan.Protection, n.accept()
	case p.file.powerFence:
		return fenced, n.accept()
	case w.plan.Protection == leased:
		return leased, n.accept()
	}
	return fenced, p.n.accept(arbiter.StandbyDetached)
}

// isUnfenced reports whether a group is the database that files may let fail over without a fence.
func (w *World) isUnfenced(group string) bool { return w.plan.Unfenced && group == w.groups[0] }

// directClients write to each server at its own address, and don't wait for the previous answer.
func (d *Data) directClients() {
	w := d.w
	w.after(d.ease()*w.between(100*time.Millisecond, 400*time.Millisecond), d.directClients)
	for _, s := range d.servers {
		d.written++
		id := d.written
		s.write(id, func(ok bool) {
			if ok {
				d.acknowledge(s, id)
			}
		})
	}
}

// deposals are the ways to lose a node for a while. Its server outlives all but the last.
var deposals = []func(*Node, time.Duration){(*Node).restart, (*Node).freeze, (*Node).partition, (*Node).pause, (*Node).pauseWithClock, (*Node).losePower}

func (n *Node) freeze(long time.Duration) { n.w.freeze(n, long) }

// partition cuts the daemon off from the ledger and its peers. Replication goes on.
func (n *Node) partition(long time.Duration) {
	n.w.cutFromLedger(n, bothWays, long)
	n.w.isolate(n, bothWays, long)
}

// sowDeposals gives each loss of a primary its own part of the storm.
func (d *Data) sowDeposals() {
	const first = 7 * time.Second // there is a standby by then
	w := d.w
	for i := range time.Duration(w.plan.Deposals) {
		part := (w.plan.Storm - first) / time.Duration(w.plan.Deposals)
		w.queue.add(first+i*part+w.upTo(part/2), d.losePrimary)
	}
	if w.plan.Upgrades {
		for _, n := range w.nodes {
			w.queue.add(w.between(first, w.plan.Storm/2), n.upgrade)
		}
	}
	if w.plan.Switches {
		for range 6 {
			w.queue.add(w.between(first, w.plan.Storm), oneOf(w, w.members()...).reload)
		}
	}
	for at := first; w.plan.AcceptsLoss && at < w.plan.Storm; at += w.upTo(6 * time.Second) {
		w.queue.add(at, func() { oneOf(w, d.servers...).acceptLoss() })
	}
}

// losePrimary mostly takes the power device away, too. Often the successor is the next to fail.
func (d *Data) losePrimary() {
	w, n := d.w, d.named(d.record.Data.Primary).n
	long := min(w.between(w.failoverTime()/2, 2*w.failoverTime()), w.plan.Storm-w.now)
	if w.chance(90) {
		n.bmc.ill(oneOf(w, bmcGone, bmcGone, bmcGone, bmcGone, bmcRefuses, bmcRefuses, bmcNods, bmcLate), long)
	}
	oneOf(w, deposals...)(n, long)
	if w.chance(50) {
		d.onDeposal = func(successor *Server) {
			w.after(w.upTo(oneOf(w, 10*time.Millisecond, 3*time.Second)), successor.fails)
		}
	}
}

// fails is a fault of the server or its node that ends within the storm.
func (s *Server) fails() {
	w := s.n.w
	switch long := min(w.upTo(10*time.Second), w.plan.Storm-w.now); {
	case long <= 0:
	case w.chance(30):
		s.suffers(w.rng.IntN(4), long)
	default:
		oneOf(w, deposals...)(s.n, long)
	}
}

// upgrade restarts the daemon with this release, and a new file.
func (n *Node) upgrade() {
	n.w.log("%s: is upgraded", n.name)
	n.old = false
	n.restart(n.w.upTo(500 * time.Millisecond))
}

// unfencedTroubles last, as [troubles] do. Each takes the power device away, too.
var unfencedTroubles = map[string]func(w *World, n *Node, group string){
	"killed daemon and dead BMC": withoutBMC((*Node).restart),
	"frozen daemon and dead BMC": withoutBMC((*Node).freeze),
	"paused with the BMC":        withoutBMC((*Node).pause),
	"file asks for fence": func(_ *World, n *Node, _ string) {
		n.wantsFence = true
		n.reload()
	},
	"every BMC dead": func(w *World, _ *Node, _ string) { w.loseDevices() },
}

func withoutBMC(lose func(*Node, time.Duration)) func(*World, *Node, string) {
	return func(_ *World, n *Node, _ string) {
		n.bmc.mood = bmcGone
		lose(n, time.Hour)
	}
}

func (w *World) loseDevices() {
	for _, n := range w.nodes {
		n.bmc.mood = bmcGone
	}
}

package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
)

var failsafeStories = []story{
	{"the ledger is away for ten leases", under(fenced, failsafe), awayForLong},
	{"the ledger is away for ten leases, under lease", under(leased, failsafe, ttls), awayForLong},
	{"the ledger is away for ten leases, with watchdogs", under(fenced, withWatchdogs, failsafe), awayForLong},
	{"the ledger is away for ten leases, with a database", under(fenced, withDatabases, failsafe), awayForLong},
	{"the ledger is away for ten leases, with services", under(fenced, withServices, failsafe), awayForLong},
	{"the ledger is away for ten leases, and nodes reconnect slowly", under(fenced, reconnections, failsafe), awayForLong},
	{"the ledger is away, and a successor is cut off too", under(fenced, failsafe), successorCutOff},
	{"the ledger is away, and one of three successors is cut off too", under(leased, failsafe, four), successorCutOff},
	{"the ledger is away, and one file has failsafe off", under(fenced, failsafe), keyOffOnOne},
	{"the ledger is away, and the primary loses its standby's server",
		under(fenced, withDatabases, goesAlone, failsafe), standbyLostInOutage},
	{"the holder alone loses the ledger, and then is unfit", under(fenced, failsafe), aloneThenIneligible},
	{"the holder alone loses the ledger, and then is unfit, under lease", under(leased, failsafe), aloneThenIneligible},
	{"the holder alone loses the ledger, and then is unfit, with watchdogs", under(fenced, withWatchdogs, failsafe), aloneThenIneligible},
	{"the holder alone loses the ledger, and then hangs", under(fenced, withWatchdogs, slowDriver, failsafe), aloneThenHangs},
	{"promises come later and later", under(leased, failsafe), promisesLag},
	{"a frozen holder finds promises that came after its lease", under(leased, failsafe), thawsToLatePromises},
	{"successors restart and reload", under(fenced, failsafe), successorsRestart},
	{"successors restart and reload, with a database", under(fenced, withDatabases, failsafe), successorsRestart},
	{"a reload gives the holder its ledger back", under(fenced, failsafe), regainsLedger},
	{"a reload gives the holder its ledger back, under lease", under(leased, failsafe), regainsLedger},
	{"a reload gives the primary its ledger back", under(fenced, withDatabases, failsafe), regainsLedger},
	{"a reload gives the ledger back, with watchdogs", under(fenced, withWatchdogs, failsafe), regainsLedger},
	{"a member is added that the holder doesn't know", under(fenced, failsafe, growing), addedMeanwhile},
	{"a member is added that the holder doesn't know, under lease", under(leased, failsafe, growing), addedMeanwhile},
	{"a member is removed before the ledger is away", under(fenced, failsafe, three), removedBefore},
	{"a virtual holder is started twice", under(fenced, failsafe, twins), startedTwice},
	{"a virtual holder is started twice, under lease", under(leased, failsafe, twins, ttls), startedTwice},
	{"a virtual primary is started twice", under(fenced, virtual, failsafe), startedTwice},
}

func TestFailsafeStories(t *testing.T) { playAll(t, failsafeStories, *seeds/20) }

func failsafe(p *Plan) { p.Failsafe = true }
func four(p *Plan)     { p.Members = 4 }
func growing(p *Plan)  { p.Members, p.Newcomer = p.Members+1, true }
func twins(p *Plan)    { p.Virtual, p.StaysOff, p.Groups, p.PowerOnAfterFence = true, true, 1, false }

// keeps lets time pass in which a holder has g1 up at every instant. The epoch stays, no machine is
// shot or reset, and no write fails.
func (w *World) keeps(holder *Node, long time.Duration) bool {
	end, epoch, was := w.now+long, w.ledger.record.Groups["g1"].Epoch, w.audit.Count
	w.queue.add(end, func() {})
	for w.Found == "" && w.now < end && w.act() {
		switch is := &w.audit.Count; {
		case !holder.answers("g1") || w.ledger.record.Groups["g1"].Epoch != epoch:
			w.fail("story", "%s has lost epoch %d of g1, though all members answer it", holder.name, epoch)
		case is.Shots > was.Shots || is.Resets > was.Resets:
			w.fail("G3", "a machine was shot or reset, and all were well")
		case is.Refused > was.Refused:
			w.fail("story", "a write to the database on %s has failed", holder.name)
		}
	}
	return w.Found == ""
}

// holdsAlone returns a holder that alone has lost the ledger, and has outlived its last beat's lease.
func (w *World) holdsAlone() (holder *Node, ok bool) {
	if holder = w.begun(); w.Found != "" {
		return nil, false
	}
	holder.cutForGood = true
	w.cutFromLedger(holder, bothWays, time.Hour)
	return holder, w.keeps(holder, w.between(w.plan.longest(), 3*w.plan.longest()))
}

// failsOver is that another machine has g1 up in time.
func (w *World) failsOver(from *Node) {
	began := w.now
	w.awaits("g1 fails over", func() bool { return w.servingNode("g1") != nil && !from.answers("g1") })
	if took := w.now - began; took > 4*w.plan.longest() {
		w.fail("liveness", "g1 took %v to fail over", took)
	}
}

// stopsAtDeadline is G6 for a holder that gets no more renewals: neither earlier, nor later.
func (w *World) stopsAtDeadline(holder *Node) {
	w.runTo(w.now + 20*time.Millisecond) // answers under way arrive
	stop := holder.clock.When(w.audit.granted[holder.bootID()] - w.plan.Margin)
	w.keeps(holder, stop-time.Millisecond-w.now)
	w.runTo(stop + w.plan.Margin/2)
	if holder.answers("g1") {
		w.fail("G6", "%s has g1 up after its deadline", holder.name)
	}
}

func awayForLong(w *World) {
	if holder := w.begun(); w.Found == "" {
		w.outlives(holder, 10)
	}
}

// outlives is an outage of so many leases that no client notices.
func (w *World) outlives(holder *Node, leases int) {
	long := time.Duration(leases) * w.plan.longest()
	w.outage(long)
	for end := w.now + long + w.plan.Reconnect + 2*w.plan.longest(); w.Found == "" && w.now < end; {
		writes := w.audit.Writes
		if w.keeps(holder, time.Second) && w.plan.Databases && w.audit.Writes == writes {
			w.fail("liveness", "the database on %s acknowledges no writes", holder.name)
		}
	}
}

// successorCutOff ends a hold by promises. The group comes up again when the ledger returns, but
// not when the successor does.
func successorCutOff(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	w.outage(time.Hour)
	w.keeps(holder, w.upTo(3*w.plan.TTL))
	w.isolate(oneOf(w, w.others(holder)...), w.rng.IntN(directions), w.plan.TTL)
	w.stopsAtDeadline(holder)
	if w.runTo(w.now + 2*w.plan.TTL); len(w.upOn("g1")) > 0 {
		w.fail("G6", "g1 is up again without the ledger")
	}
	w.ledger.setDown(false)
	w.wellUnshot()
}

// keyOffOnOne is a holder or an heir without failsafe, until it is reloaded with the key on.
func keyOffOnOne(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	n := oneOf(w, w.members()...)
	n.reload()
	n.next.keyOff = true
	w.keeps(holder, w.plan.TTL)
	w.outage(2 * w.plan.TTL)
	w.stopsAtDeadline(holder)
	w.wellUnshot()
	n.reload()
	if w.runTo(w.now + w.plan.TTL); w.Found == "" {
		w.outlives(w.servingNode("g1"), 2)
	}
}

// standbyLostInOutage loses the standby while the ledger is away, so commits must wait for the
// ledger.
func standbyLostInOutage(w *World) {
	primary, ok := w.paired()
	if !ok {
		return
	}
	w.outage(5 * w.plan.TTL)
	w.keeps(primary, w.plan.TTL)
	w.data[0].part(time.Hour)
	w.runTo(w.now + time.Second)
	writes := w.audit.Writes
	if w.runTo(w.now + 3*w.plan.TTL); w.audit.Writes > writes {
		w.fail("G7", "%s acknowledges writes without its standby and without the ledger", primary.name)
	}
	w.awaits("the primary goes on alone", func() bool { return w.audit.Writes > writes })
}

func aloneThenIneligible(w *World) {
	if holder, ok := w.holdsAlone(); ok {
		holder.bmc.heal()
		w.check(holder, "g1", false)
		w.failsOver(holder)
	}
}

// aloneThenHangs leaves the watchdog as the only evidence, where the holder has one that counts.
func aloneThenHangs(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	holder.cutForGood = true
	w.cutFromLedger(holder, bothWays, time.Hour)
	w.runTo(w.now + w.between(w.plan.TTL, 3*w.plan.TTL))
	w.isolate(holder, bothWays, time.Hour)
	w.after(w.upTo(w.plan.TTL), func() { w.freeze(holder, time.Hour) })
	if holder.dog.told() {
		w.awaits("g1 fails over", func() bool { return w.servingNode("g1") != nil && !holder.answers("g1") })
	}
}

// promisesLag has promises arrive around the end of the lease, and at last after it.
func promisesLag(w *World) {
	holder, ok := w.holdsAlone()
	if !ok {
		return
	}
	slow := oneOf(w, w.members()...)
	for lag := w.upTo(w.plan.TTL); lag < 2*w.plan.TTL; lag += w.plan.TTL / 2 {
		w.delay(slow, lag, time.Hour)
		w.runTo(w.now + w.plan.TTL)
	}
	w.failsOver(holder)
}

// thawsToLatePromises is a daemon that may read promises before it notices that its lease has ended.
func thawsToLatePromises(w *World) {
	holder, ok := w.holdsAlone()
	if !ok {
		return
	}
	renewal := claim.RenewInterval(w.plan.TTL)
	for _, successor := range w.others(holder) {
		w.delay(successor, w.plan.TTL-renewal*3/4, time.Hour)
	}
	w.runTo(w.now + renewal)
	end := holder.clock.When(w.audit.granted[holder.bootID()])
	w.runTo(end - w.between(w.plan.Margin, renewal))
	w.freeze(holder, end+w.between(renewal/4, renewal)-w.now)
	w.failsOver(holder)
}

// successorsRestart restarts the successors during a hold by promises, with or without a ledger for
// them. The holder refuses to reload meanwhile.
func successorsRestart(w *World) {
	holder, ok := w.holdsAlone()
	if !ok {
		return
	}
	w.ledger.setDown(w.plan.Seed%2 == 0)
	holder.reload()
	for range 4 {
		if successor := oneOf(w, w.others(holder)...); w.chance(50) {
			successor.reload()
		} else {
			successor.restart(w.upTo(claim.RenewInterval(w.plan.TTL)))
		}
		w.keeps(holder, w.between(w.plan.TTL, 2*w.plan.TTL))
	}
	w.ledger.setDown(false)
	w.fix(holder)
	w.keeps(holder, 2*w.plan.TTL)
	w.awaitsWell()
}

// addedMeanwhile is a member that sees a silent holder, and was never asked for a promise. Once the
// holder's file has it, it is an heir like the others.
func addedMeanwhile(w *World) {
	holder, ok := w.holdsAlone()
	if !ok {
		return
	}
	w.segment("g1").cut = true // adverts must not be what holds it back
	w.changeMembers()
	w.keeps(holder, 6*w.plan.TTL)
	w.fix(holder)
	w.after(w.plan.TTL, w.finishAdding)
	w.keeps(holder, 2*w.plan.TTL)
	w.outage(time.Hour)
	w.keeps(holder, 2*w.plan.TTL)
	w.isolate(w.newcomer(), bothWays, time.Hour)
	w.stopsAtDeadline(holder)
}

// removedBefore is that a member which has left the files is not asked any more.
func removedBefore(w *World) {
	w.begun()
	w.changeMembers()
	w.runTo(w.now + 4*w.plan.TTL)
	if w.awaits("g1 is up", func() bool { return w.servingNode("g1") != nil }) {
		w.outlives(w.servingNode("g1"), 3)
	}
}

// startedTwice is a hypervisor that starts a machine on another host, while the first one still
// holds by promises. Heirs may restart just when the new boot has registered.
func startedTwice(w *World) {
	holder, ok := w.holdsAlone()
	if !ok {
		return
	}
	twin := holder.copy()
	for _, d := range w.data {
		s := &Server{n: twin, data: d, disk: d.on(holder).disk}
		s.log = slices.Clone(s.log)
		d.servers = append(d.servers, s)
	}
	twin.boot()
	if !w.awaits("the new boot registers", func() bool { return w.ledger.record.Current(twin.bootID()) }) {
		return
	}
	if !w.audit.onPromises(holder) {
		w.fail("story", "the first boot no longer holds by promises")
	}
	for _, successor := range w.others(holder) {
		if w.chance(50) {
			successor.restart(w.upTo(time.Second))
		}
	}
	w.failsOver(holder)
}

package sim

import (
	"context"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
)

// unfencedUnder is a world in which only the story's faults happen.
func unfencedUnder(p arbiter.Protection, bend ...func(*Plan)) kind {
	return under(p, append([]func(*Plan){unfenced, rejoins, func(p *Plan) { p.Groups, p.Virtual = 1, p.Seed%4 == 3 }}, bend...)...)
}

func longLease(p *Plan)     { p.TTL = 20 * time.Second }
func demotesSlowly(p *Plan) { p.DemoteWithin = 10 * time.Second }
func upgrades(p *Plan)      { p.Upgrades = true }

func unfencedStories(p arbiter.Protection) []story {
	pair, withThird := unfencedUnder(p), unfencedUnder(p, three, goesAlone)
	all := []story{
		{"the primary's daemon dies", pair, failsOver((*Node).restart)},
		{"the primary's daemon is frozen", pair, failsOver((*Node).freeze)},
		{"the primary is cut off", pair, failsOver((*Node).partition)},
		{"the primary is paused", pair, failsOver((*Node).pause)},
		{"the primary is paused, and so is its clock", pair, failsOver((*Node).pauseWithClock)},
		{"the primary loses all power", pair, failsOver((*Node).losePower)},
		{"a paused primary resumes, cut off, with clients that time out", pair, ofPair(pairing.resumesCutOff)},
		{"the deposed primary's daemon starts without the ledger", unfencedUnder(p, demotesSlowly),
			ofPair(pairing.startsCutOff)},
		{"the deposed primary's daemon thaws", unfencedUnder(p, demotesSlowly), ofPair(pairing.thawsDeposed)},
		{"the deposed primary resumes after db detach", unfencedUnder(p, two), ofPair(pairing.resumesAfterDetach)},
		{"the deposed primary resumes, and begins a switchover", withThird, ofPair(pairing.resumesIntoSwitchover)},
		{"the standby's daemon restarts", pair, ofPair(pairing.standbyDaemonRestarts)},
		{"the standby hangs during the failover, and dies", pair, ofPair(pairing.standbyHangsAndDies)},
		{"the standby hangs during a check, and dies", pair, ofPair(pairing.standbyHangsInCheck)},
		{"one file asks for a power fence", unfencedUnder(p, observed), filesDiffer},
		{"the primary dies during failsafe mode", unfencedUnder(p, failsafe), ofPair(pairing.diesOnPromises)},
		{"the new primary restarts beside the deposed one", pair, ofPair(pairing.successorRestarts)},
		{"two primaries are deposed in turn", withThird, ofPair(pairing.deposedInTurn)},
		{"a replaced standby returns to the deposed primary", withThird, ofPair(pairing.formerStandbyReturns)},
		{"a lone primary is lost", unfencedUnder(p, goesAlone), ofPair(pairing.losesLonePrimary)},
		{"a loss is accepted before the primary is cleared", withThird, ofPair(pairing.acceptsLossBeforeClear)},
		{"a loss is accepted before the standby has detached", withThird, ofPair(pairing.acceptsLossAfterClear)},
		{"the primary is back before the standby has detached", pair, ofPair(pairing.returnsBeforePromotion)},
		{"the primary is lost during maintenance", pair, ofPair(pairing.lostInMaintenance)},
		{"the primary's file goes back to power fencing", pair, ofPair(pairing.primaryWantsFence)},
		{"the standby's file goes back to power fencing", pair, ofPair(pairing.standbyWantsFence)},
		{"the nodes are upgraded in turn", unfencedUnder(p, upgrades), ofPair(pairing.upgradedInTurn)},
		{"the ledger is restored while the primary runs", pair, ofPair(pairing.ledgerIsRestored)},
	}
	if p == leased {
		return all
	}
	return append(all,
		story{"the power device works", pair, ofPair(pairing.deviceWorks)},
		story{"a fence is cancelled, and the power device works", pair, ofPair(pairing.fenceIsCancelled)},
		story{"the primary holds another group", unfencedUnder(p, twoGroups), ofPair(pairing.holdsAnotherGroup)},
		story{"the primary fails to demote", unfencedUnder(p, longLease), ofPair(pairing.failsToDemote)},
		story{"the power device is repaired between two failovers", unfencedUnder(p, two), ofPair(pairing.deviceIsRepaired)},
	)
}

func TestUnfencedStories(t *testing.T) {
	for _, p := range []arbiter.Protection{leased, fenced} {
		t.Run(string(p), func(t *testing.T) { playAll(t, unfencedStories(p), *seeds/20) })
	}
}

// pairing is the members by their roles when a story begins. Third is nil with two members.
type pairing struct {
	*World
	d                       *Data
	primary, standby, third *Server
}

// ofPair plays a story once all is well and no power device answers. Afterwards all must recover.
func ofPair(play func(pairing)) func(*World) {
	return func(w *World) {
		if p, ok := w.awaitsPair(); ok {
			w.loseDevices()
			play(p)
			w.repaired()
		}
	}
}

func (w *World) awaitsPair() (pairing, bool) {
	d := w.data[0]
	w.calm = true
	w.awaits("there is a standby", func() bool { return w.audit.unwell() == "" && d.record.Data.Standby != "" })
	w.runTo(w.now + w.between(2*time.Second, 3*time.Second))
	p := pairing{World: w, d: d, primary: d.named(d.record.Data.Primary), standby: d.named(d.record.Data.Standby)}
	for _, s := range d.servers {
		if s != p.primary && s != p.standby {
			p.third = s
		}
	}
	return p, w.Found == ""
}

// failoverTime is a lease, one failed fence where that is needed, and a promotion.
func (w *World) failoverTime() time.Duration {
	if w.plan.Protection == leased {
		return w.silence() + 3*time.Second
	}
	return w.silence() + 3*callLimit + 3*time.Second
}

// takesOver requires a failover in time, and then lets the clients write for a while.
func (p pairing) takesOver(s *Server) bool {
	p.servesWithin(s, p.failoverTime())
	p.runTo(p.now + 2*time.Second)
	return p.Found == ""
}

// noFailover requires that no server is promoted, for longer than a failover takes.
func (p pairing) noFailover() {
	was := p.d.promoted
	if p.runTo(p.now + p.failoverTime() + 2*time.Second); p.d.promoted != was {
		p.fail("story", "%s was promoted in place of %s", p.d.promoted.n.name, was.n.name)
	}
}

// killsDaemon leaves the primary's server to its direct clients.
func (p pairing) killsDaemon() { p.primary.n.kill("daemon killed") }

// confirmsOff is an operator who powers the primary off, and says so.
func (p pairing) confirmsOff() {
	n := p.primary.n
	n.halt("an operator powers it off")
	p.mustRun(p.standby.n, func(ctx context.Context, on *Process) error {
		return on.FenceConfirm(ctx, api.ConfirmRequest{Node: n.name, Operator: "ann", Reason: "its power is off"})
	})
}

func (w *World) mustRun(n *Node, do func(context.Context, *Process) error) {
	if err := w.command(n, do); err != nil {
		w.fail("liveness", "a command on %s is refused: %v", n.name, err)
	}
}

// failsOver loses the primary for longer than a failover takes. It must rejoin without an operator.
func failsOver(lose func(*Node, time.Duration)) func(*World) {
	return ofPair(func(p pairing) {
		p.primary.n.cutForGood = true
		lose(p.primary.n, p.failoverTime()+2*time.Second)
		if p.takesOver(p.standby) && !p.primary.deposed {
			p.fail("story", "%s was replaced on other evidence: %s", p.primary.n.name, p.d.record.Evidence)
		}
		p.awaitsWell()
	})
}

func (p pairing) resumesCutOff() {
	n, long := p.primary.n, p.failoverTime()+2*time.Second
	p.d.hastyClient()
	n.cutForGood = true
	n.partition(time.Hour)
	n.pauseWithClock(long)
	p.takesOver(p.standby)
	p.runTo(n.resumesAt + 2*p.plan.TTL)
	if p.primary.writable || p.audit.met[resumedWithAddress] == 0 {
		p.fail("story", "%s did not resume with its lease, or is still writable", n.name)
	}
}

func (p pairing) startsCutOff() {
	n := p.primary.n
	p.killsDaemon()
	n.cutForGood = true
	n.partition(time.Hour)
	p.takesOver(p.standby)
	n.start()
	p.demotesAtOnce()
}

// demotesAtOnce is due when the deposed primary has a daemon again. Until then, a direct client that
// cancels its commit would get a success.
func (p pairing) demotesAtOnce() {
	if p.runTo(p.now + 3*time.Second); p.primary.writable {
		p.fail("G7", "the deposed primary %s stays writable, and its daemon runs", p.primary.n.name)
	}
}

func (p pairing) thawsDeposed() {
	p.primary.n.freeze(time.Hour)
	p.takesOver(p.standby)
	p.primary.n.process.thaw()
	p.demotesAtOnce()
}

// resumesAfterDetach pauses a primary that holds back a success, for a write that the standby lacks.
func (p pairing) resumesAfterDetach() {
	n := p.primary.n
	p.d.part(time.Hour)
	p.d.hastyWrite()
	p.awaits("an answer is held back", func() bool { return len(n.kernel.held.answers) > 0 })
	n.pauseWithClock(p.failoverTime() + 3*time.Second)
	p.takesOver(p.standby)
	p.standby.detach()
	p.awaits("the database is detached", func() bool { return p.d.record.Data.IsDetached() })
	n.kernel.broken = n.resumesAt + time.Second // so the address is still up when the daemon learns of that
	p.runTo(n.resumesAt)
	p.demotesAtOnce()
}

// resumesIntoSwitchover is a switchover that was requested during the pause, and whose target has died
// since. The deposed primary must not undo its demotion when that switchover fails.
func (p pairing) resumesIntoSwitchover() {
	n := p.primary.n
	n.cutForGood = true
	n.pauseWithClock(p.failoverTime() + 3*time.Second)
	p.runTo(p.now + 500*time.Millisecond)
	p.switchover(p.third.n, p.standby.n, "g1")
	p.takesOver(p.standby)
	p.runTo(n.resumesAt - time.Second)
	p.standby.n.losePower(time.Minute)
	p.runTo(n.resumesAt + 20*time.Second)
	if p.primary.writable {
		p.fail("story", "%s is still writable", n.name)
	}
}

// standbyDaemonRestarts must end no session of the standby's readers.
func (p pairing) standbyDaemonRestarts() {
	p.standby.closing = false
	p.standby.n.restart(p.upTo(time.Second))
	if p.keeps(p.primary.n, 4*time.Second) && p.standby.closing {
		p.fail("serves", "%s demotes a server that is a standby", p.standby.n.name)
	}
}

// filesDiffer has one member ask for a power fence. All nodes must give the same, true verdict.
func filesDiffer(w *World) {
	if _, ok := w.awaitsPair(); ok {
		w.loseDevices()
		n := w.nodes[(int(w.plan.Seed)+1)%w.plan.Members]
		n.wantsFence = true
		n.reload()
		w.endure()
	}
}

func (p pairing) diesOnPromises() {
	p.primary.n.cutForGood = true
	p.cutFromLedger(p.primary.n, bothWays, time.Hour)
	p.keeps(p.primary.n, 3*p.plan.TTL)
	p.killsDaemon()
	p.takesOver(p.standby)
}

func (p pairing) successorRestarts() {
	p.killsDaemon()
	p.takesOver(p.standby)
	p.standby.die("crashes")
	p.standby.n.restart(p.upTo(time.Second))
	p.awaits("a primary serves again", func() bool { return p.servingNode(p.d.group) != nil })
	p.runTo(p.now + 2*time.Second)
}

func (p pairing) awaitsStandby(s *Server) bool {
	p.awaits(s.n.name+" is the standby", func() bool { return p.d.record.Data.Standby == s.n.name })
	p.runTo(p.now + 2*time.Second)
	return p.Found == ""
}

// deposedInTurn has the third member leave the first primary, of which it has unacknowledged commits.
func (p pairing) deposedInTurn() {
	p.killsDaemon()
	p.third.n.freeze(p.failoverTime())
	if p.takesOver(p.standby) && p.awaitsStandby(p.third) {
		p.standby.n.freeze(time.Hour)
		p.takesOver(p.third)
		p.primary.n.start()
		p.standby.n.process.thaw()
		p.awaitsWell()
	}
}

// formerStandbyReturns has a server without a daemon reconnect, still set up to acknowledge.
func (p pairing) formerStandbyReturns() {
	p.standby.n.kill("daemon killed")
	p.standby.cutLink(time.Hour)
	if p.awaitsStandby(p.third) {
		p.killsDaemon()
		p.takesOver(p.third)
		p.standby.linkCut = 0
		p.runTo(p.now + 3*time.Second)
	}
}

func (p pairing) losesLonePrimary() {
	p.d.part(time.Hour)
	p.awaits("the primary goes on alone", func() bool { return !p.primary.waits })
	p.killsDaemon()
	p.noFailover()
	p.needsConfirmation(p.standby)
}

// needsConfirmation requires that accept-loss promotes a server only once the primary is confirmed off.
func (p pairing) needsConfirmation(s *Server) {
	s.acceptLoss()
	p.noFailover()
	p.confirmsOff()
	if p.d.record.Data.Primary != s.n.name {
		s.acceptLoss()
	}
	p.awaits(s.n.name+" is promoted", s.serves)
}

// acceptsLossOnThird is an accept-loss that has passed the command's own checks. The standby's server
// still acknowledges, so the ledger must keep the third member waiting.
func (p pairing) acceptsLossOnThird() {
	to := p.third.n
	p.ledger.arrive(to.process, arbiter.AcceptLoss{Node: to.name, Group: p.d.group, Epoch: p.d.record.Epoch, To: to.name, Operator: "ann", Reason: "haste"}, 0, nil)
	p.standby.n.start()
	p.needsConfirmation(p.third)
}

// standbyDiesAt kills the primary's daemon, and the standby's at the instant of a change in the ledger.
func (p pairing) standbyDiesAt(change func() bool) bool {
	p.killsDaemon()
	for end := p.now + p.failoverTime(); p.Found == "" && !change() && p.act(); {
		if p.now > end {
			p.fail("liveness", "%s does not take over", p.standby.n.name)
		}
	}
	p.standby.n.kill("daemon killed")
	return p.Found == ""
}

func (p pairing) acceptsLossBeforeClear() {
	if p.standbyDiesAt(func() bool { return !p.d.record.Suspect.IsZero() }) {
		p.acceptsLossOnThird()
	}
}

func (p pairing) acceptsLossAfterClear() {
	if p.standbyDiesAt(func() bool { return p.primary.deposed }) {
		p.acceptsLossOnThird()
	}
}

// returnsBeforePromotion leaves a suspect that was never promoted. Its lease is enough only under lease.
func (p pairing) returnsBeforePromotion() {
	if !p.standbyDiesAt(func() bool { return p.primary.deposed }) {
		return
	}
	p.primary.n.start()
	if p.runTo(p.now + 2*p.failoverTime()); p.primary.serves() != (p.plan.Protection == leased) {
		p.fail("story", "%s serves again: %v", p.primary.n.name, p.primary.serves())
	}
}

func (p pairing) lostInMaintenance() {
	p.standby.n.maintain(p.failoverTime() + 4*time.Second)
	p.runTo(p.now + time.Second)
	p.killsDaemon()
	p.noFailover()
	p.takesOver(p.standby)
}

func (p pairing) primaryWantsFence() { p.wantsFence(p.primary.n) }
func (p pairing) standbyWantsFence() { p.wantsFence(p.standby.n) }

func (p pairing) wantsFence(n *Node) {
	n.wantsFence = true
	n.reload()
	p.keeps(p.primary.n, 3*time.Second)
	p.killsDaemon()
	p.noFailover()
	n.wantsFence = false
	n.reload()
}

// upgradesInTurn requires that the primary serves throughout.
func (p pairing) upgradesInTurn(nodes []*Node) {
	for _, i := range p.rng.Perm(len(nodes)) {
		nodes[i].old = false
		nodes[i].reload()
		p.keeps(p.primary.n, 3*time.Second)
	}
}

func (p pairing) upgradedInTurn() {
	p.upgradesInTurn(p.members())
	p.killsDaemon()
	p.takesOver(p.standby)
}

// ledgerIsRestored loses the record of who has the data. The files' protection must return afterwards.
func (p pairing) ledgerIsRestored() {
	backup := p.ledger.record
	for _, n := range p.nodes {
		n.kill("daemon killed")
	}
	p.runTo(p.now + 2*p.plan.TTL)
	backup.Index = p.ledger.record.Index + 1
	p.ledger.record = arbiter.Restored(backup, p.groups...)
	p.d.agreed(nil, p.ledger.record)
	for _, n := range p.others(p.primary.n) {
		n.start()
	}
	p.noFailover()
	p.needsConfirmation(p.standby)
}

func (p pairing) deviceWorks() {
	p.primary.n.bmc.heal()
	p.killsDaemon()
	p.powersOffFirst()
}

func (p pairing) powersOffFirst() {
	if p.awaits("the standby is promoted", p.standby.serves) && p.primary.deposed {
		p.fail("G2", "%s was replaced without a power-off, and its device works", p.primary.n.name)
	}
}

// fenceIsCancelled begins a short maintenance just after the intent.
func (p pairing) fenceIsCancelled() {
	p.primary.n.bmc.heal()
	p.killsDaemon()
	p.awaits("the fence begins", func() bool { return len(p.d.tried) > 0 })
	p.standby.n.maintain(2 * time.Second)
	p.powersOffFirst()
}

func (p pairing) holdsAnotherGroup() {
	p.switchover(p.primary.n, p.primary.n, "g2")
	p.awaits("the primary has g2", func() bool { return p.primary.n.answers("g2") })
	p.killsDaemon()
	p.takesOver(p.standby)
	if p.noFailover(); len(p.upOn("g2")) > 0 {
		p.fail("G2", "g2 is up on %v without a fence", p.upOn("g2"))
	}
}

// failsToDemote has the primary become the suspect while its lease runs. Its device refuses at once.
func (p pairing) failsToDemote() {
	n := p.primary.n
	n.bmc.mood, n.hooks = bmcRefuses, hooksFail
	p.check(n, p.d.group, false)
	p.awaits("the standby is promoted", p.standby.serves)
}

// deviceIsRepaired loses the same boot twice. The second time it can be powered off.
func (p pairing) deviceIsRepaired() {
	p.killsDaemon()
	p.takesOver(p.standby)
	p.primary.n.start()
	p.awaitsStandby(p.primary)
	p.switchover(p.standby.n, p.primary.n, p.d.group)
	if p.takesOver(p.primary) && p.awaitsStandby(p.standby) {
		p.deviceWorks()
	}
}

// standbyHangsInCheck has the standby answer only the first part of a check, and die once that is reported.
func (p pairing) standbyHangsInCheck() {
	p.primary.n.freeze(p.failoverTime())
	p.runTo(p.now + p.silence() - p.between(time.Second, 4*time.Second))
	for before, end := p.standby.checks, p.now+2*time.Second; p.standby.checks == before && p.now < end && p.act(); {
	}
	p.standby.note("hangs")
	p.standby.hangs = p.now + 2*time.Second
	p.runTo(p.now + p.between(time.Second*3/4, 2*time.Second))
	p.standby.n.losePower(5 * time.Second)
	p.runTo(p.now + p.failoverTime())
}

// standbyHangsAndDies has the standby's last beats repeat a check from before the hang.
func (p pairing) standbyHangsAndDies() {
	p.primary.n.freeze(p.failoverTime())
	p.runTo(p.now + p.silence() - p.between(time.Second, 3*time.Second))
	p.standby.note("hangs")
	p.standby.hangs = p.now + 2*time.Second
	p.runTo(p.now + p.between(time.Second/2, 3*time.Second/2))
	p.standby.n.losePower(5 * time.Second)
	p.runTo(p.now + p.failoverTime())
}

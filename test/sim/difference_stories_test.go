package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/daemon/notify"
)

// Stories about servers that differ at the same place in the log, or only seem to. No operator helps
// until a story says so.

// comparing has the default settings, with two members for odd seeds and three for even ones.
var comparing = spoilable(observed, goesAlone, func(p *Plan) {
	p.Members, p.Rewinds, p.AloneAfter = 3-int(p.Seed%2), false, defaultAloneAfter
})

var comparingThree = under(fenced, comparing.bend, three)

// duo is the primary and its standby when a story begins.
type duo struct {
	*World
	d                *Data
	primary, standby *Server
}

// ofDuo begins a story when the comparisons that follow the servers' starts have ended.
func ofDuo(play func(duo)) func(*World) {
	return func(w *World) {
		if primary, standby, ok := w.proved(); ok {
			w.runTo(w.now + 3*time.Second)
			play(duo{w, w.data[0], primary, standby})
		}
	}
}

// The causes, as the stories' parameters.
func harmlessSet(p duo)   { p.primary.turnLogOff(false) }
func harmlessAlter(p duo) { p.primary.alter(false) }
func randomAlter(p duo)   { p.primary.alter(true) }
func quietWrite(p duo)    { p.primary.writeUnlogged(false) }
func provedWrite(p duo)   { p.primary.writeUnlogged(true) }

func (p duo) switchOver() { p.switchover(p.primary.n, p.standby.n, "g1") }

// cutChannel keeps the daemons from reading each other's tables, so that a suspicion lasts.
func (p duo) cutChannel(long time.Duration) { p.d.unreadable = p.now + long }

func (p duo) restartDaemon(s *Server) {
	s.n.kill("daemon killed")
	p.after(200*time.Millisecond, s.n.start)
}

// endsProtected is that all servers become equal and the standby may take over, without an operator.
func (p duo) endsProtected() bool {
	return p.awaits("the pair is equal and protected", func() bool {
		primary := p.d.named(p.d.record.Data.Primary)
		differs := func(s *Server) bool { return len(s.differingTables(primary)) > 0 }
		return !slices.ContainsFunc(p.d.servers, differs) && p.audit.unwell() == ""
	})
}

// keepsRowsOf is that the primary has whatever it had past the log, whichever server it is by now.
func (p duo) keepsRowsOf(had contents) {
	if lacks := p.d.named(p.d.record.Data.Primary).lacks(had); len(lacks) > 0 {
		p.fail("same data", "the primary has lost rows of %v", lacks)
	}
}

func (p duo) isFound(s *Server, within time.Duration) bool {
	return trio{World: p.World}.awaitsEvent(s.n.name+" reports a difference", within,
		func() bool { return s.known == s.copy })
}

func (p duo) pages() int {
	return p.audit.chronicle.sent(notify.NoFailover) + p.audit.chronicle.sent(notify.Alarm) +
		p.audit.chronicle.sent(notify.Unprotected)
}

// replacesNothing also wants an alert, and no role for the server that differs.
func (p duo) replacesNothing(s *Server) {
	rebuilt := p.audit.Rebuilt
	p.runTo(p.now + 30*time.Second)
	switch {
	case p.audit.Rebuilt != rebuilt:
		p.fail("kept", "a server was rebuilt")
	case p.d.record.Data.Standby == s.n.name || s.known != s.copy:
		p.fail("same data", "%s differs, and is the standby or no longer reports that", s.n.name)
	case p.pages() == 0:
		p.fail("same data", "%s differs, and nobody was alerted", s.n.name)
	}
}

// operatorRebuilds is the end of a difference that solevip leaves to a person.
func (p duo) operatorRebuilds() {
	for _, s := range p.d.servers {
		if primary := p.d.named(p.d.record.Data.Primary); len(s.differingTables(primary)) > 0 {
			old := s.copy
			s.rebuild()
			p.awaits(s.n.name+" has a new copy", func() bool { return s.copy != old })
		}
	}
	p.endsProtected()
}

// onlyDelays is a suspicion that lasts, and that nothing but a switchover notices.
func onlyDelays(cause func(duo)) func(*World) {
	return ofDuo(func(p duo) {
		pages := p.pages()
		p.cutChannel(40 * time.Second)
		cause(p)
		p.switchOver()
		for range 35 {
			p.undisturbed(p.primary, time.Second)
			if said := p.primary.says(p.standby.n.name); !said.MayTakeOver {
				p.fail("false alarm", "a suspicion keeps the standby from taking over: %s", said.Why)
			}
		}
		if p.pages() != pages {
			p.fail("false alarm", "a suspicion has paged somebody")
		}
		p.runTo(p.now + 30*time.Second)
		if p.primary.serves() {
			p.switchOver()
		}
		p.awaits("the standby serves", p.standby.serves)
	})
}

func blocksNoFailover(cause func(duo)) func(*World) {
	return ofDuo(func(p duo) {
		p.cutChannel(time.Hour)
		cause(p)
		p.runTo(p.now + p.upTo(5*time.Second))
		p.primary.n.halt("machine crashes")
		p.servesWithin(p.standby, tolerance)
	})
}

// movesSoon is a switchover right after a harmless statement.
func movesSoon(cause func(duo)) func(*World) {
	return ofDuo(func(p duo) {
		cause(p)
		p.switchOver()
		p.servesWithin(p.standby, 5*time.Second)
		if p.endsProtected(); p.audit.Rebuilt > 0 {
			p.fail("false alarm", "a server was rebuilt")
		}
	})
}

// heals is a cause that explains its difference, and something that happens right after it.
func heals(cause, then func(duo)) func(*World) {
	return ofDuo(func(p duo) {
		cause(p)
		had := p.primary.signalled()
		p.runTo(p.now + p.upTo(2*time.Second)>>p.rng.IntN(6))
		then(p)
		if p.runTo(p.now + 5*time.Second); p.endsProtected() {
			p.keepsRowsOf(had)
		}
	})
}

func nothingElse(duo) {}

func (p duo) takePrimaryOutOfService() {
	p.setOutOfService(p.primary.n, true)
	p.awaits("another server serves", func() bool { return p.d.record.Data.Primary != p.primary.n.name })
	p.setOutOfService(p.primary.n, false)
	// The move may come between the rebuilds of two replicas. Then the cause is on a former primary.
	p.runTo(p.now + 15*time.Second)
	if slices.ContainsFunc(p.d.servers, func(s *Server) bool { return s.known == s.copy }) {
		p.operatorRebuilds()
	}
}

func (p duo) restartPrimarysDaemon() { p.restartDaemon(p.primary) }
func (p duo) restartStandbysDaemon() { p.restartDaemon(p.standby) }
func (p duo) crashStandby()          { p.standby.die("crashes") }

// lastMoment is a write after the switchover has found nothing in doubt, just before the demotion.
func lastMoment(p duo) {
	p.primary.onDrain = func() { p.primary.onDrain = nil; quietWrite(p) }
	p.switchOver()
	if p.awaits("the primary drains", func() bool { return p.primary.onDrain == nil }) && p.endsProtected() {
		p.keepsRowsOf(contents{Changes: p.primary.Changes})
	}
}

// whileDaemonIsAway is a write that only the next process can learn of.
func whileDaemonIsAway(p duo) {
	p.restartPrimarysDaemon()
	quietWrite(p)
	p.endsProtected()
}

// longLoad has pauses in which the replica could be rebuilt, only to differ again.
func longLoad(p duo) {
	p.primary.load(40*time.Second, p.plan.Seed%4 < 2)
	p.runTo(p.now + 20*time.Second)
	p.switchOver()
	p.runTo(p.now + 20*time.Second)
	if had := p.primary.signalled(); p.endsProtected() {
		p.keepsRowsOf(had)
	}
	if p.audit.Rebuilt != p.plan.Members-1 {
		p.fail("kept", "one load took %d rebuilds", p.audit.Rebuilt)
	}
}

// provedThenDies has no comparison, so only the primary's word keeps the standby from taking over.
func provedThenDies(p duo) {
	p.cutChannel(30 * time.Second)
	provedWrite(p)
	had := p.primary.signalled()
	if !(trio{World: p.World}).reach("the ledger knows", func() bool { return len(p.d.provedWrites) > 0 }) {
		return
	}
	p.runTo(p.now + p.upTo(2*time.Second)>>p.rng.IntN(8))
	p.primary.n.halt("machine crashes")
	p.runTo(p.now + 15*time.Second)
	p.primary.n.boot()
	if p.runTo(p.now + 20*time.Second); p.awaits("the primary serves again", p.primary.serves) {
		p.keepsRowsOf(had)
	}
}

// provedButEqual drops the standby only until it is compared.
func provedButEqual(p duo) {
	p.cutChannel(8 * time.Second)
	p.primary.turnLogOff(true)
	p.awaits("the standby is dropped", func() bool { return p.d.record.Data.Standby == "" })
	if p.endsProtected(); p.audit.Rebuilt > 0 {
		p.fail("false alarm", "a server was rebuilt")
	}
}

// backgroundTime is how long a difference without a signal may take to be found.
const backgroundTime = 75 * time.Second

// silentDamage may be the primary's, so it is left to a person.
func silentDamage(on func(duo) *Server) func(*World) {
	return ofDuo(func(p duo) {
		on(p).damage(archiveTable)
		if p.isFound(p.standby, backgroundTime) {
			p.replacesNothing(p.standby)
			p.operatorRebuilds()
		}
	})
}

func thePrimary(p duo) *Server { return p.primary }
func theStandby(p duo) *Server { return p.standby }

// knownThenDies has the primary die before it can drop the standby, whose daemon restarts, too.
func knownThenDies(p duo) {
	p.standby.writeUnlogged(false)
	if !p.isFound(p.standby, tolerance) {
		return
	}
	p.primary.n.halt("machine crashes")
	p.restartStandbysDaemon()
	p.runTo(p.now + 20*time.Second)
	p.primary.n.boot()
	if p.awaits("the primary serves again", p.primary.serves) {
		p.replacesNothing(p.standby)
	}
}

func crashDamages(p duo) {
	p.standby.crashWithDamage()
	if p.isFound(p.standby, tolerance) {
		p.replacesNothing(p.standby)
		p.operatorRebuilds()
	}
}

// writeOnBoth has the primary's cause seem to explain the replica's own row.
func writeOnBoth(p duo) {
	p.standby.writeUnlogged(false)
	if quietWrite(p); p.isFound(p.standby, tolerance) {
		old := p.standby.copy
		if p.runTo(p.now + 40*time.Second); p.standby.copy != old {
			p.fail("kept", "%s was rebuilt", p.standby.n.name)
		}
		p.operatorRebuilds()
	}
}

// writeAndDamage has a cause that explains only one of two differences.
func writeAndDamage(p duo) {
	p.primary.damage(archiveTable)
	if quietWrite(p); p.isFound(p.standby, tolerance) {
		p.replacesNothing(p.standby)
	}
}

// failsOverAfterWrite leaves the only copy of a row on a former primary.
func failsOverAfterWrite(p duo) {
	p.cutChannel(4 * time.Second)
	quietWrite(p)
	p.runTo(p.now + 2*time.Second)
	p.primary.die("crashes")
	if p.awaits("the standby serves", p.standby.serves) && p.isFound(p.primary, 4*tolerance) {
		p.replacesNothing(p.primary)
	}
}

// crashesBeforeRebuild damages the primary after a comparison has found every difference explained.
func crashesBeforeRebuild(p duo) {
	for _, s := range p.d.servers {
		s.hasOld = true
	}
	quietWrite(p)
	if !p.awaits("only the old data prevent a rebuild", func() bool { return p.standby.reported().DeadEnd != "" }) {
		return
	}
	p.primary.crashWithDamage()
	p.awaits("the primary serves again", func() bool { return p.primary.up && p.primary.serves() })
	for _, s := range p.d.servers {
		s.hasOld = false
	}
	p.replacesNothing(p.standby)
}

// promotedWithOwnRow has a replica serve a row that no other server has. Later a load on the next
// primary seems to explain that difference.
func promotedWithOwnRow(p duo) {
	p.cutChannel(time.Hour)
	p.standby.writeUnlogged(false)
	p.runTo(p.now + 2*time.Second)
	for _, s := range []*Server{p.primary, p.standby} {
		s.die("crashes")
		p.awaits("another server has taken over", func() bool {
			return p.d.record.Data.Primary != s.n.name && s.connected() && p.audit.unwell() == ""
		})
		p.runTo(p.now + 2*time.Second)
	}
	p.cutChannel(0)
	p.d.named(p.d.record.Data.Primary).writeUnlogged(false)
	if old := p.standby.copy; p.isFound(p.standby, 6*tolerance) {
		p.runTo(p.now + time.Minute)
		if p.standby.copy != old {
			p.fail("kept", "%s was rebuilt", p.standby.n.name)
		}
	}
}

// comparedUnderStrain has the replica apply late, and be ahead of commits that wait for it, while
// harmless statements keep it comparing.
func comparedUnderStrain(p duo) {
	for range 4 {
		if long := p.between(3*time.Second, 4500*time.Millisecond); p.chance(50) {
			p.d.blunder(blocked, long+2*time.Second)
		} else {
			p.standby.mute(long)
		}
		harmlessSet(p)
		p.runTo(p.now + 8*time.Second)
	}
	if p.endsProtected(); p.audit.Summed == 0 {
		p.fail("story", "nothing was compared")
	}
}

var differenceStories = []story{
	{"a SET only delays a switchover", comparing, onlyDelays(harmlessSet)},
	{"an ALTER only delays a switchover", comparing, onlyDelays(harmlessAlter)},
	{"a SET blocks no failover", comparing, blocksNoFailover(harmlessSet)},
	{"an ALTER blocks no failover", comparing, blocksNoFailover(harmlessAlter)},
	{"a switchover follows a SET", comparing, movesSoon(harmlessSet)},
	{"a switchover follows an ALTER", comparing, movesSoon(harmlessAlter)},
	{"equal servers are compared under strain", comparing, ofDuo(comparedUnderStrain)},
	{"a proved write has changed nothing", comparing, ofDuo(provedButEqual)},

	{"an unlogged write", comparing, heals(quietWrite, nothingElse)},
	{"an unlogged write, and a switchover", comparing, heals(quietWrite, duo.switchOver)},
	{"a proved write, and a switchover", comparing, heals(provedWrite, duo.switchOver)},
	{"a random column, and a switchover", comparing, heals(randomAlter, duo.switchOver)},
	{"a random column, and node standby", comparing, heals(randomAlter, duo.takePrimaryOutOfService)},
	{"a random column, and the primary's daemon restarts", comparing, heals(randomAlter, duo.restartPrimarysDaemon)},
	{"a proved write, and the standby's daemon restarts", comparing, heals(provedWrite, duo.restartStandbysDaemon)},
	{"an unlogged write, and the standby crashes", comparing, heals(quietWrite, duo.crashStandby)},
	{"an unlogged write just before the demotion", comparing, ofDuo(lastMoment)},
	{"an unlogged write while the daemon is away", comparing, ofDuo(whileDaemonIsAway)},
	{"a long load", comparing, ofDuo(longLoad)},

	{"the primary dies after a proved write", comparing, ofDuo(provedThenDies)},
	{"the primary dies after a proved difference", comparing, ofDuo(knownThenDies)},
	{"a failover follows an unlogged write", comparing, ofDuo(failsOverAfterWrite)},
	{"the standby is damaged silently", comparing, silentDamage(theStandby)},
	{"the primary is damaged silently", comparing, silentDamage(thePrimary)},
	{"a crash damages the standby", comparing, ofDuo(crashDamages)},
	{"both servers get an unlogged write", comparing, ofDuo(writeOnBoth)},
	{"a damaged primary gets an unlogged write", comparing, ofDuo(writeAndDamage)},
	{"a crash damages the primary before the rebuild", comparing, ofDuo(crashesBeforeRebuild)},
	{"a replica with a row of its own is promoted", comparing, ofDuo(promotedWithOwnRow)},

	// The quick tier plays only the first seed, which is a pair's.
	{"a long load, with three members", comparingThree, ofDuo(longLoad)},
	{"a crash damages the standby of three members", comparingThree, ofDuo(crashDamages)},
}

func TestDifferences(t *testing.T) { playAll(t, differenceStories, storySeeds(1)) }

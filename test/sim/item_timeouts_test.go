package sim

import (
	"time"

	"github.com/solevip/solevip/internal/service"
)

// editTimeouts gives a unit its own time-outs on one node, and has it use most of them for a while.
func (it *Item) editTimeouts(own, long time.Duration) {
	if it.spec.Kind == service.KindUnit && it.own == 0 {
		it.stack.n.w.log("%v: its own time-outs are now %v", it, own)
		it.own = own
		it.ail(itemSlow, long)
	}
}

// allowsOwnTime is that a daemon which could read a unit's time-out gives it that much time.
func (a *Audit) allowsOwnTime(p *Process, it *Item, verb string, left time.Duration) {
	if verb == "look" || it.ownReadBy != p {
		return
	}
	if a.met[ownTimeout]++; left < it.own {
		a.w.fail("time-out", "the %s of %v gets %v, and the unit allows %v", verb, it, left, it.own)
	}
}

// slowUnit edits a unit right before it is needed. Its time is far beyond all limits of the file.
func (s scene) slowUnit(n *Node) {
	n.stack("g1").first(func(it *Item) bool { return it.spec.Kind == service.KindUnit }).editTimeouts(2*time.Minute, time.Hour)
}

func slowUnitsSwitchOver(s scene) {
	s.slowUnit(s.holder)
	s.slowUnit(s.backup)
	s.switchesOver(oneOf(s.World, s.nodes...), 230*time.Second)
	s.want(s.audit.met[releasedDirty] == 0, "the stop was not cut short")
}

func slowUnitsDaemonStops(s scene) {
	s.slowUnit(s.holder)
	s.holder.stop()
	s.runsAfter(2*time.Minute, 0)
}

// slowSuspectReturns is a holder that loses its lease, and is back before a fence succeeds.
func slowSuspectReturns(s scene) {
	s.slowUnit(s.holder)
	mood, away := s.holder.bmc.mood, 3*s.plan.TTL
	s.holder.bmc.mood = bmcGone
	s.cut(s.holder, 0, away)
	s.pass(away + 5*time.Second)
	s.want(s.ledger.record.Groups["g1"].Suspect.Node == s.holder.name, "the holder has become the suspect")
	s.holder.bmc.mood = mood
	if s.chance(50) { // the next stop is quick, but a registration must not shorten the grace before it
		s.after(time.Minute, func() { clear(s.holder.moods); s.holder.respawn() })
	}
	s.runsAfter(2*time.Minute, s.audit.Shots)
	s.want(s.holder.running, "the former holder has its power")
}

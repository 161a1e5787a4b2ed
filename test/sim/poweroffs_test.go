package sim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/test/sim/exception"
)

// intent is one agreed right to shoot, by the rule or by an operator's order.
type intent struct {
	by, target arbiter.Boot
	former     arbiter.Boot // that a power cycle is for; zero for any other fence
	began      time.Duration
	ended      time.Duration // when the ledger closed it; 0 while it is open
	fired      map[*Process]int
	boots      int // of the target, at the last command
	repeats    int
	forced     bool   // an operator insists
	group      string // "" for an order or a power cycle
	index      uint64 // at which a group's fence was agreed
}

// intends notes a right to shoot that was agreed, or that ended.
func (a *Audit) intends(c arbiter.Command, before, after arbiter.Record) {
	a.tracksPower(c, before, after)
	for node, n := range after.Nodes {
		if n.Renewals != before.Nodes[node].Renewals {
			a.stirred[node] = a.w.now
		}
	}
	for node, it := range a.intents {
		if f, open := after.OpenFence(node); it.ended == 0 && (!open || f.By != it.by || f.Target != it.target) {
			it.ended = a.w.now
		}
	}
	switch c := c.(type) {
	case arbiter.Intent:
		a.replaces(c.Boot, c.Suspect, before)
		a.intents[c.Suspect.Node] = &intent{
			by: c.Boot, target: c.Suspect, began: a.w.now, fired: map[*Process]int{},
			group: c.Group, index: after.Index,
		}
	case arbiter.Release:
		a.tenancy(c.Boot).dirty[plain(c.Group)] = c.Dirty
	case arbiter.Take:
		delete(a.tenancy(c.Boot).dirty, plain(c.Group))
	case arbiter.Cycle:
		a.replaces(c.Boot, c.Target, before)
		a.intents[c.Target.Node] = &intent{by: c.Boot, target: c.Target, former: c.Suspect, began: a.w.now, fired: map[*Process]int{}}
		a.mayCycle(c, before)
	case arbiter.Order:
		a.replaces(c.Boot, c.Target, before)
		a.intents[c.Target.Node] = &intent{
			by: c.Boot, target: c.Target, forced: c.Force, began: a.w.now, fired: map[*Process]int{},
		}
		if left := a.leaseLeft(c.Target); left > 0 && !c.Force &&
			!a.w.excused(exception.ClockStoodStill, a.w.machine(c.Target).mayOverrun()) {
			a.w.fail("G3", "%s orders that %v is fenced, whose lease runs for another %v", c.Operator, c.Target, left)
		}
	}
}

// replaces is that one node shoots: a fence that is open is taken over from a fencer that stood
// still.
func (a *Audit) replaces(by, target arbiter.Boot, before arbiter.Record) {
	f, open := before.OpenFence(target.Node)
	if since := a.w.now - a.stirred[f.By.Node]; open && f.By != by && before.Current(f.By) && since < a.w.plan.TTL {
		a.w.fail("G3", "%v begins to fence %v; %v is at it, and beat %v ago", by, target, f.By, since)
	}
}

// pauses notes when the ledger goes on after it stood still.
func (a *Audit) pauses(c arbiter.Command) {
	if _, renews := renewal(c); !renews {
		return
	}
	if a.w.now > a.renewalAt+a.w.plan.TTL {
		a.resumed = a.w.now
	}
	a.renewalAt = a.w.now
}

// justNow is how long ago the same instant may be: what happens inside of a daemon takes no time
// here.
const justNow = time.Millisecond

// fires is the decision to send the command: on an intent that is agreed and open as of a reading
// of the ledger right before; once; and by the rule never in a maintenance.
func (a *Audit) fires(p *Process, s fence.Shot, target *Node) {
	it, by, now := a.intents[target.name], p.boot, a.w.now
	stale := a.w.plan.longest() * 102 / 100 // a reading is no longer on its way
	switch {
	case it == nil:
		a.w.fail("G3", "%v shoots %v, and nobody announced that", by, s.Boot)
		return
	case now > p.readAt+justNow && !p.excusedByThaw():
		a.w.fail("G3", "%v shoots %v, and read the ledger %v ago", by, s.Boot, now-p.readAt)
	case (it.by != by || it.target.String() != s.Boot) && now > it.began+stale:
		a.w.fail("G3", "%v shoots %v; announced is since %v that %v shoots %v", by, s.Boot, it.began, it.by, it.target)
	case it.ended > 0 && now > it.ended+stale:
		a.w.fail("G3", "%v shoots %v; that is settled since %v", by, s.Boot, it.ended)
	}
	a.recordedFirst(p, s, it, target)
	a.sparesHolder(p, it, target, plain(s.Group))
	if s.Group != "" {
		a.entitled(p, s, target)
	}
	switchedOn := !it.former.IsZero() && target.boots > it.boots && it.repeats < 2
	if it.fired[p] > 0 && a.w.excused(exception.SwitchedOnBetweenReadings, switchedOn) {
		it.repeats++
		it.fired[p]--
		a.cycled[it.former]--
	}
	it.boots = target.boots
	if it.fired[p]++; it.fired[p] > 1 {
		a.w.fail("G3", "%v shoots %v again, on one intent", by, s.Boot)
	}
	m, since := a.w.ledger.record.Maintenance, a.maintained
	seen := it.began > since || now > since+stale
	if (s.Group != "" || !it.former.IsZero()) && m.On && seen && now < since+m.For()*99/100 {
		a.w.fail("maintenance", "%v shoots %v for %s, in the maintenance since %v, for %v", by, s.Boot, s.Group, since, m.For())
	}
}

// entitled is that who shoots by the rule still knows that it holds the epoch, and that who
// couldn't beat while the ledger stood still had the time to.
func (a *Audit) entitled(p *Process, s fence.Shot, target *Node) {
	if left := a.leases[lease{p.boot, epochOf{plain(s.Group), s.Epoch}}] - p.n.read(); left <= 0 {
		a.w.fail("G3", "%v shoots %v for epoch %d of %s; its lease ended %v ago", p.boot, s.Boot, s.Epoch, s.Group, -left)
	}
	a.keepsGrace(p, s, target)
	t := target.process
	well := t != nil && !t.paused && !target.cutOut && !target.cutIn && t.boot.String() == s.Boot
	if since := a.w.now - a.resumed; well && since < claim.RenewInterval(a.w.plan.TTL) {
		a.w.fail("G3", "%v shoots %v, which is well, %v after the ledger stood still", p.boot, s.Boot, since)
	}
	if well {
		a.reconnects(p, s, target)
	}
}

// shot is the second half of G3: who shoots owns the newest epoch and shoots its suspect, or was
// ordered to; and no other machine is hit.
func (a *Audit) shot(p *Process, s fence.Shot, victim *Node) {
	a.Shots++
	a.cutsVoter(p, s, victim)
	a.shotForCause(victim, s.Boot, plain(s.Group))
	by, it := p.boot, a.intents[s.Target]
	a.unmoved(victim, s.Group == "" && it != nil && it.former.IsZero())
	epoch := epochOf{plain(s.Group), s.Epoch}
	g := a.w.ledger.reads().Groups[epoch.group]
	justSuspect := it != nil && it.target.String() == s.Boot && a.w.now <= a.accused[lease{it.target, epoch}]+a.w.plan.Margin
	switch {
	case victim.name != s.Target:
		a.w.fail("G3", "%v means to shoot %v, and shoots %s", by, s.Boot, victim.name)
	case s.Group == "" && it != nil && !it.former.IsZero():
		a.cycles(it, victim)
	case s.Group == "":
		a.Orders++
	case a.holders[epoch] != by ||
		g.Epoch != s.Epoch && !a.w.excused(exception.CommandUnderWay, a.w.now <= a.owned[epoch]+a.w.plan.Margin):
		a.w.fail("G3", "%v shoots %s for epoch %d of %s, which %v holds at epoch %d", by, victim.name, s.Epoch, s.Group, g.Holder, g.Epoch)
	case g.Suspect.String() != s.Boot && !g.Suspect.IsZero() && !a.w.excused(exception.CommandUnderWay, justSuspect):
		a.w.fail("G3", "%v shoots %v; the suspect of %s is %v", by, s.Boot, s.Group, g.Suspect)
	}
	now := victim.bootID()
	if victim.running && now.String() != s.Boot && !victim.runs(it.target) && a.leaseLeft(now) > 0 &&
		!a.w.excused(exception.RebootedTogether, a.w.plan.Virtual && a.waitsOnlyFor(now, by)) {
		a.w.fail("G3", "%v means to shoot %v, and shoots %v, which holds a group", by, s.Boot, now)
	}
}

// waitsOnlyFor reports whether a holder can't start any of its groups before it has fenced a former
// boot of the other node.
func (a *Audit) waitsOnlyFor(holder, other arbiter.Boot) bool {
	for _, g := range a.w.ledger.reads().Groups {
		if g.Holder == holder && (g.Suspect.Node != other.Node || g.Suspect.Kernel == other.Kernel) {
			return false
		}
	}
	return true
}

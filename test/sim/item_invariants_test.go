package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/test/sim/exception"
)

// situation is something that the histories must have met, or they prove nothing about it.
// Each [itemMood] is one, too.
type situation string

const (
	strayByHand       situation = "started by hand"
	strayAtBoot       situation = "started at boot"
	strayReported     situation = "a stray could be reported"
	strayStopped      situation = "a stray is stopped"
	restartedByHand   situation = "restarted by hand"
	died              situation = "dies"
	diedInMaintenance situation = "dies in a maintenance"
	restarted         situation = "restarted in place"
	lateEffect        situation = "a killed program takes effect"
	releasedDirty     situation = "a dirty release"
	shotWithItems     situation = "a living node is fenced with its items"
	killedInStep      situation = "the daemon is killed in a step"
	reloadedInStep    situation = "a reload in a step"
	faultInStep       situation = "another fault in a step"
	itemAdded         situation = "a file adds an item"
	itemChanged       situation = "a file changes an item"
	itemMoved         situation = "a file moves an item"
	itemRemoved       situation = "a file removes an item"
	hooksEdited       situation = "a file adds or removes the hooks"
	unlistedStopped   situation = "an item of a former file is stopped"
	ownTimeout        situation = "a unit has its own time-out"
)

func serviceSituations() []situation {
	all := []situation{
		strayByHand, strayAtBoot, strayReported, strayStopped, restartedByHand, died, diedInMaintenance, restarted,
		lateEffect, releasedDirty, shotWithItems, killedInStep, reloadedInStep, faultInStep,
		itemAdded, itemChanged, itemMoved, itemRemoved, hooksEdited, unlistedStopped, ownTimeout,
	}
	for _, mood := range itemMoods {
		all = append(all, situation(mood))
	}
	return all
}

// unmet are the situations that never came about.
func unmet(all []situation, met map[situation]int) []situation {
	return slices.DeleteFunc(slices.Clone(all), func(s situation) bool { return met[s] > 0 })
}

// itemNotes is what the judgement remembers of an item.
type itemNotes struct {
	stray      *stray        // nil unless somebody else started it
	pushed     uint64        // the newest record that the daemon had when it last began a look
	ownReadBy  *Process      // the last daemon that could read its own time-out
	blindAt    time.Duration // when a look last failed
	busyUntil  time.Duration // when its last slow call ended, or would have
	touched    bool          // a daemon has begun to start it, or has seen it run
	proved     bool          // it was seen running since its last start or stop
	stopping   bool          // the last start or stop was a stop
	ailing     bool          // it died, or was started or stopped, and was not seen running since
	startingAt time.Duration // when a look last found its start unfinished

	// These are about the time since the node last took the group.
	came        bool          // it was seen running
	needless    bool          // it was stopped while it and all above it were well
	justStarted bool          // at each such stop, one of them had only just finished its start
	unbindable  bool          // it was stopped just after the kernel had refused the addresses
	leftFor     time.Duration // the beginning of the maintenance in which it died, or 0
}

// stray is an item that somebody else started.
type stray struct {
	since    time.Duration
	by       *Process // that could report it; nil if none could yet
	reported uint64   // the first record that could have that report
}

// oneStack is the guarantee of a fence group: only one machine runs items that solevip started.
func (a *Audit) oneStack(group string) {
	if !a.w.plan.hasServices() || a.w.plan.Protection != fenced {
		return
	}
	var first *Item
	for _, n := range a.w.nodes {
		if it := n.stack(group).started(); first == nil {
			first = it
		} else if it != nil {
			a.w.fail("G1", "%v is %s, and %v is %s", first, first.state, it, it.state)
		}
	}
}

// starts judges the call of an item's Start.
func (a *Audit) starts(p *Process, it *Item) {
	w, s := a.w, it.stack
	w.log("%v: start", it)
	s.resumes()
	a.itemCalls++
	if w.plan.Protection != fenced && p.justThawed() {
		w.unless(exception.JustThawed, true, func() { a.mayPromote(p, s.group) })
	} else {
		a.promotes(p, s.group)
	}
	if it.state != service.Running {
		a.hooksEnded(s.n, s.group, "starts "+label(it.spec)+" of")
		a.startsInOrder(p, it)
		w.unless(exception.JustThawed, p.justThawed(), func() { a.noStrayElsewhere(p, it) })
		a.restartsWithCause(p, it)
		it.proved, it.ailing = false, true
	}
	it.touched, it.stopping, it.needless = true, false, false
}

func (p *Process) justThawed() bool { return p.thawed > 0 && p.n.w.now <= p.thawed+justNow }

func (p *Process) excusedByThaw() bool { return p.n.w.excused(exception.JustThawed, p.justThawed()) }

func (a *Audit) startsInOrder(p *Process, it *Item) {
	s := it.stack
	if upper := s.first(func(o *Item) bool { return !o.proved && s.above(o.spec, it.spec) }); upper != nil {
		a.w.fail("order", "%v is started, and %v was not seen running", it, upper)
	}
	if lower := s.startedBelow(it.spec); lower != nil && lower.came {
		a.w.fail("order", "%v is started, and %v below it was not stopped first", it, lower)
	}
	if s.above(marker, it.spec) && !s.n.answers(s.group) && !p.excusedByThaw() &&
		!a.w.excused(exception.KernelRefuses, s.bound && s.n.kernel.failedLately()) {
		a.w.fail("order", "%v is started, and the addresses are down", it)
	}
}

// failedLately reports whether the addresses may have gone because a call of the kernel failed.
func (k *Kernel) failedLately() bool { return k.broken > 0 && k.n.w.now < k.broken+time.Second }

// startedBelow is an item below a spec that a daemon started and that is not stopped, or nil.
func (s *Stack) startedBelow(spec service.Spec) *Item {
	return s.first(func(o *Item) bool { return o.ours && s.above(spec, o.spec) })
}

// restartsWithCause is that nothing healthy is restarted, and nothing at all in a maintenance.
func (a *Audit) restartsWithCause(p *Process, it *Item) {
	s := it.stack
	if !it.came || !s.bound { // a promotion that was cancelled may begin again in its epoch
		return
	}
	a.met[restarted]++
	needless := it.needless && !a.w.excused(exception.KernelRefuses, it.unbindable) && !it.excusedByStart()
	inMaintenance := it.leftFor > 0 && it.leftFor == a.maintenanceOn(p.n)
	switch {
	case !needless && !inMaintenance:
	case a.w.excused(exception.RefusedSwitchover, a.w.serverOf(s.n, s.group) != nil && !s.above(it.spec, marker)):
	case needless:
		a.w.fail("restart", "%v is restarted, and it was well, like all above it", it)
	default:
		a.w.fail("maintenance", "%v is restarted in the maintenance in which it died", it)
	}
}

// excusedByStart reports whether each needless stop of the item came just as a slow start ended.
func (it *Item) excusedByStart() bool {
	return it.stack.n.w.excused(exception.StartJustEnded, it.justStarted)
}

// maintenanceOn is the beginning of the maintenance that a node knows to be on, or 0.
func (a *Audit) maintenanceOn(n *Node) time.Duration {
	if m := a.w.ledger.record.Maintenance; m.On && m == n.replica.Maintenance && a.w.now < a.maintained+m.For()*99/100 {
		return a.maintained
	}
	return 0
}

// dies notes an item's death.
func (a *Audit) dies(it *Item) {
	a.met[died]++
	well := it.stack.first(func(o *Item) bool { return o.ailing }) == nil
	if since := a.maintenanceOn(it.stack.n); since > 0 && it.ours && well {
		a.met[diedInMaintenance]++
		it.leftFor = since
	}
	it.ailing = true
}

// stops judges the call of an item's Stop. Only a restart stops an item under the addresses or the
// hooks' service.
func (a *Audit) stops(p *Process, it *Item) {
	w, s := a.w, it.stack
	w.log("%v: stop", it)
	if it.state != service.Stopped { // a stop that timed out is repeated, even if it has worked since
		a.itemCalls++
	}
	if it.stray != nil {
		a.met[strayStopped]++
	}
	if it.ours {
		if !slices.Contains(s.listed(p.file.listing), it) {
			a.met[unlistedStopped]++
		}
		const oneCheck = 50 * time.Millisecond
		isCause := func(o *Item) bool { return o.ailing && !s.above(it.spec, o.spec) }
		wasCause := func(o *Item) bool {
			return o.startingAt > 0 && w.now <= o.startingAt+oneCheck && !s.above(it.spec, o.spec)
		}
		if s.first(isCause) == nil {
			it.justStarted = s.first(wasCause) != nil && (it.justStarted || !it.needless)
			it.needless = true
		}
		// A demotion that has begun for that cause is finished, even if the kernel recovers meanwhile.
		began := func(o *Item) bool { return o.unbindable && o.stopping && s.above(it.spec, o.spec) }
		it.unbindable = s.n.kernel.failedLately() && !s.n.answers(s.group) || s.first(began) != nil
		inUse := s.n.answers(s.group) || s.n.service(s.group).mayRun
		switch lower := s.startedBelow(it.spec); {
		case lower != nil:
			w.fail("order", "%v is stopped, and %v below it is %s", it, lower, lower.state)
		case it.needless && inUse && s.above(it.spec, marker) && !it.excusedByStart():
			w.fail("order", "%v is well, and is stopped before the addresses or the demote hook", it)
		}
	}
	it.proved, it.stopping, it.ailing = false, true, true
}

// sees notes the answer to a look.
func (a *Audit) sees(p *Process, it *Item, state service.State) {
	if p.dead.Load() {
		return
	}
	it.touched = it.touched || it.state != service.Stopped
	if it.stopping && it.touched && state != service.Stopped {
		it.stack.fenceable = true
	}
	switch state {
	case service.Stopped, service.Failed:
		a.seesStopped(p, it)
	case service.Unknown:
		it.blindAt = a.w.now
	case service.Changing:
		if it.ailing && !it.stopping {
			it.startingAt = a.w.now
		}
	case service.Running:
		it.proved = true
		if it.ours && !it.stopping {
			it.came, it.ailing, it.leftFor = true, false, 0
		}
	}
}

// upperRun is that the items above the addresses come before the promote hook and the addresses.
func (a *Audit) upperRun(s *Stack, does string) {
	if it := s.first(func(it *Item) bool { return !it.came && s.above(it.spec, marker) }); it != nil {
		a.w.fail("order", "%s %s %s, and %v was not seen running", s.n.name, does, s.group, it)
	}
}

// lowerStopped is that the items below the addresses go first, unless that has failed.
func (a *Audit) lowerStopped(s *Stack, does string) {
	if it := s.startedBelow(marker); it != nil && !s.fenceable {
		a.w.fail("order", "%s %s %s, and %v is %s", s.n.name, does, s.group, it, it.state)
	}
}

// unbinds judges addresses that go down. They go first only if the lease ends.
func (a *Audit) unbinds(p *Process, name string) {
	n, s := p.n, p.n.stack(plain(name))
	if !p.permits[name].Valid(n.read()) || a.w.ledger.record.Groups[name].Holder != p.boot {
		return
	}
	a.w.unless(exception.KernelRefuses, n.kernel.failedLately(), func() { a.lowerStopped(s, "unbinds") })
	if !n.kernel.failedLately() {
		s.withdrawn = p.failsafe()
	}
}

// couldReport notes the strays of which a renewal could carry the report: those that were there
// before the daemon, and those that it had the time to find.
func (a *Audit) couldReport(p *Process, sent time.Duration, r arbiter.Record) {
	for _, group := range a.w.groups {
		s := p.n.stack(group)
		for _, it := range s.items {
			if it.stray == nil || it.stray.by == p || p.dead.Load() || !slices.Contains(s.listed(p.file.listing), it) {
				continue
			}
			round := itemTiming.Interval + time.Second
			if s.first(func(o *Item) bool { return max(o.blindAt, o.busyUntil) > it.stray.since }) != nil {
				round += p.file.listing.list(group).StopTime()
				for _, o := range s.items {
					if o.own > 0 {
						round += o.own + service.KillReserve - itemTiming.Stop
					}
				}
			}
			if it.stray.since < p.began || sent > p.n.clock.At(max(it.stray.since, p.thawed)+round) {
				it.stray.by, it.stray.reported = p, r.Index
				a.met[strayReported]++
			}
		}
	}
}

// noStrayElsewhere is that nothing is started while a living member has a stray that it could report.
func (a *Audit) noStrayElsewhere(p *Process, it *Item) {
	for _, n := range a.w.members() {
		renewals := a.w.now < a.stirred[n.name]+a.w.plan.TTL && p.n.replica.Nodes[n.name].Renewals == a.w.ledger.record.Nodes[n.name].Renewals
		if n == p.n || n.process == nil || !renewals {
			continue
		}
		for _, o := range n.stack(it.stack.group).items {
			if s := o.stray; s != nil && s.by == n.process && s.reported <= it.pushed && o.blindAt <= s.since {
				a.w.fail("stray", "%v is started, and %v has been a stray since %v", it, o, s.since)
			}
		}
	}
}

// itemsAgreed judges a command that changed the ledger.
func (a *Audit) itemsAgreed(p *Process, c arbiter.Command, sent time.Duration, before, after arbiter.Record) {
	if !a.w.plan.hasServices() {
		return
	}
	switch c := c.(type) {
	case arbiter.Renew:
		if c.Seen == before.Nodes[c.Boot.Node].Renewals { // any other may be a late copy, and reports nothing
			a.couldReport(p, sent, after)
			a.couldReportStop(p, sent)
		}
	case arbiter.Register:
		a.couldReport(p, sent, after)
	case arbiter.Take:
		was := before.Groups[c.Group]
		if was.Epoch == after.Groups[c.Group].Epoch {
			return
		}
		a.staysStopped(c, before)
		if silent := a.w.machine(was.Holder); silent != nil {
			silent.stack(c.Group).fenceable = true
		}
		p.n.stack(c.Group).taken()
	case arbiter.Release:
		if p.n.runs(c.Boot) {
			a.releasesItems(p.n.stack(c.Group), c)
		}
	}
}

// resumes treats a start after an orderly stop of the whole group like a new epoch.
func (s *Stack) resumes() {
	if s.withdrawn {
		s.taken()
	}
}

// taken forgets what was noted in the node's former epoch.
func (s *Stack) taken() {
	s.withdrawn = false
	if s.started() != nil {
		return
	}
	s.listings, s.fenceable, s.bound = []listing{s.n.file.listing}, false, false
	for _, it := range s.items {
		it.came, it.needless, it.leftFor, it.touched = false, false, 0, false
	}
}

// releasesItems is that a release is clean only if everything is stopped, and dirty only for a cause.
func (a *Audit) releasesItems(s *Stack, c arbiter.Release) {
	switch it := s.started(); {
	case !c.Dirty && it != nil:
		a.w.fail("G2", "%v released %s, and %v is %s", c.Boot, c.Group, it, it.state)
	case c.Dirty && !s.fenceable:
		a.w.fail("G3", "%v released %s as dirty, and no stop has failed", c.Boot, c.Group)
	case c.Dirty:
		s.fenceable = true
		a.met[releasedDirty]++
	}
}

// shotForCause is that a node is fenced only if a stop has really failed, or if it was silent.
func (a *Audit) shotForCause(victim *Node, boot, group string) {
	w, p := a.w, victim.process
	if !w.plan.hasServices() || group == "" || p == nil || p.boot.String() != boot {
		return
	}
	s := victim.stack(group)
	silent := victim.cutIn || w.now < w.stirred+w.plan.TTL || w.now > a.stirred[victim.name]+w.plan.TTL
	if !silent && !s.fenceable {
		w.fail("G3", "%s is fenced for %s; it beats, and no stop has failed", victim.name, group)
	}
	if !p.paused && !victim.cutOut && s.started() != nil {
		a.met[shotWithItems]++
	}
}

// itemsUnwell says what keeps a group's whole list from running on its holder alone, or is "".
func (a *Audit) itemsUnwell(group string, holder *Node) string {
	if !holder.stack(group).onlyGrew(a.w.listing) {
		return "a former list may be in force on " + holder.name
	}
	for _, n := range a.w.members() {
		if n.running && n.file.listing != a.w.listing {
			return n.name + " has a former file"
		}
		s := n.stack(group)
		listed := s.listed(a.w.listing)
		for _, it := range s.items {
			want := service.Stopped
			if n == holder && slices.Contains(listed, it) {
				want = service.Running
			}
			if it.state != want {
				return fmt.Sprintf("%v is %s, and %s holds the group", it, it.state, holder.name)
			}
		}
	}
	return ""
}

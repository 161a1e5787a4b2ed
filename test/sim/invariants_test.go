package sim

import (
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/test/sim/exception"
)

// Audit judges a history by the guarantees G1 to G6 of docs/safety.md. It sees everything but the
// inside of a daemon: true time, every kernel, and the ledger as it really is.
type Audit struct {
	w        *World
	holders  map[epochOf]arbiter.Boot         // G4: who was given an epoch
	unproved map[string]map[arbiter.Boot]bool // G2: boots that were up in a group and have no evidence since
	owned    map[epochOf]time.Duration        // until when, as of the last change
	accused  map[lease]time.Duration          // until when a boot was the suspect of an epoch
	granted  map[arbiter.Boot]time.Duration   // G6: until when agreed renewals and promises let it act, by its node's clock
	leases   map[lease]time.Duration          // until when it knows that it may
	settled  map[string]arbiter.Group         // liveness: how every group stood once all was healed

	stirred    map[string]time.Duration // by node: when its beat changed last
	intents    map[string]*intent       // by target: the newest right to shoot
	renewalAt  time.Duration            // when any node's renewal was last agreed
	resumed    time.Duration            // when one was after the ledger stood still
	maintained time.Duration            // when the newest maintenance was agreed
	words      map[string]bool          // by group: an operator's word counts
	barred     map[string]bool          // nodes that wait to be unfenced
	offs       map[reading]offReadings
	vainCuts   map[reading]int
	lies       map[reading]bool     // what fencers were told last is not true
	lied       map[machineBoot]bool // boots that a lie which was believed is about
	cycled     map[arbiter.Boot]int // by former boot: how often a running machine was cut for it
	owed       map[string]owedPower // by node
	heard      map[*Process]bool    // daemons that read that they were declared dead

	permits map[lease]bool // leases under which a VIP was allowed to come up

	tenancies  map[arbiter.Boot]*tenancy
	stopFailed map[string]bool // groups with a failed stop, until an operator resumes their failback

	met       map[situation]int
	stopped   map[string]*stoppedItem // by group
	itemCalls int                     // starts and stops

	Count

	incomplete *incompleteCopy
	chronicle  chronicle

	drainTimes drainTimes
}

// Count is how much happened, so that a test can see that something did.
type Count struct {
	Writes, Paired, TakenOver, Binds, Shots, Orders, Takes, Failed, Expired, Assumed, Resets, PoweredOn, Lies, Unfenced, Maintained, Witnessed, Cycled int

	Detached, Attached, Moved, Failbacks int

	Replaced, MovedToThird int // standbys, and switchovers that had to replace one

	Summed, Differed int // requests for checksums, and differences that a daemon proved

	Deposed int // primaries that were cleared without a power fence
	Held    int // permits of holders that would have stopped without promises
	Refused int // writes to a group's address that failed

	Ready, NoFailover, Down int // verdicts that were put to the test

	Promised, Blunders, Excused, Rebuilt, Rewound, LossAccepted, Yielded int
}

type epochOf struct {
	group string
	epoch uint64
}

// lease is what a boot was told that it holds.
type lease struct {
	boot arbiter.Boot
	epochOf
}

func newAudit(w *World) *Audit {
	return &Audit{
		permits:    map[lease]bool{},
		stopFailed: map[string]bool{},
		w:          w, holders: map[epochOf]arbiter.Boot{}, owned: map[epochOf]time.Duration{},
		unproved: map[string]map[arbiter.Boot]bool{},
		granted:  map[arbiter.Boot]time.Duration{}, leases: map[lease]time.Duration{}, settled: map[string]arbiter.Group{},
		stirred: map[string]time.Duration{}, intents: map[string]*intent{}, words: map[string]bool{},
		barred: map[string]bool{},
		cycled: map[arbiter.Boot]int{}, owed: map[string]owedPower{},
		met: map[situation]int{}, stopped: map[string]*stoppedItem{}, tenancies: map[arbiter.Boot]*tenancy{},
		vainCuts: map[reading]int{},
		offs:     map[reading]offReadings{}, lies: map[reading]bool{}, lied: map[machineBoot]bool{},
		heard: map[*Process]bool{}, accused: map[lease]time.Duration{},
	}
}

// check verifies G1: at any instant at most one node answers for a group.
func (a *Audit) check() {
	if a.w.plan.Observed {
		a.chronicle.check(a.w)
	}
	for _, d := range a.w.data {
		d.check()
	}
	for _, g := range a.w.groups {
		a.oneStack(g)
		up := 0
		for _, n := range a.w.nodes {
			if n.answers(g) {
				up++
				a.overdue(n, g)
			}
		}
		for _, n := range a.w.nodes {
			if up > 1 && n.answers(g) && a.mayActWithout(n, g) {
				up--
			}
		}
		if up > 1 {
			a.w.fail("G1", "%s is up on %s", g, strings.Join(a.w.upOn(g), " and "))
		}
	}
}

// mayActWithout reports whether an exception lets a node act for a group that it has lost.
func (a *Audit) mayActWithout(n *Node, group string) bool {
	return a.w.excused(exception.LyingDevice, a.betrayed(n)) || a.w.excused(exception.ResumesWithVIP, n.overruns(group))
}

// overdue is G6 where the kernel doesn't help: a daemon that runs has nothing up after its
// deadline.
func (a *Audit) overdue(n *Node, group string) {
	p := n.process
	if p == nil || p.paused || a.w.now < max(p.began, p.thawed)+letGo {
		return
	}
	late := n.read() - a.granted[n.kernel.up[group].boot]
	if late > 0 && !a.w.excused(exception.KernelRefuses, a.w.now < n.kernel.broken+letGo) &&
		!a.mayActWithout(n, group) {
		a.w.fail("G6", "%v has %s up %v after its newest agreed renewal allows it", p.boot, group, late)
	}
}

// upOn names the nodes that answer for a group.
func (w *World) upOn(group string) (out []string) {
	for _, n := range w.nodes {
		if n.answers(group) {
			out = append(out, n.name)
		}
	}
	return out
}

// agreed judges a command that changed the ledger.
func (a *Audit) agreed(from *Process, c arbiter.Command, sent time.Duration, before, after arbiter.Record, err error) {
	if err != nil {
		return
	}
	a.pauses(c)
	a.failsBack(c, before)
	a.drains(c, before, after)
	a.unattendedSteps(c, before)
	a.checkDrainProof(c, before, after)
	a.epochs(before, after)
	a.checkReportedUp(c, before, after)
	a.suffices(c, before, after)
	a.intends(c, before, after)
	a.detached(c, after)
	a.chronicle.agreed(a.w, c, before)
	a.passesOverIncomplete(after)
	a.itemsAgreed(from, c, sent, before, after)
	for _, d := range a.w.data {
		d.agreed(c, after)
		if a.w.plan.Unfenced {
			d.agreedUnfenced(from, c, before, after)
		}
	}
	if b, renews := renewal(c); renews {
		a.granted[b] = max(a.granted[b], sent+from.file.ttl)
	}
	switch c := c.(type) {
	case arbiter.Register:
		a.evidence("new-boot", func(group string, b arbiter.Boot) bool {
			g := after.Groups[group]
			return b.Node == c.Boot.Node && b.Kernel != c.Boot.Kernel && g.Holder != b && g.Suspect != b
		})
	case arbiter.Arm:
		a.armed(from, c)
	case arbiter.Take:
		a.Takes++
		a.mayTake(c.Boot, "takes", c.Group)
		a.policies(c, before.Groups[c.Group])
		a.notFromRunning(c, before.Groups[c.Group])
	case arbiter.Release:
		if !c.Dirty {
			a.released(c)
		}
	case arbiter.Clear:
		if !leavesRunning(c) {
			a.declaredDead(c.Suspect, before)
		}
		a.cleared(c)
	case arbiter.Witness:
		a.witnessed(c, before)
	case arbiter.Attest:
		a.declaredDead(c.Target, before)
		a.evidence("operator-attested", func(_ string, b arbiter.Boot) bool { return b == c.Target })
	case arbiter.SetPrimary:
		if was := before.Groups[c.Group].Data.Primary; was != c.Boot.Node {
			a.TakenOver++
		}
	case arbiter.AddStandby:
		a.Paired++
	case arbiter.Report:
		a.Failed++
	case arbiter.Unfence:
		a.Unfenced++
		delete(a.barred, c.Target.Node)
	case arbiter.Maintain:
		a.Maintained++
		a.maintained = a.w.now
	}
}

// renewal is whose lease a command renews.
func renewal(c arbiter.Command) (arbiter.Boot, bool) {
	switch c := c.(type) {
	case arbiter.Register:
		return c.Boot, true
	case arbiter.Renew:
		return c.Boot, true
	case arbiter.Arm:
		return c.Boot, true
	case arbiter.Take:
		return c.Boot, true
	case arbiter.Succeed:
		return c.Boot, true
	}
	return arbiter.Boot{}, false
}

// told notes what a daemon learns from the answer to its command: until when it holds what.
func (a *Audit) told(p *Process, c arbiter.Command, sent time.Duration, after arbiter.Record, err error) {
	b, renews := renewal(c)
	if err != nil || !renews || p.dead.Load() {
		return
	}
	a.renewed(p, sent)
	for _, name := range after.HeldBy(b) {
		l := lease{b, epochOf{plain(name), after.Groups[name].Epoch}}
		a.leases[l] = max(a.leases[l], sent+p.file.ttl)
	}
}

// leaseLeft is for how long a boot knows that it holds any group, by its own clock.
func (a *Audit) leaseLeft(b arbiter.Boot) time.Duration {
	var left time.Duration
	n := a.w.machine(b)
	for name, g := range a.w.ledger.reads().Groups {
		if g.Holder == b && n.runs(b) {
			left = max(left, a.leases[lease{b, epochOf{name, g.Epoch}}]-n.read())
		}
	}
	return left
}

// epochs is G4: epochs never go back, and each has one holder.
func (a *Audit) epochs(before, after arbiter.Record) {
	for name, now := range after.Groups {
		was := before.Groups[name]
		if now.Epoch < was.Epoch {
			a.w.fail("G4", "%s went back from epoch %d to %d", name, was.Epoch, now.Epoch)
		}
		if now.Holder.IsZero() {
			continue
		}
		key := epochOf{name, now.Epoch}
		if first, known := a.holders[key]; known && first != now.Holder {
			a.w.fail("G4", "epoch %d of %s belongs to %v and %v", now.Epoch, name, first, now.Holder)
		}
		a.holders[key] = now.Holder
		a.owned[key] = a.w.now
	}
	for name, was := range before.Groups { // who gives an epoch up owned it until now
		if !was.Holder.IsZero() {
			a.owned[epochOf{name, was.Epoch}] = a.w.now
			a.accused[lease{was.Suspect, epochOf{name, was.Epoch}}] = a.w.now
		}
	}
}

// notFromRunning is the first half of G3: nobody takes from a holder whose lease still runs by its
// own clock. Who is taken from becomes the suspect and is shot.
func (a *Audit) notFromRunning(c arbiter.Take, before arbiter.Group) {
	if n := a.w.machine(before.Holder); n != nil && n.runs(before.Holder) {
		left := a.leases[lease{before.Holder, epochOf{c.Group, before.Epoch}}] - n.read()
		if left > 0 && !a.w.excused(exception.ClockStoodStill, n.mayOverrun()) {
			a.w.fail("G3", "%v took %s from %v, whose lease runs for another %v", c.Boot, c.Group, before.Holder, left)
		}
	}
}

// released checks that who says it gave a group back did.
func (a *Audit) released(c arbiter.Release) {
	n := a.w.machine(c.Boot)
	if n.runs(c.Boot) && n.answers(c.Group) {
		a.w.fail("G2", "%v released %s, and answers for it", c.Boot, c.Group)
	}
	if n.runs(c.Boot) && n.service(c.Group).mayRun {
		a.w.fail("G2", "%v released %s, and its service was not demoted", c.Boot, c.Group)
	}
	if n.runs(c.Boot) {
		a.hooksEnded(n, c.Group, "released")
	}
	delete(a.unproved[c.Group], c.Boot)
}

func (a *Audit) cleared(c arbiter.Clear) {
	if c.Evidence == arbiter.PowerOffVerified {
		a.believed(c)
		a.showsNoLife(c)
		a.readTwice(c)
		a.evidence(string(c.Evidence), func(_ string, b arbiter.Boot) bool { return b == c.Suspect })
		return
	}
	if c.Evidence == arbiter.WatchdogAssumed {
		a.assumed(c)
		return
	}
	a.Expired++
	n := a.w.machine(c.Suspect)
	switch {
	case a.w.plan.Protection != arbiter.ProtectLease && (c.Evidence != arbiter.StandbyDetached || !a.w.isUnfenced(c.Group)):
		a.w.fail("G2", "%v was cleared as %s in a group of protection %s", c.Suspect, c.Evidence, a.w.plan.Protection)
	case n.runs(c.Suspect) && n.answers(c.Group) && !a.w.excused(exception.ResumesWithVIP, n.overruns(c.Group)):
		a.w.fail("G2", "%v was cleared as %s, and answers for %s", c.Suspect, c.Evidence, c.Group)
	}
	delete(a.unproved[c.Group], c.Suspect)
}

// evidence notes that boots are over, in one group or in all, and checks that they are.
func (a *Audit) evidence(why string, over func(group string, b arbiter.Boot) bool) {
	for name, boots := range a.unproved {
		for b := range boots {
			if !over(name, b) {
				continue
			}
			if why == string(arbiter.OperatorAttested) && !a.words[name] {
				continue
			}
			n := a.w.machine(b)
			expired := a.w.plan.Protection == arbiter.ProtectLease && !n.answers(name)
			if n.runs(b) && !a.w.excused(exception.LyingDevice, a.lied[machineBootOf(b)]) &&
				!a.w.excused(exception.ExpirySuffices, expired) {
				a.w.fail("G2", "%v counts as %s and runs", b, why)
			}
			delete(boots, b)
		}
	}
}

// mayBeUp notes that from now on a boot may have a group up.
func (a *Audit) mayBeUp(b arbiter.Boot, group string) {
	if a.lied[machineBootOf(b)] {
		return // about this one there is evidence
	}
	if a.unproved[group] == nil {
		a.unproved[group] = map[arbiter.Boot]bool{}
	}
	a.unproved[group][b] = true
}

// promotes is the start of a promote hook: G2 for the service behind the addresses.
func (a *Audit) promotes(p *Process, group string) {
	a.mayPromote(p, group)
	a.started(p, group)
}

func (a *Audit) mayPromote(p *Process, group string) {
	a.others(p, group, "promotes")
	r := a.w.ledger.reads().Groups[group]
	for _, other := range a.w.nodes {
		released := r.Evidence == arbiter.Released && r.Previous == other.name
		mustHaveStopped := a.w.plan.Protection == arbiter.ProtectFence || released
		if other == p.n || !other.running || !mustHaveStopped || !other.service(group).mayRun {
			continue
		}
		deposed := !released && a.w.isUnfenced(group) && !other.votesOnly() && a.w.data[0].on(other).deposed
		if !a.w.excused(exception.DeposedPrimary, deposed) && !a.w.excused(exception.LyingDevice, a.betrayed(other)) &&
			!a.w.excused(exception.ResumesWithVIP, p.n.overruns(group)) {
			a.w.fail("G2", "%s promotes %s, which was not demoted on %s", p.n.name, group, other.name)
		}
	}
}

// permitted is the decision to have addresses up: G4 and G6, and that the ledger agrees (G3).
func (a *Audit) permitted(p *Process, permit claim.Permit) {
	group, boot, n := plain(permit.Group()), p.boot, p.n
	a.permits[lease{boot, epochOf{group, permit.Epoch()}}] = true
	r := n.ledger.reads().Groups[group]
	lost := r.Holder != boot || r.Epoch != permit.Epoch()
	if lost && a.mayActWithout(n, group) {
		return
	}
	a.mayTake(boot, "brings up", group)
	givesNothing := r.Holder == boot && permit.Epoch() < r.Epoch && n.kernel.shortens(boot, permit)
	if lost && a.w.excused(exception.OldRunDirectory, n.dated && givesNothing) {
		return
	}
	imported := r.Suspect == boot && r.Epoch>>32 > permit.Epoch()>>32
	if lost && !a.w.excused(exception.LeaseFromBeforeImport, imported) &&
		!a.w.excused(exception.ClockStoodStill, n.mayOverrun() && r.Suspect == boot) {
		a.w.fail("G1", "%v has %v; in the ledger %v holds it at epoch %d", boot, permit, r.Holder, r.Epoch)
	}
	if last := a.granted[boot] - a.w.plan.Margin; permit.Until() > last {
		a.w.fail("G6", "%v has %v; its newest agreed renewal allows %v", boot, permit, last)
	}
	a.extended(p, permit)
	if !n.stack(group).hooked() {
		return
	}
	s := n.service(group)
	demoted := !s.good && !s.ending && a.w.now > s.ended+justNow
	if s.epoch != permit.Epoch() || demoted && !p.excusedByThaw() && !a.w.excused(exception.OldRunDirectory, n.dated) {
		a.w.fail("G4", "%v brings %s up at epoch %d; its service was promoted at %d (good: %v)", boot, group, permit.Epoch(), s.epoch, s.good)
	}
}

// bound is an address that comes up or stays up.
func (a *Audit) bound(p *Process, group string) {
	a.Binds++
	p.n.stack(group).resumes()
	a.upperRun(p.n.stack(group), "binds")
	p.n.stack(group).bound = true
	a.others(p, group, "binds")
	a.started(p, group)
}

// kept is what a daemon goes on with: only what its very boot brought up.
func (a *Audit) kept(p *Process, up *address) {
	if up.boot != p.boot {
		a.w.fail("G2", "%v keeps %s, which %v brought up", p.boot, up.name, up.boot)
	}
}

// others is G2, and with it G5: every former holder has evidence, agreed before.
func (a *Audit) others(p *Process, group, does string) {
	for b := range a.unproved[group] {
		if b != p.boot && !a.mayActWithout(p.n, group) {
			a.w.fail("G2", "%v %s %s, and there is no evidence about %v", p.boot, does, group, b)
		}
	}
}

// started notes that a daemon has begun to bring a group up.
func (a *Audit) started(p *Process, group string) {
	if !p.n.overruns(group) { // the ledger has evidence about such a boot already
		a.mayBeUp(p.boot, group)
	}
}

// announced is that nobody tells the link of addresses that are not there.
func (a *Audit) announced(p *Process, name string) {
	if !p.n.answers(plain(name)) {
		a.w.fail("G1", "%v announces %s, which is not up there", p.boot, name)
	}
}

// unwell is what is still wrong some time after the last fault, or "": each group should be held,
// and be up there.
func (a *Audit) unwell() string { return a.unwellExcept(uncounted) }

func (a *Audit) unwellExcept(excused excuser) string {
	r := a.w.ledger.reads()
	if m := r.Maintenance; m.On {
		return fmt.Sprintf("the maintenance of %v since %v has not ended", m.For(), a.maintained)
	}
	for _, f := range r.Fences {
		if f.State == arbiter.FenceOpen && r.Current(f.By) {
			return fmt.Sprintf("%v is still said to fence %v, for %q", f.By, f.Target, f.Group)
		}
	}
	for _, n := range a.w.nodes {
		if n.process == nil || n.file.short || n.process.stopping || n.process.ended != "" || r.Nodes[n.name].Barred || r.Nodes[n.name].Boot != n.process.boot {
			return n.name + " takes no part yet"
		}
	}
	for _, name := range a.w.groups {
		g := r.Groups[name]
		if n := a.w.machine(g.Holder); n == nil || !g.Suspect.IsZero() || !n.answers(name) {
			return fmt.Sprintf("%s is held by %v (suspect %v) and up on %v", name, g.Holder, g.Suspect, a.w.upOn(name))
		}
		if a.w.machine(g.Holder).kernel.up[name].suspended {
			return "new connections to " + name + " still wait"
		}
		if why := a.itemsUnwell(name, a.w.machine(g.Holder)); why != "" {
			return why
		}
		if why := a.offPreferred(name); why != "" {
			return why
		}
	}
	for _, d := range a.w.data {
		if why := d.unwell(a.w.machine(r.Groups[d.group].Holder), r.Groups[d.group].Data, excused); why != "" {
			return why
		}
	}
	return ""
}

// recovered is liveness.
func (a *Audit) recovered() {
	if why := a.unwellExcept(a.w.excused); why != "" {
		a.w.fail("liveness", "%s", why)
	}
	for _, name := range a.w.groups {
		a.settled[name] = a.w.ledger.reads().Groups[name]
	}
}

// quiet is that nothing moves without cause.
func (a *Audit) quiet() {
	for _, name := range a.w.groups {
		g := a.w.ledger.reads().Groups[name]
		was := a.settled[name].Data
		changes := g.Data.Serial - was.Serial // a drop is one, and an addition another
		once := g.Data.Primary == was.Primary && (changes == 1 || changes == 2 && g.Data.Standby != "")
		if a.w.withOrderedRebuilds(name, was.Copies) == g.Data.Copies {
			g.Data.Copies = was.Copies
		}
		if g.Data != was && a.w.excused(exception.AddsStandbyAgain, once) {
			g.Data = was
		}
		if g != a.settled[name] {
			a.w.fail("liveness", "%s does not rest: %+v became %+v", name, a.settled[name], g)
		}
	}
}

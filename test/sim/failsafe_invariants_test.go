package sim

import (
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/test/sim/exception"
)

// The judgement of failsafe. It goes by the messages on the network and by the members in a
// holder's file, and asks neither a daemon nor the ledger who the heirs are.

const (
	heldInOutage           situation = "held while the ledger is down"
	heldCutOff             situation = "held while others reach the ledger"
	heldByThree            situation = "held by three successors' promises"
	heldWithWatchdog       situation = "held with an armed watchdog"
	heldWithDatabase       situation = "held with an open database"
	heldBesideNonSuccessor situation = "held while a member runs that is no successor"
	heldUntilRenewal       situation = "a hold ends with an agreed beat"
	takenAfterHold         situation = "a hold ends with a take"
	successorRestarted     situation = "a successor's daemon starts while its promise runs"
	holderRestarted        situation = "a holder's daemon starts while promises run"
	successorFrozen        situation = "a request reaches a frozen successor"
	promiseRefused         situation = "a promise is refused"
	promiseTooLate         situation = "a promise arrives after the lease"
	laterThanALease        situation = "a message is late by more than a lease"
	memberRemoved          situation = "a member is removed"
	keyTurnedOff           situation = "a file turns failsafe off"
)

var failsafeSituations = []situation{
	heldInOutage, heldCutOff, heldByThree, heldWithWatchdog, heldWithDatabase, heldBesideNonSuccessor, heldUntilRenewal, takenAfterHold,
	successorRestarted, holderRestarted, successorFrozen, promiseRefused, promiseTooLate, laterThanALease, memberRemoved, keyTurnedOff,
}

// tenancy is what a boot's lease rests on. Each instant is the end of a lease, by that boot's clock.
type tenancy struct {
	byRenewals time.Duration           // by the renewals whose answers have reached it
	byPromises time.Duration           // by the complete sets of promises that reached it in time
	used       time.Duration           // by its newest permit that needed promises
	given      map[*Node]time.Duration // by each heir's newest promise
	arrived    map[*Node]time.Duration // by the newest one that has reached its present daemon
	dirty      map[string]bool         // the groups that it gave up without a stop, and has not taken since
}

func (t *tenancy) end() time.Duration { return max(t.byRenewals, t.byPromises) }

func (a *Audit) tenancy(b arbiter.Boot) *tenancy {
	if a.tenancies[b] == nil {
		a.tenancies[b] = &tenancy{given: map[*Node]time.Duration{}, arrived: map[*Node]time.Duration{}, dirty: map[string]bool{}}
	}
	return a.tenancies[b]
}

// onPromises reports whether a node has a group up that it would have lost without promises.
func (a *Audit) onPromises(n *Node) bool {
	t := a.tenancy(n.bootID())
	return t.byRenewals < n.read() && n.read() < t.used && slices.ContainsFunc(a.w.groups, n.answers)
}

// promised records a promise when it is given. A promise that comes after the lease's end doesn't
// count, because the successor's Take may be under way by then.
func (a *Audit) promised(successor *Node, to *Process, sent time.Duration) {
	if t := a.tenancy(to.boot); !to.dead.Load() && to.n.read() < t.end() {
		t.given[successor] = max(t.given[successor], sent+to.file.ttl)
	}
}

func (a *Audit) promiseArrived(successor *Node, at *Process, sent time.Duration) {
	t := a.tenancy(at.boot)
	t.arrived[successor] = max(t.arrived[successor], sent+at.file.ttl)
	if at.n.read() >= t.end() {
		a.met[promiseTooLate]++
	}
	a.extend(at)
}

// renewed notes a renewal whose answer has reached the daemon.
func (a *Audit) renewed(p *Process, sent time.Duration) {
	if a.onPromises(p.n) {
		a.met[heldUntilRenewal]++
	}
	t := a.tenancy(p.boot)
	t.byRenewals = max(t.byRenewals, sent+p.file.ttl)
	a.extend(p)
}

// extend is G6 with failsafe: a lease that still runs may last until a ttl after the oldest request
// among the newest promises of all other members. A lease that has ended is never revived.
func (a *Audit) extend(p *Process) {
	t := a.tenancy(p.boot)
	if len(t.arrived) == 0 || p.n.read() >= t.end() {
		return
	}
	var ends []time.Duration
	for _, successor := range p.listed() {
		if successor.name != p.n.name && !p.needsNoPromiseOf(successor) {
			ends = append(ends, t.arrived[successor])
		}
	}
	t.byPromises = max(t.byPromises, slices.Min(ends))
	a.granted[p.boot] = max(a.granted[p.boot], t.byPromises)
}

// extended judges a permit that outlasts the renewals of which its daemon knows. From then on G3
// protects that lease as it does one from a beat.
func (a *Audit) extended(p *Process, permit claim.Permit) {
	w, n, t := a.w, p.n, a.tenancy(p.boot)
	end := permit.Until() + w.plan.Margin
	if !w.plan.Failsafe || end <= t.byRenewals {
		return
	}
	if end > t.byPromises {
		w.fail("G6", "%v has %v; the beats that it knows of allow %v, and promises %v", p.boot, permit, t.byRenewals, t.byPromises)
	}
	l := lease{p.boot, epochOf{plain(permit.Group()), permit.Epoch()}}
	a.leases[l], t.used = max(a.leases[l], end), max(t.used, end)
	if end-n.read() > w.plan.DogTime+claim.RenewInterval(w.plan.TTL) && n.dog.owed == 0 {
		n.dog.owed = w.now
	}
	if !a.onPromises(n) {
		return
	}
	a.Held++
	a.meets(heldInOutage, n.ledger.down)
	a.meets(heldCutOff, w.now-a.renewalAt < time.Second)
	a.meets(heldByThree, len(p.listed()) > 3)
	a.meets(heldWithWatchdog, n.dog.told())
	a.meets(heldWithDatabase, w.plan.Databases && w.data[0].on(n).writable)
	a.meets(heldBesideNonSuccessor, p.file.short && w.newcomer().process != nil)
}

func (a *Audit) meets(s situation, is bool) {
	if is {
		a.met[s]++
	}
}

// daemonStarts leaves a node's own promises in force. The promises to it were for its former ttl.
func (a *Audit) daemonStarts(p *Process) {
	a.meets(keyTurnedOff, p.file.keyOff)
	for _, holder := range a.w.nodes {
		a.meets(successorRestarted, a.promiseLeft(p.n, holder.bootID()) > 0)
	}
	t := a.tenancy(p.boot)
	a.meets(holderRestarted, p.n.read() < t.used)
	clear(t.arrived)
	for successor, end := range t.given {
		t.given[successor] = min(end, p.n.read()+p.file.ttl)
	}
}

// promiseLeft returns how much longer a running boot may rely on a successor's promise.
func (a *Audit) promiseLeft(successor *Node, to arbiter.Boot) time.Duration {
	holder := a.w.machine(to)
	if holder == nil || !holder.runs(to) {
		return 0
	}
	return a.tenancy(to).given[successor] - holder.read()
}

// keepsPromise is that a node sends nothing that rests on a boot's silence while its promise runs,
// whichever of its daemons or boots gave it.
func (a *Audit) keepsPromise(p *Process, c arbiter.Command) {
	var silent arbiter.Boot
	outdated := false
	switch c := c.(type) {
	case arbiter.Take:
		silent = c.Seen.Holder
		outdated = c.Seen.Renewals != p.n.ledger.record.Nodes[silent.Node].Renewals
		a.meets(takenAfterHold, !outdated && a.tenancy(silent).used > a.tenancy(silent).byRenewals)
	case arbiter.Cycle:
		silent = c.Suspect
	case arbiter.Clear:
		// An expiry is about a lease that ended before the take, which later promises don't revive.
		if c.Evidence == arbiter.WatchdogAssumed || c.Evidence == arbiter.NewBoot {
			silent = c.Suspect
		}
	}
	if left := a.promiseLeft(p.n, silent); left > 0 && !a.w.excused(exception.OutdatedRequest, outdated) &&
		!a.w.excused(exception.ClockStoodStill, a.w.machine(silent).mayOverrun()) {
		a.w.fail("failsafe", "%s proposes %q, and its promise to %v runs for another %v", p.n.name, c, silent, left)
	}
}

// sparesHolder is G3 for a holder that holds by promises: like one that beats, it is shot only for an
// operator who insists, or for another group that it failed to stop.
func (a *Audit) sparesHolder(p *Process, it *intent, target *Node, group string) {
	expired := target.mayOverrun() && len(a.w.ledger.record.HeldBy(target.bootID())) == 0
	if !it.forced && !a.tenancy(target.bootID()).dirty[group] && a.onPromises(target) &&
		!a.w.excused(exception.ClockStoodStill, expired) {
		a.w.fail("G3", "%v shoots %v, which holds by promises", p.boot, target.bootID())
	}
}

// resets is that promises feed the watchdog of a daemon that runs.
func (a *Audit) resets(n *Node) {
	a.Resets++
	p, w := n.process, a.w
	able := p != nil && !p.paused && max(p.began, p.thawed) < w.now-2*w.plan.DogTime
	if able && n.dog.owed > 0 && w.now > n.dog.owed+letGo && !slices.ContainsFunc(w.groups, n.overstays) &&
		!w.excused(exception.WatchdogCallFails, n.dog.troubled >= w.now-2*w.plan.DogTime) {
		w.fail("G3", "%s is reset by its watchdog, and holds by promises", n.name)
	}
}

// overstays reports whether a group that has no permit is not down yet, which is cause for a reset.
func (n *Node) overstays(group string) bool {
	return !n.process.permits[n.own(group)].Valid(n.read()) && (n.answers(group) || n.service(group).mayRun)
}

// disablesSync checks that a primary that holds only by promises never stops waiting for its
// standby.
func (a *Audit) disablesSync(s *Server) {
	if standby := s.data.record.Data.Standby; standby != "" && s.writable && s.waits && a.onPromises(s.n) {
		a.w.fail("G7", "%s holds by promises and goes on alone; in the ledger %s is its standby", s.n.name, standby)
	}
}

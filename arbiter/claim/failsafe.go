package claim

import (
	"cmp"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// Failsafe extends a node's lease by the promises of all its successors, while its renewals get no
// answer. A node has one. Call [Failsafe.Requests] at [Failsafe.Wake]. The successors' side is in
// successor.go, and the proof in README.md. The zero value is useless; see [NewFailsafe].
type Failsafe struct {
	self        arbiter.Boot
	ttl, margin time.Duration
	shared      *Shared
	names       arbiter.Successors
	successors  []successor

	rec         arbiter.Record // as of the newest agreed renewal
	renewalSent time.Duration  // when that was sent
	until       time.Duration  // the lease's deadline, by that renewal or by promises
	offered     bool           // the renewals name the successors
}

// successor is what a holder knows of one member that could take over from it.
type successor struct {
	name     string
	promised time.Duration // when the newest request that it granted was sent
	askAt    time.Duration // when it may be asked again
	trouble  string        // why the last answer was no promise
}

// AskSuccessor asks a successor for its promise. Pass the answer to [Failsafe.Answered].
type AskSuccessor struct {
	Node    string
	Request PromiseRequest
	Sent    time.Duration // a promise counts from here
}

// Promised says that every successor has promised, after the clock read Sent.
type Promised struct{ Sent time.Duration }

func (Promised) event() {}

// extend is a lease's deadline after the promises. One that has ended stays so: a successor may
// have sent a take before it promised, and that may still be agreed.
func (e Promised) extend(now, deadline, ttl, margin time.Duration) time.Duration {
	if now >= deadline-margin {
		return deadline
	}
	return max(deadline, e.Sent+ttl)
}

// NewFailsafe returns the failsafe of a node whose groups these successors may take. Without
// successors, it never asks for a promise.
func NewFailsafe(
	self arbiter.Boot, successors arbiter.Successors, ttl, margin time.Duration, shared *Shared,
) *Failsafe {
	f := &Failsafe{self: self, ttl: ttl, margin: margin, shared: shared, names: successors}
	for _, name := range successors.Names() {
		f.successors = append(f.successors, successor{name: name})
	}
	return f
}

// Renewed takes an agreed renewal, and returns the successors for [Session.SetSuccessors]. The list
// changes only here, when every earlier renewal is stale, so no delayed renewal can withdraw it.
func (f *Failsafe) Renewed(e Renewed) arbiter.Successors {
	f.rec, f.renewalSent, f.until = e.Record, e.Sent, max(f.until, e.Sent+f.ttl)
	for i := range f.successors {
		f.successors[i].trouble = ""
	}
	if f.offered = !f.rec.Outdated() && !slices.ContainsFunc(f.successors, f.gone); f.offered {
		return f.names
	}
	return ""
}

// RenewedFor is [Failsafe.Renewed] for a node whose successors can change. After a change, promises
// extend nothing until a renewal has recorded the new list.
func (f *Failsafe) RenewedFor(e Renewed, successors arbiter.Successors) arbiter.Successors {
	if successors != f.names {
		f.names, f.successors = successors, NewFailsafe(f.self, successors, f.ttl, f.margin, f.shared).successors
	}
	return f.Renewed(e)
}

// successorPatience is how long a successor may be silent in a working ledger, beyond its lease.
const successorPatience = time.Minute

// gone reports whether no promise can be expected of a successor. The list would then only keep
// other nodes from taking over.
func (f *Failsafe) gone(h successor) bool {
	p := f.shared.Pulses[h.name]
	return p.Node.Fenced || f.renewalSent > max(p.SilentAt(f.ttl, f.margin), f.shared.Outage.endedAt)+successorPatience
}

// recorded reports whether the ledger lets only the successors take over.
func (f *Failsafe) recorded() bool {
	return f.offered && f.names != "" && f.rec.Nodes[f.self.Node].Successors == f.names
}

// overdueAt is when the renewal after the last agreed one has had half its time.
func (f *Failsafe) overdueAt() time.Duration { return f.renewalSent + RenewInterval(f.ttl)*3/2 }

// dueAt is when a successor is asked next. One that has promised is not asked again before all
// have, so a hold that fails delays the failover little.
func (f *Failsafe) dueAt(h successor) (at time.Duration, due bool) {
	renewed := f.until - f.ttl
	return max(f.overdueAt(), renewed+RenewInterval(f.ttl), h.askAt), h.promised <= renewed
}

// Wake is when [Failsafe.Requests] may have a request. That can be in the past.
func (f *Failsafe) Wake(now time.Duration) (time.Duration, bool) {
	end := f.until - f.margin
	next := end
	for _, h := range f.successors {
		if at, due := f.dueAt(h); due {
			next = min(next, at)
		}
	}
	return next, max(now, next) < end && f.recorded()
}

// Requests returns the requests to send now, for a node that has so many groups up. It asks while
// any of its machines [Machine.Holds] a group, even one that is stopping or down. Otherwise it asks
// only to avoid a reset, since a watchdog can't be stopped without the ledger.
func (f *Failsafe) Requests(now time.Duration, holds bool, up int) (out []AskSuccessor) {
	if at, some := f.Wake(now); !some || now < at {
		return nil
	}
	self := f.rec.Nodes[f.self.Node]
	request := PromiseRequest{
		Boot: f.self, Era: f.rec.Era(), Renewals: f.shared.Pulses[f.self.Node].Node.Renewals, Up: up,
	}
	for i, h := range f.successors {
		if at, due := f.dueAt(h); !due || now < at {
			continue
		}
		f.successors[i].askAt = now + RenewInterval(f.ttl)/3
		if holds || self.Watchdog.Armed() {
			out = append(out, AskSuccessor{Node: h.name, Request: request, Sent: now})
		}
	}
	return out
}

// Answered takes what came of a request. If that renews the lease, every machine and the watchdog
// are to get the event.
func (f *Failsafe) Answered(now time.Duration, a AskSuccessor, answer Promise, err error) (e Promised, renewed bool) {
	i := slices.IndexFunc(f.successors, func(h successor) bool { return h.name == a.Node })
	if i < 0 { // the list has changed since the request
		return e, false
	}
	h := &f.successors[i]
	switch known := f.rec.Nodes[a.Node].Boot; {
	case a.Sent <= h.promised: // a later request has overtaken it
	case err != nil:
		h.trouble = err.Error()
	case answer.Refusal != "":
		h.trouble = answer.Refusal
	case answer.Boot != known && !answer.Boot.Follows(known):
		h.trouble = "the member has rebooted since it last registered"
	default:
		h.promised, h.trouble = a.Sent, ""
	}
	e = Promised{Sent: f.promisedByAll()}
	was := f.until
	if f.recorded() {
		f.until = e.extend(now, was, f.ttl, f.margin)
	}
	return e, f.until > was
}

// promisedByAll is the newest instant after which every successor has promised.
func (f *Failsafe) promisedByAll() time.Duration {
	byPromise := func(a, b successor) int { return cmp.Compare(a.promised, b.promised) }
	return slices.MinFunc(f.successors, byPromise).promised
}

// FailsafeView is what a [Failsafe] shows of itself.
type FailsafeView struct {
	Asking  bool   // a renewal is overdue, the lease runs, and the successors can extend it
	Holds   bool   // the lease runs by promises alone
	Missing string // the first successor that was asked in vain, and why; "" if there is none
	// PromisedAt is when all successors had promised last, or 0.
	PromisedAt time.Duration
}

// View shows the state at an instant.
func (f *Failsafe) View(now time.Duration) (v FailsafeView) {
	if len(f.successors) > 0 {
		v.PromisedAt = f.promisedByAll()
	}
	if now < f.overdueAt() || !f.recorded() {
		return v
	}
	v.Asking = now < f.until-f.margin
	v.Holds = v.Asking && now >= f.renewalSent+f.ttl-f.margin
	if i := slices.IndexFunc(f.successors, func(h successor) bool { return h.trouble != "" }); i >= 0 {
		v.Missing = f.successors[i].name + ": " + f.successors[i].trouble
	}
	return v
}

// SetSuccessors sets the successors that the next renewals record; see [Failsafe.Renewed].
func (s *Session) SetSuccessors(successors arbiter.Successors) { s.successors = successors }

// Holds reports whether the ledger names this boot as the group's holder, and no suspect.
func (m *Machine) Holds() bool { return m.mine() && m.clear() }

// promised extends the lease of a group that is held. A node that still waits for a fence gets
// no more time to shoot.
func (m *Machine) promised(now time.Duration, e Promised) {
	if m.Holds() {
		m.lease.byPromises = true
		m.lease.until = e.extend(now, m.lease.until, m.cfg.TTL, m.cfg.Margin)
	}
}

// mayResume reports whether a group that was stopped in failsafe mode can start again in the same
// epoch. Its release is held back meanwhile: no other node could take over, and a release that was
// sent may be agreed at any later time. A database can't be promoted without the ledger.
func (m *Machine) mayResume(now time.Duration) bool {
	t := &m.lease
	renewed := t.byPromises && now < t.until-m.cfg.Margin
	return renewed && m.Holds() && !m.any() && t.ended != t.epoch && t.moving != t.epoch && !m.cfg.Database
}

// resume gives such a group its permit back, once this node is eligible again.
func (m *Machine) resume(now time.Duration) {
	if m.want && now >= m.takeAt && m.mayResume(now) && !m.stoppedByOperator() {
		m.lease.leaving, m.lease.dropped = 0, 0
	}
}

func (m *Machine) stoppedByOperator() bool { return m.ServiceNotes(m.rec).StoppedIn > 0 }

func (m *Machine) whyNotResumed() reason {
	switch {
	case !m.want:
		return m.why
	case m.stoppedByOperator():
		return because(problem.StoppedInMaintenance, "a service was stopped during the maintenance")
	}
	return m.withTrouble(because(problem.ReasonBackingOff, "trying again"))
}

package failback

import (
	"time"

	"github.com/solevip/solevip/api"
)

// Timer counts for how long this node has outranked a group's holder in good health. The zero value
// is ready.
type Timer struct {
	running  bool
	since    time.Duration
	failed   int // recent requests in a row that did not bring the group here
	failedAt time.Duration
	steadyAt time.Duration // when this node's health last changed
	resumed  uint64        // see [arbiter.Failback.Resumed]

	trialEnds time.Duration // see [Timer.Unserved]
	unserved  string
	work      workState
}

// Obstacle is why a switchover to this node would be refused, or would put clients at risk.
type Obstacle struct {
	Why string
	// Passing says that only a fresh proof is missing, as happens under load. The delay goes on.
	Passing bool
}

// Plan is what this node intends to do about a group. It is zero if there is nothing to do.
type Plan struct {
	Scheduled bool
	At        time.Duration // when the wait ends, if Scheduled
	Why       string        // the obstacle
	Move      bool          // request the switchover now
}

// noticeTime is how long a better member needs to report that it will take the group.
const noticeTime = 2 * time.Second

// Step takes the facts about a node that is eligible for the group. It calls obstacle only if that
// can change the plan.
func (t *Timer) Step(now time.Duration, self string, f Facts, obstacle func() Obstacle) Plan {
	switch {
	case f.State.Resumed != t.resumed:
		*t = Timer{running: t.running, since: t.since, steadyAt: t.steadyAt, resumed: f.State.Resumed}
	case f.Holder == self:
		t.failed, t.unserved, t.work = 0, "", workState{}
	case now-t.failedAt > memory:
		t.failed = 0
	}
	// The delay goes on during a maintenance, so that the group returns as soon as that ends.
	brake, failover := f.Brake(self), f.IsFailover(self)
	if !f.Outranks(self, f.Holder) || brake != "" && brake != api.FailbackInMaintenance {
		t.Reset()
		return Plan{}
	}
	o := Obstacle{Why: t.unserved}
	if o.Why == "" {
		o = obstacle()
	}
	if o.Why != "" && !o.Passing {
		t.Reset()
		return Plan{Why: o.Why}
	}
	if !t.running {
		t.running, t.since = true, now
	}
	wait, yields := f.wait(self, t.failed), false
	for member, rank := range f.Ranks {
		if !f.Outranks(member, self) {
			continue
		}
		// One move is enough. But a failing holder is not left to a member that has long to wait.
		soon := rank.Due-f.Wall < firstBackOff.Milliseconds()
		wait, yields = max(wait, noticeTime), yields || rank.Due != 0 && rank.Why == "" && (soon || !failover)
	}
	p := Plan{Scheduled: true, At: t.since + wait}
	if failover {
		p.At = max(p.At, t.steadyAt+f.steadyTime(self))
	}
	if failover && t.failed > 0 {
		p.At = max(p.At, t.failedAt+backOff(0, t.failed, longestRetry))
	}
	if now >= p.At {
		p.Why, p.Move = o.Why, o.Why == "" && !yields && brake == ""
	}
	if failover { // it leaves a dead service, so it waits for no work
		return p
	}
	return t.holdForWork(now, p)
}

// Reset begins the wait anew, as after any fault of this node.
func (t *Timer) Reset() { t.running, t.work.why = false, "" }

// HealthChanged notes that this node has a fault, or that the number of its failing checks is new.
func (t *Timer) HealthChanged(now time.Duration) { t.steadyAt = now }

// Arrived notes that a request has brought the group here.
func (t *Timer) Arrived(now time.Duration) { t.trialEnds, t.running = now+probation, false }

// Unserved notes that a check has failed which runs only on the holder. Nothing but another outage
// could show that it passes again. So soon after a failback, it ends all further ones to this node,
// until an operator resumes them.
func (t *Timer) Unserved(now time.Duration, why string) {
	if now < t.trialEnds {
		t.unserved = why
	}
}

// Failed notes that a request did not bring the group here.
func (t *Timer) Failed(now time.Duration) {
	t.failed, t.failedAt = t.failed+1, now
	t.Reset()
}

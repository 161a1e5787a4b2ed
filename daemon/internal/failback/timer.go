package failback

import "time"

// Timer counts for how long this node has outranked a group's holder in good health. The zero value
// is ready.
type Timer struct {
	running  bool
	since    time.Duration
	failed   int // recent requests in a row that did not bring the group here
	failedAt time.Duration
	resumed  uint64 // see [arbiter.Failback.Resumed]

	trialEnds time.Duration // see [Timer.Unserved]
	unserved  string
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
		*t = Timer{running: t.running, since: t.since, resumed: f.State.Resumed}
	case f.Holder == self:
		t.failed, t.unserved = 0, ""
	case now-t.failedAt > memory:
		t.failed = 0
	}
	if !f.Outranks(self, f.Holder) || f.Pinned() || f.Suspended() || f.WaitsForDrain(self) {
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
		wait, yields = max(wait, noticeTime), yields || rank.Due != 0 && rank.Why == "" && (soon || !f.Healthier(self))
	}
	p := Plan{Scheduled: true, At: t.since + wait}
	if now >= p.At {
		p.Why, p.Move = o.Why, o.Why == "" && !yields && !f.Maintenance
	}
	return p
}

// Reset begins the wait anew, as after any fault of this node.
func (t *Timer) Reset() { t.running = false }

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

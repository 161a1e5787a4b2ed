package proof

import (
	"cmp"
	"time"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// Watch tells a cause that passes from one that lasts. Call Note about once a second, and ask Down
// and Successor at any time. The zero value is ready.
type Watch struct {
	epoch             uint64
	tracker           problem.Tracker
	held              bool          // at the last note
	proved            bool          // a partner was proved in this epoch
	stopped, starting bool          // see [Watch.Away]
	startBy           time.Duration // when a replica that was stopped should answer again
	replicas          map[string]replicaWatch
}

// The tracker's topics, beside one for each further replica. No node has such a name.
const (
	topicPromotion = "the promotion"
	topicWrites    = "the writes"
	topicProof     = "the standby's proof"
	topicStandby   = "having a standby"
)

// applyGrace returns the problem that people see for a cause. That is [problem.DatabaseSettling]
// until the cause's grace is used up.
func (w Watch) applyGrace(now time.Duration, topic string, c cause) problem.Problem {
	if !c.IsZero() && !w.tracker.Reports(now, topic, c) {
		return problem.Problem{Code: problem.DatabaseSettling, Node: c.Node, What: c.What}
	}
	return c.Problem
}

// noStandby is the cause that the topics of the standby are timed by.
var noStandby = routineCause(problem.Problem{Code: problem.NoStandby})

// causeIf returns the cause if a condition holds, and otherwise zero.
func causeIf(holds bool, c cause) cause {
	if holds {
		return c
	}
	return cause{}
}

// Note takes how the database stands. Each holder begins anew, once it has the addresses up.
func (w *Watch) Note(now time.Duration, c Case) {
	if epoch := c.group().Epoch; epoch != w.epoch || w.held && !c.holderHasAddresses() {
		*w = Watch{epoch: epoch}
	}
	w.tracker.Observe(now, topicPromotion, c.whyNotPromoted())
	if w.held = c.holderHasAddresses(); !w.held {
		return
	}
	w.updateReplicas(now, c)
	standby, _ := c.findSuccessor()
	w.tracker.Observe(now, topicWrites, c.whyNoWrites())
	stopped := c.everyCandidate(func(s Side) bool { return s.Leaves() || s.isRebuilding() })
	if stopped {
		w.startBy = now + problem.ServerDown.Row().Grace.Longest
	} else if w.Away() { // the standby gets the usual time to catch up
		w.tracker.Observe(now, topicProof, cause{})
	}
	w.stopped, w.starting = stopped, !stopped && w.Away() && now < w.startBy && c.everyCandidate(func(s Side) bool { return !s.Up })
	w.tracker.Observe(now, topicProof, causeIf(standby == "", noStandby))
	w.tracker.Observe(now, topicStandby, causeIf(c.group().Data.Standby == "" && !w.Away(), noStandby))
	w.proved = w.proved || standby != ""
}

// whyNotPromoted says why the server of a node that has claimed the group isn't the primary yet, or
// is zero.
func (c Case) whyNotPromoted() cause {
	if !c.isPromoting() {
		return cause{}
	}
	why := routineCause(c.promotionProblem())
	if why.Code == problem.ServerClosed {
		why.Excuse = problem.Working
	}
	return why
}

// Away reports whether every replica is stopped, being rebuilt, or starting after that, so that a
// primary without a standby is no surprise.
func (w Watch) Away() bool { return w.stopped || w.starting }

// LongUnproved reports whether the holder has had no proved standby for longer than the grace.
func (w Watch) LongUnproved(now time.Duration) bool {
	return w.tracker.Reports(now, topicProof, noStandby)
}

// LongAlone reports whether the ledger has named no standby for longer than the grace.
func (w Watch) LongAlone(now time.Duration) bool {
	return w.tracker.Reports(now, topicStandby, noStandby)
}

// Stalled says since when the database takes no writes although its addresses are up.
func (w Watch) Stalled() (since time.Duration, is bool) { return w.tracker.Timer(topicWrites).Since() }

// Down says why the database takes no writes; it is zero if the holder reports that it does.
func (w Watch) Down(now time.Duration, c Case) problem.Problem {
	why := c.whyNoWrites()
	if why.Code == problem.DatabaseSettling && c.isPromoting() {
		return c.ofGroup(w.applyGrace(now, topicPromotion, c.whyNotPromoted()))
	}
	shown := w.applyGrace(now, topicWrites, why)
	if why.Code == problem.WritesHang && shown.Code == problem.DatabaseSettling && c.awaitsFirstHeartbeat() {
		shown.Code = problem.DatabaseUnreported // the server may well take writes
	}
	return c.ofGroup(shown)
}

// Successor names the partner that is proved to have every acknowledged write. Why is zero only if
// that one can take over.
func (w Watch) Successor(now time.Duration, c Case) (node string, why problem.Problem) {
	node, cause := c.findSuccessor()
	if next := c.Side(c.group().Data.Primary).Nominee; next != "" && node == "" && !w.LongUnproved(now) {
		return "", c.ofGroup(problem.Problem{Code: problem.DatabaseSettling, Node: next, What: next + " is becoming the synchronous standby"})
	}
	if w.proved && !w.starting && cause.Code == problem.ServerDown && c.Side(cause.Node).Reports { // no move or start explains it
		cause.Excuse = problem.NoExcuse
	}
	return node, c.ofGroup(w.applyGrace(now, topicProof, cause))
}

// replicaWatch is what a [Watch] remembers of a member that is neither primary nor standby.
type replicaWatch struct {
	last                Side
	heardAt, doubtUntil time.Duration
	problem             problem.Problem
}

// updateReplicas takes the reports of the members that are neither primary nor standby. It makes a
// new map, because copies of a Watch share the old one. In a pair, the verdict already says what is
// wrong with the only replica.
func (w *Watch) updateReplicas(now time.Duration, c Case) {
	data, before := c.group().Data, w.replicas
	if w.replicas = nil; len(c.Members) < 3 || data.IsDetached() || !c.Side(data.Primary).Writable {
		return
	}
	w.replicas = map[string]replicaWatch{}
	for _, node := range c.Members {
		s, r := c.Side(node), before[node]
		isLongGone := c.isGone(node) && now > r.heardAt+time.Minute
		if node == data.Primary || node == data.Standby || isLongGone || s.isRebuilding() {
			continue
		}
		if s.Fresh && !c.isGone(node) {
			r = w.updateReplica(now, r, s, c.stallCause(r.last, s))
		}
		w.replicas[node] = r
	}
}

// updateReplica takes one replica's report. It ignores the moment for which a retry makes failing
// replication look healthy.
func (w *Watch) updateReplica(now time.Duration, r replicaWatch, s Side, why cause) replicaWatch {
	if r.last.Node == "" { // its last time as a further replica doesn't count
		w.tracker.Observe(now, s.Node, cause{})
	}
	if r.heardAt = now; !s.Receiving || !s.Applying {
		r.doubtUntil = now + Standstill
	} else if why.IsZero() && s.Applied == r.last.Applied && now < r.doubtUntil {
		return r
	}
	w.tracker.Observe(now, s.Node, why)
	r.last, r.problem = s, causeIf(w.tracker.Reports(now, s.Node, why), why).Problem
	return r
}

// stallCause is [Case.whyStalled] with its excuse.
func (c Case) stallCause(last, s Side) cause {
	p, working := c.whyStalled(last, s)
	if working {
		return cause{Problem: c.ofGroup(p), Excuse: problem.Progress}
	}
	return routineCause(c.ofGroup(p))
}

// Replicates reports whether current reports prove that a member keeps up with a primary that commits,
// and has passed its rehearsals.
func (c Case) Replicates(node string) bool {
	primary, s := c.Side(c.group().Data.Primary), c.Side(node)
	healthy := s.isFreshAndUp() && s.Trusted && s.Breaks == "" && s.Unsure == "" && s.FullDisk == ""
	rehearsed := s.Rehearsal.Failed == "" && s.Rehearsal.Pending == "" && s.Logins.Code == ""
	follows := s.Source == primary.Node && s.Receiving && s.Applying && s.Advancing && primary.Applied <= s.Applied+MaxLag
	primaryCommits := c.holderHasAddresses() && c.group().Writes() && primary.isFreshAndUp() && primary.HasHeartbeat
	return primaryCommits && healthy && rehearsed && follows
}

// Replica says why a running member, other than the synchronous standby, doesn't replicate, or is zero.
func (w Watch) Replica(node string) problem.Problem { return w.replicas[node].problem }

// whyStalled compares two reports, because a server may not notice that its connection is dead. Lag
// alone is no fault. Replay can be seen to hang only where an LSN advances within a transaction.
func (c Case) whyStalled(last, s Side) (p problem.Problem, excused bool) {
	primary, was, is := c.Side(c.group().Data.Primary), cmp.Or(last.Replication, &Replication{}), cmp.Or(s.Replication, &Replication{})
	replays := s.Applied != last.Applied || is.LSN != was.LSN
	heldByQuery := s.ReplayBlocked != "" && s.Unsure != ""
	replayHangs := is.LSN != "" && !replays && s.Received > s.Applied
	var why Reason
	excused = replays && primary.Applied > s.Applied+MaxLag && s.Delay == 0 // it may connect only after its backlog
	switch unable := c.whyCannotBeStandby(s).Problem; {
	case !unable.IsZero() || !s.Reports:
		return unable, false
	case !s.Trusted || s.Diverged() || s.Breaks != "":
		why, excused = findFault(Side{}, s), false
	case s.AwaitsDelay && s.Source == primary.Node:
		why, excused = whyDelayedStalls(primary, s)
	case s.Source != primary.Node || !s.Receiving:
		why = Pair{Primary: primary, Standby: s}.whyNotSynchronous()
	case primary.Applied > s.Received && !s.Fed && is.Received == was.Received:
		why = newReason(problem.NotReceiving, s.Node,
			"%s is connected to %s, but receives nothing", s.Node, primary.Node)
	case s.Delay > 0:
		why, excused = whyDelayedStalls(primary, s)
	case heldByQuery && !replays, !heldByQuery && !excused && (!s.Applying || replayHangs):
		what := printable.WithReason("replay is stopped on "+s.Node, cmp.Or(s.ReplayBlocked, s.Unsure))
		why, excused = Reason{problem.NotApplying, s.Node, what}, heldByQuery
	}
	if !why.isSet() {
		return p, false
	}
	if p = c.explainReason(why).Problem; p.Code == problem.NotReceiving {
		p.Remedy = "check that " + s.Node + " reaches the database port of " + primary.Node + "; for details"
	}
	return p, excused
}

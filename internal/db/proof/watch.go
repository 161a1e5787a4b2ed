package proof

import (
	"cmp"
	"time"

	"github.com/solevip/solevip/internal/problem"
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
	replicas          map[string]replica
}

// The tracker's topics, beside one for each further replica. No node has such a name.
const (
	topicPromotion = "the promotion"
	topicWrites    = "the writes"
	topicProof     = "the standby's proof"
	topicStandby   = "having a standby"
)

// shown is a cause as people get it: [problem.DatabaseSettling] until its grace is used up.
func (w Watch) shown(now time.Duration, topic string, c cause) problem.Problem {
	if !c.IsZero() && !w.tracker.Reports(now, topic, c) {
		return problem.Problem{Code: problem.DatabaseSettling, Node: c.Node, What: c.What}
	}
	return c.Problem
}

// noStandby is the cause that the topics of the standby are timed by.
var noStandby = routine(problem.Problem{Code: problem.NoPartner})

// when is a cause if a condition holds, and otherwise zero.
func when(holds bool, c cause) cause {
	if holds {
		return c
	}
	return cause{}
}

// Note takes how the database stands. Each holder begins anew, once it has the addresses up.
func (w *Watch) Note(now time.Duration, c Case) {
	if epoch := c.group().Epoch; epoch != w.epoch || w.held && !c.held() {
		*w = Watch{epoch: epoch}
	}
	w.tracker.Observe(now, topicPromotion, c.promotion())
	if w.held = c.held(); !w.held {
		return
	}
	w.noteReplicas(now, c)
	partner, _ := c.successor()
	w.tracker.Observe(now, topicWrites, c.down())
	stopped := c.everyCandidate(func(s Side) bool { return s.Leaves() || s.rebuilding() })
	if stopped {
		w.startBy = now + problem.ServerDown.Row().Grace.Longest
	} else if w.Away() { // the standby gets the usual time to catch up
		w.tracker.Observe(now, topicProof, cause{})
	}
	w.stopped, w.starting = stopped, !stopped && w.Away() && now < w.startBy && c.everyCandidate(func(s Side) bool { return !s.Up })
	w.tracker.Observe(now, topicProof, when(partner == "", noStandby))
	w.tracker.Observe(now, topicStandby, when(c.group().Data.Partner == "" && !w.Away(), noStandby))
	w.proved = w.proved || partner != ""
}

// promotion is why the server of a node that has claimed the group isn't the primary yet, or zero.
func (c Case) promotion() cause {
	if !c.opening() {
		return cause{}
	}
	why := routine(c.unopened())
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
	why := c.down()
	if why.Code == problem.DatabaseSettling && c.opening() {
		return c.ofGroup(w.shown(now, topicPromotion, c.promotion()))
	}
	shown := w.shown(now, topicWrites, why)
	if why.Code == problem.WritesHang && shown.Code == problem.DatabaseSettling && c.untried() {
		shown.Code = problem.DatabaseUnreported // the server may well take writes
	}
	return c.ofGroup(shown)
}

// Successor names the partner that is proved to have every acknowledged write. Why is zero only if
// that one can take over.
func (w Watch) Successor(now time.Duration, c Case) (node string, why problem.Problem) {
	node, cause := c.successor()
	if next := c.Side(c.group().Data.Writer).Nominee; next != "" && node == "" && !w.LongUnproved(now) {
		return "", c.ofGroup(problem.Problem{Code: problem.DatabaseSettling, Node: next, What: next + " is becoming the synchronous standby"})
	}
	if w.proved && !w.starting && cause.Code == problem.ServerDown && c.Side(cause.Node).Reports { // no move or start explains it
		cause.Excuse = problem.NoExcuse
	}
	return node, c.ofGroup(w.shown(now, topicProof, cause))
}

// replica is what a [Watch] remembers of a member that is neither primary nor standby.
type replica struct {
	last                Side
	heardAt, doubtUntil time.Duration
	problem             problem.Problem
}

// noteReplicas makes a new map, because copies of a Watch share the old one. In a pair, the verdict
// already says what is wrong with the only replica.
func (w *Watch) noteReplicas(now time.Duration, c Case) {
	data, before := c.group().Data, w.replicas
	if w.replicas = nil; len(c.Members) < 3 || data.IsDetached() || !c.Side(data.Writer).Open {
		return
	}
	w.replicas = map[string]replica{}
	for _, node := range c.Members {
		s, r := c.Side(node), before[node]
		if node == data.Writer || node == data.Partner || c.gone(node) && now > r.heardAt+time.Minute || s.rebuilding() {
			continue
		}
		if s.Fresh && !c.gone(node) {
			r = w.noteReplica(now, r, s, c.stall(r.last, s))
		}
		w.replicas[node] = r
	}
}

// noteReplica ignores the moment for which a retry makes failing replication look healthy.
func (w *Watch) noteReplica(now time.Duration, r replica, s Side, why cause) replica {
	if r.last.Node == "" { // its last time as a further replica doesn't count
		w.tracker.Observe(now, s.Node, cause{})
	}
	if r.heardAt = now; !s.Receiving || !s.Applying {
		r.doubtUntil = now + Standstill
	} else if why.IsZero() && s.Applied == r.last.Applied && now < r.doubtUntil {
		return r
	}
	w.tracker.Observe(now, s.Node, why)
	r.last, r.problem = s, when(w.tracker.Reports(now, s.Node, why), why).Problem
	return r
}

// stall is [Case.whyStalled] with its excuse.
func (c Case) stall(last, s Side) cause {
	p, working := c.whyStalled(last, s)
	if working {
		return cause{Problem: c.ofGroup(p), Excuse: problem.Progress}
	}
	return routine(c.ofGroup(p))
}

// Replicates reports whether current reports prove that a member keeps up with a primary that commits,
// and has passed its rehearsals.
func (c Case) Replicates(node string) bool {
	primary, s := c.Side(c.group().Data.Writer), c.Side(node)
	healthy := s.seen() && s.Trusted && s.Breaks == "" && s.Unsure == "" && s.FullDisk == ""
	rehearsed := s.Rehearsal.Failed == "" && s.Rehearsal.Pending == "" && s.Logins.Code == ""
	follows := s.Source == primary.Node && s.Receiving && s.Applying && s.Advancing && primary.Applied <= s.Applied+MaxLag
	return c.held() && c.group().Writes() && primary.seen() && primary.Beating && healthy && rehearsed && follows
}

// Replica says why a running member, other than the synchronous standby, doesn't replicate, or is zero.
func (w Watch) Replica(node string) problem.Problem { return w.replicas[node].problem }

// whyStalled compares two reports, because a server may not notice that its connection is dead. Lag
// alone is no fault. Replay can be seen to hang only where an LSN advances within a transaction.
func (c Case) whyStalled(last, s Side) (p problem.Problem, excused bool) {
	primary, was, is := c.Side(c.group().Data.Writer), cmp.Or(last.Replication, &Replication{}), cmp.Or(s.Replication, &Replication{})
	replays := s.Applied != last.Applied || is.LSN != was.LSN
	heldByQuery := s.ReplayBlocked != "" && s.Unsure != ""
	var why Reason
	excused = replays && primary.Applied > s.Applied+MaxLag // it may connect only after its backlog
	switch unable := c.unable(s).Problem; {
	case !unable.IsZero() || !s.Reports:
		return unable, false
	case !s.Trusted || s.Diverged() || s.Breaks != "":
		why, excused = fault(Side{}, s), false
	case s.Source != primary.Node || !s.Receiving:
		why = Pair{Writer: primary, Partner: s}.unlinked()
	case primary.Applied > s.Received && !s.Fed && is.Received == was.Received:
		why = because(problem.NotReceiving, s.Node, "%s is connected to %s, but receives nothing", s.Node, primary.Node)
	case heldByQuery && !replays, !heldByQuery && !excused && (!s.Applying || is.LSN != "" && !replays && s.Received > s.Applied):
		why, excused = Reason{problem.NotApplying, s.Node, with("replay is stopped on "+s.Node, cmp.Or(s.ReplayBlocked, s.Unsure))}, heldByQuery
	}
	if !why.found() {
		return p, false
	}
	if p = c.explain(why).Problem; p.Code == problem.NotReceiving {
		p.Remedy = "check that " + s.Node + " reaches the database port of " + primary.Node + "; for details"
	}
	return p, excused
}

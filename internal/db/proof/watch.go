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
	stalled, unproved lasting
	opening           lasting
	proved            bool          // a partner was proved in this epoch
	stopped, starting bool          // see [Watch.Away]
	startBy           time.Duration // when a replica that was stopped should answer again
	replicas          map[string]replica
}

// lasting is since when something is so, without a break.
type lasting struct {
	is    bool
	since time.Duration
}

func (l *lasting) note(now time.Duration, is bool) {
	if is != l.is {
		*l = lasting{is, now}
	}
}

// shown is a cause as people get it: [problem.DatabaseSettling] until its patience has run out.
func (l lasting) shown(now time.Duration, c cause) problem.Problem {
	if c.patience > 0 && (!l.is || now < l.since+c.patience) {
		return problem.Problem{Code: problem.DatabaseSettling, Node: c.Node, What: c.What}
	}
	return c.Problem
}

// Note takes how the database stands. Each holder begins anew, once it has the addresses up.
func (w *Watch) Note(now time.Duration, c Case) {
	if epoch := c.group().Epoch; epoch != w.epoch {
		*w = Watch{epoch: epoch}
	}
	w.opening.note(now, c.opening())
	if !c.held() {
		*w = Watch{epoch: w.epoch, opening: w.opening}
		return
	}
	w.noteReplicas(now, c)
	partner, _ := c.successor()
	w.stalled.note(now, !c.down().IsZero())
	stopped := c.everyCandidate(func(s Side) bool { return s.Leaves() || s.rebuilding() })
	if stopped {
		w.startBy = now + startTime
	} else if w.Away() { // the standby gets the usual time to catch up
		w.unproved = lasting{}
	}
	w.stopped, w.starting = stopped, !stopped && w.Away() && now < w.startBy && c.everyCandidate(func(s Side) bool { return !s.Up })
	w.unproved.note(now, partner == "")
	w.proved = w.proved || partner != ""
}

// Away reports whether every replica is stopped, being rebuilt, or starting after that, so that a
// primary without a standby is no surprise.
func (w Watch) Away() bool { return w.stopped || w.starting }

// LongUnproved reports whether the holder has had no proved partner for [PairingTime].
func (w Watch) LongUnproved(now time.Duration) bool {
	return w.unproved.is && now >= w.unproved.since+PairingTime
}

// Stalled says since when the database takes no writes although its addresses are up.
func (w Watch) Stalled() (since time.Duration, is bool) { return w.stalled.since, w.stalled.is }

// Down says why the database takes no writes; it is zero if the holder reports that it does.
func (w Watch) Down(now time.Duration, c Case) problem.Problem {
	why := c.down()
	if why.Code == problem.DatabaseSettling && c.opening() {
		return c.ofGroup(w.opening.shown(now, cause{c.unopened(), openingTime}))
	}
	shown := w.stalled.shown(now, why)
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
		cause.patience = 0
	}
	return node, c.ofGroup(w.unproved.shown(now, cause))
}

// excusedTime is how long a replica may be held by a query, or replay without receiving.
const excusedTime = 10 * time.Minute

// replica is what a [Watch] remembers of a member that is neither primary nor standby.
type replica struct {
	last                Side
	stalled, unexcused  lasting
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
			why, excused := c.whyStalled(r.last, s)
			r.note(now, s, c.ofGroup(why), excused)
		}
		w.replicas[node] = r
	}
}

// note ignores the moment for which a retry makes failing replication look healthy.
func (r *replica) note(now time.Duration, s Side, why problem.Problem, excused bool) {
	if r.heardAt = now; !s.Receiving || !s.Applying {
		r.doubtUntil = now + Standstill
	} else if why.IsZero() && s.Applied == r.last.Applied && now < r.doubtUntil {
		return
	}
	r.stalled.note(now, !why.IsZero())
	r.unexcused.note(now, !why.IsZero() && !excused)
	if r.last, r.problem = s, why; now < r.stalled.since+excusedTime && (excused || now < r.unexcused.since+stallTime) {
		r.problem = problem.Problem{}
	}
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

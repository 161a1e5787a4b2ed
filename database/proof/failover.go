package proof

import (
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// A switchover must not terminate sessions or keep clients waiting, so it needs the full proof of
// [Judge]. A failover needs less, because promotion terminates the sessions that block replay, and
// restarts a paused replay. This file lists what does not prevent a failover. Each rule replaces
// only the facts that it accounts for, so [Judge] still finds any other fault.

// CatchUpTime is how long a prompt failover may spend on the backlog of a blocked replay.
const CatchUpTime = 30 * time.Second

// PauseTime is how long replay stays stopped when somebody has stopped it without an error. A dump
// does that until it has its snapshot and the matching position.
const PauseTime = 10 * time.Second

// judgeFailover is [Judge] for an unplanned failover.
func judgeFailover(p Pair) Verdict {
	strict := Judge(p)
	if strict.Level != Unproved {
		return strict
	}
	var warning Reason
	switch w, r := p.Primary, p.Standby; {
	case r.CatchesUp(w.Applied):
		p, warning = p.withReplayResumed()
	case r.ReplayBlocked != "":
		if resumed, _ := p.withReplayResumed(); Judge(resumed).Whole() {
			return Verdict{Unproved, newReason(problem.Behind, r.Node, "%s: %s, and the backlog is too large for a prompt failover", r.Node, r.ReplayBlocked)}
		}
	}
	switch verdict := Judge(p.withHeartbeatExcused()); verdict.Level {
	case Proved:
		return Verdict{Proved, warning}
	case Broken, Silent: // only reported facts may lead to these levels
		return Verdict{Unproved, verdict.Reason}
	default:
		return verdict
	}
}

// CatchesUp reports whether a promotion would unblock this standby's replay, and reach a heartbeat
// within [CatchUpTime]. It assumes that the standby replays at least as fast as the primary wrote.
func (s Side) CatchesUp(heartbeat uint64) bool {
	return s.ReplayBlocked != "" && s.Applied > 0 && (s.SmallBacklog || heartbeat <= s.Applied+uint64(CatchUpTime/Every))
}

// withReplayResumed returns the pair as it is once the standby has replayed all that it received.
func (p Pair) withReplayResumed() (Pair, Reason) {
	r := &p.Standby
	r.Unsure, r.Applying, r.Advancing, r.Applied = "", true, true, max(r.Applied, r.Received)
	return p, newReason(problem.Behind, r.Node, "%s: %s; failover still works, but a switchover is refused", r.Node, r.ReplayBlocked)
}

// withHeartbeatExcused accounts for a heartbeat that waits for a client, such as a backup on the
// primary. The standby must have the last heartbeat, and be receiving any commits that followed it.
// The primary warns of that wait itself. A heartbeat may also wait behind a large write that the
// standby is receiving. That write is not acknowledged yet, so a failover doesn't need it.
func (p Pair) withHeartbeatExcused() Pair {
	w, r := &p.Primary, &p.Standby
	behindClient := !w.HasHeartbeat && r.Applied >= w.Applied && r.SmallBacklog && (!w.Committing || r.Fed)
	behindWrite := w.Sending && (r.Advancing || r.Applied+1 >= w.Applied)
	if w.isCommitting() && w.Applied > 0 && (behindClient || behindWrite) {
		w.HasHeartbeat, r.Advancing = true, true
	}
	return p
}

// Warning is what an operator should know about a standby that can take over, or zero.
func (c Case) Warning() problem.Problem {
	standby := c.group().Data.Standby
	if standby == "" {
		return problem.Problem{}
	}
	verdict := c.Verdict(standby)
	if verdict.Level != Proved || !verdict.isSet() {
		return problem.Problem{}
	}
	if c.Side(standby).Unsure == "" { // no session blocks replay
		return c.problemOnNode(verdict.Code, verdict.Node, verdict.Why)
	}
	remedy := "wait, or terminate the query or backup on " + verdict.Node
	return problem.Problem{Code: verdict.Code, Node: verdict.Node, What: verdict.Why, Remedy: remedy}
}

package proof

import (
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// delaySlack is how far a delayed replica may always be behind its delay.
const delaySlack = 30 * time.Second

// isBehindDelay reports whether a delayed replica lacks heartbeats that are long due. A tenth is
// added, because a primary commits some heartbeats out of turn.
func (s Side) isBehindDelay(primary Side) bool {
	return primary.Applied > s.Applied+uint64((s.Delay+s.Delay/10+delaySlack)/Every)
}

// whyDelayedStalls is the part of [Case.whyStalled] about replay, for a replica with [Facts.Delay].
func whyDelayedStalls(primary, s Side) (why Reason, excused bool) {
	switch {
	case !s.Applying:
		return newReason(problem.NotApplying, s.Node, "replay is stopped on %s", s.Node), s.ReplayBlocked != ""
	case s.isBehindDelay(primary):
		return newReason(problem.Behind, s.Node,
			"replay on %s is further behind than its delay of %v", s.Node, s.Delay), false
	}
	return Reason{}, false
}

package hold

import (
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// maxListAge is how long the guard trusts a list of waiting sessions. It ends before a timeout of
// one second can cancel a statement that was just too young to be listed.
const maxListAge = 850 * time.Millisecond

// waiterList tracks the sessions that wait for the standby, to find out whether it is enough to
// hold only their replies.
type waiterList struct {
	sessions   []dbstate.Waiter
	isComplete bool          // the last sample listed all of them
	listedAt   time.Duration // when the poll of that list began
	ended      string        // see [dbstate.Backlog.Ended]
	// cancelledUpTo is the position that the standby must confirm after a cancel, or 0. Any session
	// can read a cancelled commit, so a retry would succeed without a wait.
	cancelledUpTo uint64
}

// recordSample updates the list, and detects waits that have ended unconfirmed. clientWaited says
// that a client's commit was already pending before this sample.
func (w *waiterList) recordSample(now time.Duration, s Sample, clientWaited bool) {
	if !clientWaited {
		w.listedAt = s.Began
	}
	if w.isComplete = s.Backlog != nil && !s.Backlog.Incomplete; w.isComplete {
		leftEarly := func(was dbstate.Waiter) bool {
			return was.Position > s.Confirmed && !slices.Contains(s.Backlog.Waiters, was)
		}
		endedUnseen := clientWaited && now-w.listedAt >= maxListAge && s.Backlog.Ended != w.ended
		s.Interrupted = s.Interrupted || endedUnseen || !s.Waits || slices.ContainsFunc(w.sessions, leftEarly)
		w.sessions, w.listedAt, w.ended = s.Backlog.Waiters, s.Began, s.Backlog.Ended
	}
	if s.Interrupted {
		w.cancelledUpTo = s.Written
	}
	if s.Confirmed >= w.cancelledUpTo {
		w.cancelledUpTo = 0
	}
}

// coversAllWaiters reports whether every unconfirmed commit still waits, and is either listed or
// too young to time out.
func (w *waiterList) coversAllWaiters(now time.Duration) bool {
	return w.isComplete && w.cancelledUpTo == 0 && now-w.listedAt < maxListAge-Every
}

// Waiting returns the clients' ports for the verdict [Narrowed], and until when they are enough.
func (m *Machine) Waiting() (ports []uint16, until time.Duration) {
	for _, w := range m.waiters.sessions {
		ports = append(ports, w.Port)
	}
	slices.Sort(ports)
	return slices.Compact(ports), m.waiters.listedAt + maxListAge
}

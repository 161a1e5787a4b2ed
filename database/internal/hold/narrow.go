package hold

import (
	"slices"
	"time"

	"github.com/solevip/solevip/internal/db/dbstate"
)

const (
	// listLasts is how long the guard trusts a list of waiters. It ends before a time-out of one
	// second for a statement that was just too young to be listed.
	listLasts = 850 * time.Millisecond
	// Pause is how long a transfer may stand still and count as running, as during an fsync.
	Pause = 3 * time.Second
	// trickle is the rate below which a transfer is slow, in bytes a second.
	trickle = 1 << 20
	// The kernel of a frozen standby accepts data until its buffer is full, which takes long with
	// small commits. So delivered bytes count only if a queue is behind them, or if they are many.
	leastQueue, leastBurst = 16 << 10, 128 << 10
)

// waiters follows the sessions that wait, to find out whether it is enough to hold only those.
type waiters struct {
	list     []dbstate.Waiter
	complete bool          // the last sample had a complete list
	at       time.Duration // when the poll of that list began
	ended    string        // see [dbstate.Backlog.Ended]
	// doubt is the position that the standby must confirm after a cancel, or 0. Any session can
	// read a cancelled commit, so a retry would succeed without a wait.
	doubt uint64
}

// note takes a sample. Watched says that a client's commit was already unconfirmed before it.
func (w *waiters) note(now time.Duration, s Sample, watched bool) {
	if !watched {
		w.at = s.Began
	}
	if w.complete = s.Backlog != nil && !s.Backlog.Incomplete; w.complete {
		leftEarly := func(was dbstate.Waiter) bool {
			return was.Position > s.Confirmed && !slices.Contains(s.Backlog.Waiters, was)
		}
		unseen := watched && now-w.at >= listLasts && s.Backlog.Ended != w.ended
		s.Interrupted = s.Interrupted || unseen || !s.Waits || slices.ContainsFunc(w.list, leftEarly)
		w.list, w.at, w.ended = s.Backlog.Waiters, s.Began, s.Backlog.Ended
	}
	if s.Interrupted {
		w.doubt = s.Written
	}
	if s.Confirmed >= w.doubt {
		w.doubt = 0
	}
}

// known reports whether every unconfirmed commit still waits, and is listed or too young to time out.
func (w *waiters) known(now time.Duration) bool {
	return w.complete && w.doubt == 0 && now-w.at < listLasts-Every
}

// Waiting returns the clients' ports for the verdict [Narrowed], and until when they are enough.
func (m *Machine) Waiting() (ports []uint16, until time.Duration) {
	for _, w := range m.waiters.list {
		ports = append(ports, w.Port)
	}
	slices.Sort(ports)
	return slices.Compact(ports), m.waiters.at + listLasts
}

// Transfer says how the standby receives a backlog. The zero value says that it doesn't.
type Transfer struct {
	AdvancedAt time.Duration // when it last received a part, with more left to confirm
	FastAt     time.Duration // when it last received more than a trickle
}

// Runs reports whether the standby has received a part within [Pause].
func (t Transfer) Runs(now time.Duration) bool { return t.AdvancedAt != 0 && now-t.AdvancedAt < Pause }

// transfer measures the standby's connection. Its position doesn't move within one large event, and
// MariaDB and MySQL don't report it to the primary before the commit.
type transfer struct {
	Transfer
	stream dbstate.Stream // at the last sample
	bytes  uint64         // delivered from since on
	since  time.Duration
}

// note takes a sample. Behind says that the standby has yet to confirm an earlier one.
func (t *transfer) note(now time.Duration, is dbstate.Stream, behind, confirms bool) {
	was := t.stream
	if t.stream = is; !behind || !is.To.IsValid() || is.To != was.To || is.Delivered < was.Delivered {
		return
	}
	grown := is.Delivered - was.Delivered
	if confirms || grown >= leastBurst || grown > 0 && is.Queued >= leastQueue {
		t.AdvancedAt = now
	}
	if t.bytes += grown; now-t.since >= time.Second {
		if float64(t.bytes) >= trickle*(now-t.since).Seconds() {
			t.FastAt = now
		}
		t.bytes, t.since = 0, now
	}
}

// Transfer is zero during an inherited hold. That can't be narrowed, so no transfer may prolong it.
func (m *Machine) Transfer() Transfer {
	if m.inherited {
		return Transfer{}
	}
	return m.transfer.Transfer
}

// NeedsBacklog reports whether the next sample should have one. It costs too much for every poll.
func (m *Machine) NeedsBacklog(now time.Duration) bool {
	return m.behind || m.watches() || m.transfer.Runs(now)
}

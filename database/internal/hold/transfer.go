package hold

import (
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

const (
	// Pause is how long a transfer may stand still and count as running, as during an fsync.
	Pause = 3 * time.Second
	// slowRate is the rate below which a transfer is slow, in bytes a second.
	slowRate = 1 << 20
	// The kernel of a frozen standby accepts data until its buffer is full, which takes long with
	// small commits. So delivered bytes count only if a queue is behind them, or if they are many.
	minQueuedBytes, minBurstBytes = 16 << 10, 128 << 10
)

// Transfer says how the standby receives a backlog. The zero value says that it doesn't.
type Transfer struct {
	AdvancedAt time.Duration // when it last received a part, with more left to confirm
	FastAt     time.Duration // when it last received at slowRate or faster
}

// Runs reports whether the standby has received a part within [Pause].
func (t Transfer) Runs(now time.Duration) bool { return t.AdvancedAt != 0 && now-t.AdvancedAt < Pause }

// transferMeter measures the standby's connection. The standby's position would not do: it doesn't
// move within one large event, and MariaDB and MySQL don't report it before the commit.
type transferMeter struct {
	Transfer
	stream      dbstate.Stream // at the last sample
	windowBytes uint64         // delivered since windowStart, for the rate
	windowStart time.Duration
}

// recordStream takes the connection's counters from a sample. behind says that the standby has yet
// to confirm an earlier sample's commit, and confirms that its position has grown.
func (t *transferMeter) recordStream(now time.Duration, is dbstate.Stream, behind, confirms bool) {
	was := t.stream
	sameConnection := is.To.IsValid() && is.To == was.To && is.Delivered >= was.Delivered
	if t.stream = is; !behind || !sameConnection {
		return
	}
	grown := is.Delivered - was.Delivered
	if confirms || grown >= minBurstBytes || grown > 0 && is.Queued >= minQueuedBytes {
		t.AdvancedAt = now
	}
	if t.windowBytes += grown; now-t.windowStart >= time.Second {
		if float64(t.windowBytes) >= slowRate*(now-t.windowStart).Seconds() {
			t.FastAt = now
		}
		t.windowBytes, t.windowStart = 0, now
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
	return m.standbyIsBehind || m.holdsOrMayHold() || m.transfer.Runs(now)
}

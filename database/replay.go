package database

import (
	"time"

	"github.com/solevip/solevip/internal/db/proof"
)

// replayBlocked is [proof.Facts.ReplayBlocked]. It outlasts the obstacle while replay catches up,
// or the verdict would get worse when a long query ends. It is called with the lock.
func (k *Keeper) replayBlocked(now time.Duration, f proof.Facts) string {
	s := k.report.State
	recently := k.blockedAt != 0 && now-k.blockedAt < proof.CatchUpTime
	switch {
	case k.reading.failed != nil || f.Unsure != "" && f.Unsure != s.Replay.Blocked:
		return ""
	case s.Replay.Blocked == "" && recently && f.Applying && f.Advancing:
		return "replay is catching up after it was blocked"
	}
	return s.Replay.Blocked
}

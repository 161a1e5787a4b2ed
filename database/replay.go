package database

import (
	"time"

	"github.com/solevip/solevip/internal/db/proof"
)

// Replay is what a promotion would find on a replica. The zero value promises nothing.
type Replay struct {
	// Blocked names an obstacle to replay that [Server.Complete] removes: a session, or a pause.
	// [State.Unsure] may repeat it; any other text there counts as a second obstacle.
	Blocked string
	// SmallBacklog says that the received log would take at most about 30 s to replay.
	SmallBacklog bool
}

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

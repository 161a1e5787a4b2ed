package database

import (
	"time"

	"github.com/solevip/solevip/internal/db/lag"
	"github.com/solevip/solevip/internal/db/proof"
)

// longestGTID limits the GTID position in a lease renewal, in bytes.
const longestGTID = 256

// replication measures a server's position and lag. The standing must be older than the state: see
// [lag.Bytes].
func (g Standing) replication(s State, r reading) proof.Replication {
	if !s.Up || s.Log == nil {
		return proof.Replication{}
	}
	out := proof.Replication{Position: *s.Log}
	if len(out.GTID) > longestGTID {
		out.GTID = ""
	}
	if s.Writable {
		out.Position = out.Since(g.oldestReplayedFile(out.At.File))
		return out
	}
	primary := g.side(g.Data.Writer)
	if m, _ := g.member(primary.Node); !primary.Fresh || !primary.Open || s.Source != m.Address {
		return out
	}
	switch {
	case s.Connected && s.Lag >= 0:
		out.LagMS = new(s.Lag.Milliseconds())
	case r.failed == nil && r.applied.Data == primary.Data && primary.Applied > r.applied.Number:
		out.LagMS = new(int64(primary.Applied-r.applied.Number) * proof.Every.Milliseconds())
	}
	// A disconnected replica that seems to have everything may be on another timeline.
	if primary.Replication != nil {
		if bytes, known := lag.Bytes(primary.Replication.Position, out.Position); known && (s.Connected || bytes > 0) {
			out.LagBytes = &bytes
		}
	}
	return out
}

// oldestReplayedFile is the oldest of this primary's binary logs that a member is still replaying.
func (g Standing) oldestReplayedFile(newest uint64) uint64 {
	oldest := newest
	for _, m := range g.Members {
		if s := g.side(m.Node); m.Alive && s.Source == g.Self && s.Replication != nil {
			oldest = min(oldest, s.Replication.At.File)
		}
	}
	return oldest
}

// reportedReplication is the last measurement, unless that is stale. It is called with the lock.
func (k *Keeper) reportedReplication(now time.Duration) *proof.Replication {
	out := k.replication
	if now-k.report.At > lookOverdue {
		out = proof.Replication{Stale: true}
	}
	out.Starting, out.Rebuilding = k.starting, k.copying().Phase != ""
	return &out
}

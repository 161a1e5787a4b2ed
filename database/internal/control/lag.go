package control

import (
	"time"

	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/lag"
	"github.com/solevip/solevip/internal/db/proof"
)

// longestGTID limits the GTID position in a lease renewal, in bytes.
const longestGTID = 256

// replication measures a server's position and lag. The standing must be older than the state: see
// [lag.Bytes].
func (g Standing) replication(s dbstate.State, r Reading) proof.Replication {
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
	case r.Err == nil && r.Applied.Data == primary.Data && primary.Applied > r.Applied.Number:
		out.LagMS = new(int64(primary.Applied-r.Applied.Number) * proof.Every.Milliseconds())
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

// lag is how far a replica is behind, as far as the heartbeats show more than its server admits. A
// server whose replay is stuck may report no lag at all.
func (g Standing) lag(s dbstate.State, r Reading) time.Duration {
	primary := g.side(g.Data.Writer)
	if !s.Connected || r.Err != nil || !primary.Fresh || primary.Data != r.Applied.Data || primary.Applied <= r.Applied.Number+1 {
		return s.Lag
	}
	return max(s.Lag, time.Duration(primary.Applied-r.Applied.Number)*proof.Every)
}

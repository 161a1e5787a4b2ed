package control

import (
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/lag"
	"github.com/solevip/solevip/database/proof"
)

// maxGTIDLength limits the GTID position in a lease renewal, in bytes.
const maxGTIDLength = 256

// measureReplication returns a server's position and lag. The ledger's state must be older than the
// server's: see [lag.Bytes].
func (g ledgerView) measureReplication(s dbstate.State, r Reading) proof.Replication {
	if !s.Up || s.Log == nil {
		return proof.Replication{}
	}
	out := proof.Replication{Position: *s.Log}
	if len(out.GTID) > maxGTIDLength {
		out.GTID = ""
	}
	if s.Writable {
		out.Position = out.Since(g.oldestReplayedFile(out.At.File))
		return out
	}
	primary := g.serverOf(g.Data.Primary)
	if m, _ := g.findMember(primary.Node); !primary.Fresh || !primary.Writable || s.Source != m.Address {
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
func (g ledgerView) oldestReplayedFile(newest uint64) uint64 {
	oldest := newest
	for _, m := range g.Members {
		if s := g.serverOf(m.Node); m.Alive && s.Source == g.Self && s.Replication != nil {
			oldest = min(oldest, s.Replication.At.File)
		}
	}
	return oldest
}

// estimateLag returns how far a replica is behind. It takes the heartbeats' figure if that is
// larger than the server's own, because a server whose replay is stuck may report no lag at all.
func (g ledgerView) estimateLag(s dbstate.State, r Reading) time.Duration {
	primary := g.serverOf(g.Data.Primary)
	canCompare := s.Connected && r.Err == nil && primary.Fresh && primary.Data == r.Applied.Data
	if !canCompare || primary.Applied <= r.Applied.Number+1 {
		return s.Lag
	}
	return max(s.Lag, time.Duration(primary.Applied-r.Applied.Number)*proof.Every)
}

package sim

import (
	"context"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database/dbstate"
)

var restoreStories = []story{
	{"a backup is restored on the standby", spoilable(), restoresStandby},
	{"the primary is recovered while it has a standby", spoilable(), recoversPrimary},
}

// restoresStandby requires that the backup stays as it is until an operator decides.
func restoresStandby(w *World) {
	_, standby, ok := w.proved()
	if !ok {
		return
	}
	backup := standby.older(olderBackup)
	standby.putInPlace(backup, false)
	standby.source = nil
	if w.runTo(w.now + 15*time.Second); len(standby.log) > len(backup.log) {
		w.fail("restore", "the restored server was rolled forward")
	}
	w.awaits("the standby is trusted on the operator's word", func() bool {
		if standby.operable() {
			standby.command("db init --keep-data", func(ctx context.Context, p *Process, group string) error {
				return p.Vouch(ctx, api.VouchRequest{Group: group, Operator: "ann"})
			})
		}
		return w.data[0].record.Data.Trusts(standby.n.name, backup.copy)
	})
}

// recoversPrimary requires that nobody writes, although the standby has every commit.
func recoversPrimary(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	standby.stop.Store(&dbstate.Stop{Ordered: true})
	standby.stoppedAt = w.now
	w.runTo(w.now + 1500*time.Millisecond)
	primary.recovery = dbstate.Recovered
	primary.putInPlace(primary.older(olderBackup), false)
	w.runTo(w.now + 4*time.Second)
	standby.stop.Store(nil)
	if w.runTo(w.now + 20*time.Second); standby.writable || primary.writable {
		w.fail("restore", "a server was promoted before db accept-loss")
	}
}

var restoreMistakes = []mistake{
	{name: "a restored server replicates", in: spoilable(), play: restoresStandby, edits: []edit{{
		"database/internal/control/replica.go", "case m.ReplicatesOnlyIfVouched():", "case !planted && m.ReplicatesOnlyIfVouched():",
	}}},
	{name: "the standby takes over from a restored server", in: spoilable(), play: recoversPrimary, edits: []edit{{
		"database/internal/control/trust.go", "case g.isStandby() && g.serverOf(",
		"case !planted && g.isStandby() && g.serverOf(",
	}}},
}

func TestRestoreStories(t *testing.T) { playAll(t, restoreStories, *seeds/10) }

package fencer

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/fence"
)

type countingDevice struct {
	failingDevice
	reads atomic.Int32
}

func (d *countingDevice) Status(context.Context, fence.Shot) (fence.PowerState, error) {
	d.reads.Add(1)
	return fence.PowerOn, nil
}

// db2 is a silent suspect, and db3 is configured but has never started.
func TestOnlyAnAwaitedNodeIsReadAndWithPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		taken := arbiter.Group{Holder: snapshottest.Boot("db1"), Suspect: snapshottest.Boot("db2")}
		cl := snapshottest.New(taken).Cluster
		cl.Record.Groups["other"] = arbiter.Group{Holder: cl.Boot, Protection: arbiter.ProtectFence}
		delete(cl.Record.Nodes, "db3")
		cl.Known = false
		tracker := ledger.NewTracker(*cl)
		tracker.Learn(0, cl.Record)
		tracker.Agreed(0, 0, claim.Connection{Grace: time.Minute})

		db2, db3 := &countingDevice{}, &countingDevice{}
		client := ledger.NewClient(t.Context(), nil, time.Second, nil, nil)
		d := &Devices{Plans: map[string]*fence.Plan{}, Client: client}
		for node, device := range map[string]*countingDevice{"db2": db2, "db3": db3} {
			d.Plans[node], _ = fence.NewPlan([]fence.Level{{device}}, fence.Budgets{})
		}
		m := mailbox.New(10, func() {})
		defer m.Close()
		f := New(cl.Boot, d, tracker, m, nil, slog.New(slog.DiscardHandler))
		const readings = 4
		for now := cl.TTL * 2; now < cl.TTL*2+readings*rereadPause; now += 100 * time.Millisecond {
			f.Awaited().Read(tracker.Snapshot(now), func(arbiter.Boot) bool { return false })
			for synctest.Wait(); len(m.Inbox()) > 0; {
				(<-m.Inbox())(now)
			}
		}
		if db2.reads.Load() != readings || db3.reads.Load() != 0 {
			t.Errorf("%d readings of db2 and %d of db3, want %d and 0", db2.reads.Load(), db3.reads.Load(), readings)
		}
	})
}

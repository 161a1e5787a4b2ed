package operator

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/daemon/internal/status"
)

// slowLoop takes as long for a snapshot as a daemon with a thousand groups.
type slowLoop struct {
	Loop
	index     uint64
	snapshots int
}

func (l *slowLoop) current() *snapshot.Snapshot {
	snap := snapshottest.New(arbiter.Group{})
	snap.Cluster.Record.Index = l.index
	return snap
}

func (l *slowLoop) Snapshot(context.Context) (*snapshot.Snapshot, error) {
	l.snapshots++
	time.Sleep(10 * time.Millisecond)
	return l.current(), nil
}

func (l *slowLoop) Group(context.Context, string) (*snapshot.Cluster, *snapshot.Group, error) {
	return l.current().Cluster, nil, nil
}

func TestOnlyDryRunsShareAView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		loop, shared := &slowLoop{}, &views{}
		for _, step := range []struct {
			name          string
			before        func()
			dryRun, isNew bool
		}{
			{"the first dry run", func() {}, true, true},
			{"the next one", func() {}, true, false},
			{"a real move", func() {}, false, true},
			{"a changed ledger", func() { loop.index++ }, true, true},
			{"a later dry run", func() { time.Sleep(longestReuse) }, true, true},
		} {
			step.before()
			before := loop.snapshots
			_, err := shared.take(t.Context(), loop, step.dryRun)
			if err != nil || (loop.snapshots > before) != step.isNew {
				t.Errorf("%s: %d new snapshots, and the error is %v", step.name, loop.snapshots-before, err)
			}
		}
	})
}

func planMove(snap *snapshot.Snapshot, g *snapshot.Group, req api.SwitchoverRequest) (move, error) {
	return planWith(status.Forecaster(snap), snap, g, req)
}

package operator

import (
	"context"
	"sync"
	"time"

	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
)

// view is what a move is planned from. Making one takes time for every group.
type view struct {
	snap     *snapshot.Snapshot
	forecast status.ForecastFunc
}

// views lets dry runs share a view, because a command may ask for one of each group. Otherwise its
// time, and that of the daemon's loop, would grow with the square of the number of groups.
type views struct {
	mu    sync.Mutex // also guards the calls of last.forecast
	last  view
	until time.Time
}

const (
	// A view is shared for reuseFactor times as long as making it took, so hardly at all with few groups.
	reuseFactor = 10
	// longestReuse is no longer than the pause of a plan that waits for a change.
	longestReuse = 50 * time.Millisecond
)

// take returns a new view, or for a dry run one that is recent and has the ledger's present record.
func (v *views) take(ctx context.Context, loop Loop, dryRun bool) (view, error) {
	if dryRun {
		v.mu.Lock()
		last, isRecent := v.last, time.Now().Before(v.until)
		v.mu.Unlock()
		if isRecent {
			if now, _, err := loop.Group(ctx, ""); err != nil || now.Record.Index == last.snap.Cluster.Record.Index {
				return last, err
			}
		}
	}
	began := time.Now()
	snap, err := loop.Snapshot(ctx)
	if err != nil {
		return view{}, err
	}
	forecast := status.Forecaster(snap)
	if !dryRun {
		return view{snap, forecast}, nil
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.until = time.Now().Add(min(reuseFactor*time.Since(began), longestReuse))
	v.last = view{snap, func(g *snapshot.Group) map[string]verdict.Forecast {
		v.mu.Lock()
		defer v.mu.Unlock()
		return forecast(g)
	}}
	return v.last, nil
}

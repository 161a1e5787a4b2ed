package postgresql

import (
	"context"
	"time"

	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/internal/host/sleep"
)

const (
	// releaseAfter is how long the checkpointer has to end the waits itself.
	releaseAfter = 100 * time.Millisecond
	// releasedAfter is how long no commit must have waited. A heartbeat comes every second.
	releasedAfter = 3 * time.Second
)

// startRelease releases commits in the background, so that clients needn't wait for the next check.
// Call it within [instance.exclusively].
func (sc *syncConfig) startRelease() {
	sc.releases.Start(context.Background(), "step", sc.releaseCommits)
}

// cancelWaits releases commits until ctx ends, none waits any more, or setNames stops it.
func (sc *syncConfig) cancelWaits(ctx context.Context) error {
	if f, err := sc.conns.facts(ctx); err != nil || f.WaitProblems() == nil {
		return err
	}
	var job *runner.Job
	err := sc.pg.exclusively(ctx, func() error {
		if sc.releases.Running("step") == nil {
			job, _ = sc.releases.Start(ctx, "task", sc.releaseCommits)
		}
		return nil
	})
	job.Wait(context.WithoutCancel(ctx)) // it ends with ctx
	return err
}

// releaseCommits cancels the waits of commits while the settings name no standby. Only the
// checkpointer switches the waiting off, and it may be busy for minutes. Such a commit succeeds,
// with a warning.
func (sc *syncConfig) releaseCommits(ctx context.Context) {
	for last, wait := time.Now(), releaseAfter; time.Since(last) < releasedAfter && sleep.For(ctx, wait); {
		if sc.cancelOnce(ctx) {
			last, wait = time.Now(), pause
		}
	}
}

// cancelOnce reports whether a commit has waited.
func (sc *syncConfig) cancelOnce(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, examineTime)
	defer cancel()
	c, err := sc.conns.take(ctx, sc.conns.checks)
	if err != nil {
		return false
	}
	defer c.Close()
	r, _ := c.Row(ctx, "SELECT pg_cancel_backend(pid) FROM pg_stat_get_activity(NULL) WHERE wait_event = 'SyncRep' AND current_setting('synchronous_standby_names') = ''")
	return r != nil
}

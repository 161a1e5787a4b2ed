package postgresql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/demote"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
)

// lastCheckpointTime is how long clients wait for the shutdown checkpoint. Without that checkpoint
// the server replays its WAL at the next start, while the new primary serves.
const lastCheckpointTime = 3 * time.Second

// quitTime is how long a server may take to end after that.
const quitTime = 5 * time.Second

// Demote shuts a primary down, and leaves a standby as it is.
func (r *role) Demote(ctx context.Context, patient bool) error {
	if r.lifecycle.lingers() || !r.pg.runs() && !pgsql.Listens(r.pg.endpoint().Socket()) {
		return nil
	}
	return demote.OrKill(ctx, r.pg.o.Log, patient, r.shutDown, r.process.Kill)
}

func (r *role) shutDown(ctx context.Context, patient bool) error {
	c, err := r.conns.session(ctx)
	if _, rejected := errors.AsType[*database.LoginError](err); rejected && !patient && r.pg.postmaster().Runs() {
		stop := r.process.shutdown() // a signal needs no login
		stop.Within = lastCheckpointTime
		return stop.Run(ctx)
	} else if err != nil {
		return err
	}
	defer c.Close()
	all, err := c.All(ctx, `SELECT pg_is_in_recovery() AS standby, max(pid) AS checkpointer FROM pg_stat_get_activity(NULL) WHERE backend_type = 'checkpointer';
		SELECT pid, sync_priority > 0 AS partner, application_name AS name FROM pg_stat_replication WHERE application_name NOT LIKE 'solevip%' OR sync_priority > 0`)
	if err != nil {
		return err
	}
	standby, senders := all[0][0]["standby"] == "t", all[1]
	if _, err := os.Stat(r.pg.data().Path("promote")); standby && err != nil { // with that file it is about to be promoted
		return nil
	}
	stop := r.process.shutdown()
	stop.Within = lastCheckpointTime
	if patient && !standby {
		run := postmaster.Run{First: stop.Postmaster, Checkpointer: r.pg.kernel().Child(all[0][0]["checkpointer"])}
		stop.Done = func() bool { return r.pg.kernel().FinishShutdown(run) }
		// The server lists a setting that needs a restart as an error, also one that was removed.
		files, err := c.Row(ctx, `SELECT count(error) AS changed,
			count(*) FILTER (WHERE lower(name) = 'restore_command') + length(current_setting('restore_command')) AS restores
			FROM pg_file_settings`)
		r.lifecycle.sameLimits.Store(err == nil && files["changed"] == "0")
		r.lifecycle.restoresNothing.Store(err == nil && files["changed"] == "0" && files["restores"] == "0")
		if err := c.handOver(ctx); err != nil {
			return err
		}
		// A shutdown can't be cancelled, so it continues briefly after the time limit.
		stop.Within = max(min(stop.Within, demote.GracePeriod(ctx)), pause)
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), stop.Within+quitTime)
		defer cancel()
	}
	for _, row := range senders {
		if row["partner"] == "t" {
			stop.Standby = append(stop.Standby, r.pg.kernel().Child(row["pid"]))
		} else {
			r.pg.o.Log.Warn("demoting the primary disconnects a backup tool or an asynchronous replica", "name", row["name"])
		}
	}
	if err = stop.Run(ctx); err == nil && patient {
		r.lifecycle.handedOver.Store(&stop.Postmaster)
	}
	return err
}

// handOver returns when the synchronous standby has all commits, including asynchronous ones.
func (c *session) handOver(ctx context.Context) error {
	if !c.pg.autoconf().Draining() {
		if err := c.drain(ctx); err != nil {
			return err
		}
	}
	last := append([]string{"SET LOCAL synchronous_commit = on", "SELECT pg_logical_emit_message(true, 'solevip', 'closing')"}, c.recordBacklog(ctx, true)...)
	if err := c.Do(ctx, strings.Join(last, "; ")); err != nil {
		return fmt.Errorf("the synchronous standby doesn't confirm the last commit: %w", err)
	}
	return nil
}

// UndoDemote only ends a drain. A shutdown that has begun can't be cancelled.
func (r *role) UndoDemote(ctx context.Context) error {
	return r.conns.withFacts(ctx, func(c *session, f replstate.Facts) error {
		if f.Standby() {
			return errors.New("the server has restarted since it was demoted")
		}
		return c.endDrain(ctx)
	})
}

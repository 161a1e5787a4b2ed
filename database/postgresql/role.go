package postgresql

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/slotsync"
)

// role promotes and demotes the server, and commits a primary's heartbeats.
type role struct {
	pg          *instance
	conns       *connections
	lifecycle   *lifecycle
	sync        *syncConfig
	archive     *archive
	process     *process
	replicas    *replicas
	slots       *slotsync.Syncer
	checkpoints runner.Lane
}

// asStandby restarts a primary as a standby, which keeps all of its WAL.
func (r *role) asStandby(ctx context.Context) (replstate.Facts, error) {
	f, err := r.conns.facts(ctx)
	if err != nil || f.Standby() {
		return f, err
	}
	if err := r.Demote(ctx, false); err != nil {
		return f, err
	}
	if err := r.process.Start(ctx, database.Primary); err != nil {
		return f, err
	}
	return r.conns.facts(ctx)
}

func (r *role) CatchUp(ctx context.Context) (dbstate.State, error) {
	r.slots.Pause(ctx)
	f, err := r.asStandby(ctx)
	if err == nil && r.pg.data().Recovering() {
		err = r.endRecovery(ctx)
	}
	if err != nil {
		return dbstate.State{}, err
	}
	c, err := r.conns.session(ctx)
	if err != nil {
		return dbstate.State{}, err
	}
	defer c.Close()
	if err := c.pauseArchive(ctx); err != nil { // first: a standby that stops receiving asks the archive
		return dbstate.State{}, err
	}
	if f.Settings["primary_conninfo"] != "" {
		if err := c.stopReceiver(ctx, f, autoconf.Set("primary_slot_name", "")); err != nil {
			return dbstate.State{}, err
		}
	}
	failpoint.Reach("postgresql.promote.receiver-stopped")
	f, err = c.awaitReplay(ctx, replstate.Facts.Disconnected)
	if !errors.Is(err, errRestoreHangs) {
		return f.State(), err
	}
	if err := r.process.restartWithoutArchive(ctx); err != nil {
		return dbstate.State{}, err
	}
	return r.CatchUp(ctx)
}

// stopReceiver removes a standby's source, also for its next start. It doesn't wait for the effect.
func (c *session) stopReceiver(ctx context.Context, f replstate.Facts, more ...autoconf.Setting) error {
	if f.Note.Inherits = true; f.Settings["archive_mode"] != "off" {
		if err := c.pg.data().WriteNote(f.Note); err != nil {
			return err
		}
	}
	return c.alter(ctx, append([]autoconf.Setting{autoconf.Set("primary_conninfo", "")}, more...)...)
}

// awaitReplay waits until a standby has replayed all of its WAL, and also returns true. It ends a
// pause and blocking queries. It respects an apply delay while the standby has a primary.
func (c *session) awaitReplay(ctx context.Context, also func(replstate.Facts) bool) (f replstate.Facts, err error) {
	defer func() { err = errors.Join(err, c.restoreDelay(ctx)) }()
	var restore replstate.RestoreWatch
	err = poll.Until(ctx, func() (bool, error) {
		if f, err = c.facts(ctx); err != nil {
			return true, err
		}
		switch {
		case f.Settled() && also(f):
			return c.staysAt(ctx, f)
		case restore.Hangs(time.Now(), f):
			return true, errRestoreHangs
		case f.Server["paused"] == "t":
			err = c.resume(ctx, f)
		case f.AwaitsDelay() && f.Follows().IsValid():
			return true, errDelayed
		case f.Settings["recovery_min_apply_delay"] != "0" && !(f.Delayed() && f.Follows().IsValid()):
			err = c.suspendDelay(ctx)
		case f.Activity["blocked"] == "t":
			err = c.endReaders(ctx)
		case f.IdlesShort():
			c.torn.SearchAgain(ctx, c, c.pg.kernel(), f)
		}
		return err != nil, errors.Join(err, fmt.Errorf("the standby is still replaying WAL, and is at %s of %s", f.Server["at"], f.Server["received"]))
	})
	return f, err
}

// staysAt reports whether f has the final position of a standby without a WAL receiver. The
// snapshot reads the position first, so the standby may have replayed more before it was seen idle.
func (c *session) staysAt(ctx context.Context, f replstate.Facts) (bool, error) {
	if f.Receiver != nil {
		return true, nil
	}
	r, err := c.Row(ctx, "SELECT pg_last_wal_receive_lsn() AS received, pg_last_wal_replay_lsn() AS at")
	return err != nil || r["at"] == f.Server["at"] && r["received"] == f.Server["received"], err
}

// resume ends a pause, except at a recovery target: that would promote the server without the rest
// of its WAL. A standby that paused for a limit exits, and its next start has the higher value.
func (c *session) resume(ctx context.Context, f replstate.Facts) error {
	if name := f.Target(); name != "" {
		return fmt.Errorf("WAL replay is paused, and %s is set", name)
	}
	if c.pg.limits().Suffice(ctx, f.Settings) {
		c.pg.o.Log.Warn("resuming WAL replay, which was paused by pg_wal_replay_pause()")
	} else {
		c.pg.o.Log.Warn("resuming paused WAL replay; the standby restarts if a limit such as max_connections is lower than the primary's")
	}
	return c.Do(ctx, "SELECT pg_wal_replay_resume()")
}

// endReaders ends all sessions but solevip's. The server doesn't say which one blocks a snapshot.
func (c *session) endReaders(ctx context.Context) error {
	rows, err := c.Rows(ctx, `SELECT pid, pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname IS NOT NULL AND backend_type IN ('client backend', 'walsender')
		AND application_name NOT IN ('solevip', '`+pgsql.HeartbeatSession+`') AND pid <> pg_backend_pid()`)
	if len(rows) > 0 {
		c.pg.o.Log.Warn("terminated the sessions on the standby, because a query blocks WAL replay", "sessions", len(rows))
	}
	return err
}

var errDelayed = fmt.Errorf("%w, which recovery_min_apply_delay holds back", database.ErrAwaitsDelay)

func (c *session) suspendDelay(ctx context.Context) error {
	if err := c.pg.autoconf().Override(autoconf.NoDelay, true); err != nil {
		return err
	}
	return c.Reload(ctx)
}

// restoreDelay also works when the step's time is up.
func (c *session) restoreDelay(ctx context.Context) error {
	if text, _ := c.pg.data().Read(datadir.SettingsFile); c.pg.onTrial.Load() || !strings.Contains(string(text), pgsql.Quote(autoconf.NoDelay.Value)) {
		return nil
	}
	if err := c.pg.autoconf().Override(autoconf.NoDelay, false); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return c.pg.postmaster().Signal(syscall.SIGHUP)
	}
	return c.Reload(ctx)
}

// StepDown does nothing, because a demoted server is shut down.
func (*role) StepDown(context.Context) {}

// PrepareSwap does nothing, because a former primary must restart before it can follow.
func (*role) PrepareSwap(context.Context) error { return nil }

// PrepareStop has nothing to do: see [database.Abilities.PreparesStop].
func (*role) PrepareStop(context.Context) error { return nil }

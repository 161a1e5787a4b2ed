package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
)

// resume ends a pause. At a recovery target that would open the server, without the rest of its log.
// A standby that paused for a limit ends instead, and its next start has the higher value.
func (c *session) resume(ctx context.Context, f replstate.Facts) error {
	if name := f.Target(); name != "" {
		return fmt.Errorf("WAL replay is paused, and %s is set; remove that setting, and restart the server", name)
	}
	if c.s.limits().Suffice(ctx, f.Settings) {
		c.s.o.Log.Warn("resuming WAL replay, which was paused by pg_wal_replay_pause()")
	} else {
		c.s.o.Log.Warn("resuming paused WAL replay; the standby restarts if a limit such as max_connections is lower than the primary's")
	}
	return c.Do(ctx, "SELECT pg_wal_replay_resume()")
}

// endReaders ends all sessions but solevip's. The server doesn't say which one blocks a snapshot.
func (c *session) endReaders(ctx context.Context) error {
	rows, err := c.Rows(ctx, `SELECT pid, pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname IS NOT NULL AND backend_type IN ('client backend', 'walsender')
		AND application_name NOT IN ('solevip', '`+pgsql.HeartbeatSession+`') AND pid <> pg_backend_pid()`)
	if len(rows) > 0 {
		c.s.o.Log.Warn("terminated the sessions on the standby, because a query blocks WAL replay", "sessions", len(rows))
	}
	return err
}

var errDelayed = errors.New("the standby will reconnect after replaying its remaining WAL, which recovery_min_apply_delay holds back")

func (c *session) suspendDelay(ctx context.Context) error {
	if err := c.s.autoconf().Override(autoconf.NoDelay, true); err != nil {
		return err
	}
	return c.Reload(ctx)
}

// withoutDelay has a backup on trial catch up to the present, which alone shows that it is good.
func (s *Server) withoutDelay(ctx context.Context, catchUp func(context.Context) error) error {
	f, err := s.ask(ctx)
	if err == nil && f.Delayed() {
		err = s.with((*session).suspendDelay)(ctx)
	}
	if err == nil {
		err = catchUp(ctx)
	}
	s.onTrial.Store(false)
	return cmp.Or(err, s.with((*session).restoreDelay)(ctx))
}

// restoreDelay also works when the step's time is up.
func (c *session) restoreDelay(ctx context.Context) error {
	if text, _ := c.s.data().Read(datadir.SettingsFile); c.s.onTrial.Load() || !strings.Contains(string(text), pgsql.Quote(autoconf.NoDelay.Value)) {
		return nil
	}
	if err := c.s.autoconf().Override(autoconf.NoDelay, false); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return c.s.postmaster().Signal(syscall.SIGHUP)
	}
	return c.Reload(ctx)
}

// unconnected is one round of the wait for a standby's connection. A delayed standby would keep its
// old connection, perhaps under a partner's name. Any other may need what only the archive has.
func (c *session) unconnected(ctx context.Context, f replstate.Facts, waited time.Duration) (done bool, err error) {
	if f.AwaitsDelay() {
		return true, cmp.Or(c.Do(ctx, "SELECT pg_terminate_backend(pid) FROM pg_stat_wal_receiver"), errDelayed)
	}
	if waited > 2*replstate.RestoreTime && f.Settings["restore_command"] == autoconf.NoArchive && c.s.data().ReloadsRestoreCommand() {
		if err := c.resumeArchive(ctx); err != nil {
			return true, err
		}
	}
	return false, errors.New("the standby is not streaming; see the PostgreSQL log")
}

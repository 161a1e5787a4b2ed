package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/internal/problem"
)

// targets are the settings at which a standby ends its recovery.
var targets = []string{"recovery_target", "recovery_target_lsn", "recovery_target_name", "recovery_target_time", "recovery_target_xid"}

// target is the one that is set, or "".
func (f facts) target() string {
	for _, name := range targets {
		if f.set[name] != "" {
			return name
		}
	}
	return ""
}

// obstacle says why a standby doesn't apply what it receives. A take-over removes each of these, so
// none breaks the promise.
func (f facts) obstacle() (p database.Problem, is bool) {
	const text = "the standby receives, and doesn't apply what it receives: "
	switch {
	case f.row["paused"] == "t" && f.target() != "":
		return database.Problem{Code: problem.NotApplying, Text: text + "it has reached its " + f.target()}, true
	case f.row["paused"] == "t":
		return database.Problem{Code: problem.NotApplying, Text: text + "it was paused, or a limit such as max_connections is lower than the writer's", Remedy: "SELECT pg_wal_replay_resume()"}, true
	case f.activity["blocked"] == "t" && f.set["max_standby_streaming_delay"] == "-1":
		return database.Problem{
			Code:   problem.NotApplying,
			Text:   text + "a query is in its way, and max_standby_streaming_delay is -1",
			Remedy: "end the query, or ALTER SYSTEM SET max_standby_streaming_delay = '30s'; SELECT pg_reload_conf()", Warns: true,
		}, true
	}
	return p, false
}

// acknowledges reports whether a standby connects as a partner.
func (f facts) acknowledges() bool {
	return strings.HasPrefix(f.source["application_name"], partnerName)
}

func (f facts) standbyProblems() (out []database.Problem) {
	if p, is := f.obstacle(); is {
		out = append(out, p)
	}
	if f.delayed() {
		out = append(out, database.Problem{
			Code:   problem.Behind,
			Text:   "recovery_min_apply_delay is " + f.set["recovery_min_apply_delay"] + " ms: a delayed standby is no partner, and never takes over",
			Remedy: "for a partner, ALTER SYSTEM SET recovery_min_apply_delay = 0; SELECT pg_reload_conf()", Breaks: true,
		})
	}
	if name := f.target(); name != "" {
		out = append(out, database.Problem{
			Code:   problem.NotApplying,
			Text:   name + " is set: the standby applies nothing beyond that",
			Remedy: "remove " + name + " from its settings, and restart the server", Breaks: true,
		})
	}
	return out
}

// resume ends a pause. At a recovery target that would open the server, without the rest of its log.
// A standby that paused for a limit ends instead, and its next start has the higher value.
func (c *session) resume(ctx context.Context, f facts) error {
	if name := f.target(); name != "" {
		return fmt.Errorf("the standby is paused, and %s is set; remove that setting, and restart the server", name)
	}
	return c.Do(ctx, "SELECT pg_wal_replay_resume()")
}

// applierWaits says what keeps a standby from applying its log, or from opening; or "".
func (f facts) applierWaits() string {
	switch {
	case f.activity["blocked"] == "t":
		return "its applier waits for a query to end"
	case f.activity["startup"] == "RestoreCommand":
		return "its applier waits for restore_command"
	case !f.follows().IsValid() && !f.applied():
		return "it still applies the log that it has received"
	}
	return ""
}

// endReaders ends all sessions but solevip's. The server doesn't say which one blocks a snapshot.
func (c *session) endReaders(ctx context.Context) error {
	rows, err := c.Rows(ctx, `SELECT pid, pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname IS NOT NULL AND backend_type IN ('client backend', 'walsender')
		AND application_name NOT IN ('solevip', '`+pgsql.HeartbeatSession+`') AND pid <> pg_backend_pid()`)
	if len(rows) > 0 {
		c.s.o.Log.Warn("ended the sessions on the standby, because a query blocks its replay", "sessions", len(rows))
	}
	return err
}

// delayed reports whether the standby is behind on purpose: by a second or more.
func (f facts) delayed() bool { return len(f.set["recovery_min_apply_delay"]) > len("999") }

// awaitsDelay reports whether it has a commit that isn't due yet. Until it has applied all that it
// has, it neither connects to a writer nor can be compared with one.
func (f facts) awaitsDelay() bool {
	return f.delayed() && f.activity["startup"] == "RecoveryApplyDelay"
}

var errDelayed = errors.New("it follows when it has applied the log that it has, as late as its recovery_min_apply_delay says")

func (c *session) suspendDelay(ctx context.Context) error {
	if err := c.s.autoconf().Override(autoconf.NoDelay, true); err != nil {
		return err
	}
	return c.Reload(ctx)
}

// withoutDelay has a backup on trial catch up to the present, which alone shows that it is good.
func (s *Server) withoutDelay(ctx context.Context, catchUp func(context.Context) error) error {
	f, err := s.ask(ctx)
	if err == nil && f.delayed() {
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
func (c *session) unconnected(ctx context.Context, f facts, waited time.Duration) (done bool, err error) {
	if f.awaitsDelay() {
		return true, cmp.Or(c.Do(ctx, "SELECT pg_terminate_backend(pid) FROM pg_stat_wal_receiver"), errDelayed)
	}
	if waited > 2*restoreTime && f.set["restore_command"] == autoconf.NoArchive && c.s.data().ReloadsRestoreCommand() {
		if err := c.resumeArchive(ctx); err != nil {
			return true, err
		}
	}
	return false, errors.New("the standby isn't connected; the server's log says why")
}

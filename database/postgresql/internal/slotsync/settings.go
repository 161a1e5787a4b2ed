package slotsync

import (
	"context"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
	"github.com/solevip/solevip/internal/problem"
)

const (
	feedbackSetting = "hot_standby_feedback"
	// With syncSetting, the server's own worker would compete for the copies.
	syncSetting = "sync_replication_slots"
)

// refusesFeedback reports whether a file of the operator's turns the feedback off.
func refusesFeedback(ctx context.Context, c Reader, here server) bool {
	if here.Settings[feedbackSetting] != "off" {
		return false
	}
	rows, _ := c.Rows(ctx, "SELECT source FROM pg_settings WHERE name = '"+feedbackSetting+"' AND source <> 'default'")
	return len(rows) > 0
}

// listChanges returns the statements for a server whose cluster has logical slots, or has none. A
// primary gets the feedback too, so that it protects its slots as soon as it follows another.
func (s *Syncer) listChanges(ctx context.Context, c Reader, here server, logical bool) (out []string) {
	switch on := here.Settings[feedbackSetting] == "on"; {
	case logical && !on && !refusesFeedback(ctx, c, here):
		out = append(out, "ALTER SYSTEM SET "+autoconf.Feedback.Line())
	case !logical && on && !hasLogical(here.slots) && autoconf.In(s.o.Data).Has(autoconf.Feedback):
		out = append(out, "ALTER SYSTEM RESET "+feedbackSetting)
	}
	if logical && here.Settings[syncSetting] == "on" {
		out = append(out, "ALTER SYSTEM SET "+syncSetting+" = off")
	}
	if here.Standby() && strings.HasPrefix(here.Settings[gateSetting], slots.Prefix) {
		out = append(out, setGate(""))
	}
	return out
}

func (s *Syncer) checkSettings(ctx context.Context, c Reader, here server, logical bool) []dbstate.Problem {
	if len(s.listChanges(ctx, c, here, logical)) == 0 {
		return nil
	}
	const text = "solevip changes the settings that protect the copies of logical replication slots"
	return []dbstate.Problem{{Code: problem.BeingFixed, Text: text, Fixable: true}}
}

// Fix changes the settings that a check has reported.
func (s *Syncer) Fix(ctx context.Context, c pgsql.Querier, f replstate.Facts) error {
	here := describeServer(f, s.o.Data.Major())
	shared := selectShared(here.slots, readRecord(s.o.Data))
	if a := s.answers.Last(); f.Standby() {
		if shared = a.slots; !follows(f, a) {
			return nil
		}
	}
	changes := s.listChanges(ctx, c, here, hasLogical(shared) && !(f.Standby() && f.Delayed()))
	if len(changes) == 0 {
		return nil
	}
	return s.o.Exclusively(ctx, func() error { return c.Reload(ctx, changes...) })
}

// restartQuery finds what a restart would harm. A setting that waits for a restart is listed as an
// error, and the operator may want it to wait.
const restartQuery = `SELECT EXISTS (SELECT FROM pg_file_settings WHERE error IS NOT NULL) AS changed,
	EXISTS (SELECT FROM pg_stat_progress_basebackup) OR EXISTS (SELECT FROM pg_stat_activity
		WHERE backend_type = 'client backend' AND application_name NOT LIKE 'solevip%' AND (application_name = 'pg_dump'
		OR xact_start < now() - interval '5 seconds' OR query ~* 'pg_(start_backup|backup_start)\s*\(')) AS busy`

func findRestartObstacle(ctx context.Context, c Reader) obstacle {
	switch rows, err := c.Rows(ctx, restartQuery); {
	case err == nil && rows[0]["changed"] == "t":
		return "restart this server; solevip doesn't, because that would also apply changed settings"
	case err != nil || rows[0]["busy"] == "t":
		return "solevip restarts this server for the copy when its backups and long transactions have ended"
	}
	return none
}

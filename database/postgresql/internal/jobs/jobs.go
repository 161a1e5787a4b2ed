// Package jobs recognizes the backups, dumps and schema changes that run on a PostgreSQL server. All
// its evidence belongs to a live session, so nothing counts that a dead tool has left behind.
package jobs

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
)

// Query lists the sessions for [Recognize], oldest first. Of the WAL senders it has only those that
// send a base backup, because a stream of WAL never ends.
const Query = `SELECT pid, usename AS account, coalesce(host(client_addr), 'localhost') AS host,
	application_name AS program, state, query AS statement,
	CASE WHEN pid IN (SELECT pid FROM pg_stat_progress_basebackup) THEN 'backup'
		WHEN pid IN (SELECT pid FROM pg_stat_progress_create_index) THEN 'index'
		WHEN pid IN (SELECT pid FROM pg_stat_progress_cluster) THEN 'rewrite' END AS progress
	FROM pg_stat_activity WHERE application_name NOT LIKE 'solevip%'
	AND (backend_type = 'client backend' OR pid IN (SELECT pid FROM pg_stat_progress_basebackup))
	ORDER BY backend_start`

// begins matches up to the first word of any statement in a query.
const begins = `(?is)(?:^|;)(?:\s|/\*.*?\*/|--[^\n]*\n)*`

var (
	literals = regexp.MustCompile(`'[^']*(?:'|$)`)
	// No view shows a session between pg_backup_start and pg_backup_stop, but its last query does.
	startsBackup = regexp.MustCompile(`(?i)\bpg_(?:backup_start|start_backup)\s*\(`)
	stopsBackup  = regexp.MustCompile(`(?i)\bpg_(?:backup_stop|stop_backup)\s*\(`)
	// dumpsTable is pg_dump's own spelling. It counts where PGAPPNAME or a pooler hides the program.
	dumpsTable    = regexp.MustCompile(`(?s)^COPY .* TO stdout;$|^(?:DECLARE|FETCH \d+ FROM) _pg_dump_cursor`)
	repacks       = regexp.MustCompile(`\brepack\.(?:repack_apply|log_\d+|table_\d+)\b`)
	changesSchema = regexp.MustCompile(begins +
		`(ALTER\s+TABLE|CREATE\s+(?:UNIQUE\s+)?INDEX|REINDEX|CLUSTER|REPACK|VACUUM\s+FULL)\b`)
)

// Recognize finds the jobs among the rows of [Query].
func Recognize(sessions []map[string]string) (out []dbstate.Job) {
	for _, s := range sessions {
		if kind, tool := classify(s); kind != "" {
			session := fmt.Sprintf("session %s of %s@%s", s["pid"], s["account"], s["host"])
			out = dbstate.AddJob(out, dbstate.Job{Kind: kind, Tool: tool, Session: session})
		}
	}
	return out
}

// classify tries the programs first, because they also run the statements below.
func classify(s map[string]string) (_ dbstate.JobKind, tool string) {
	program, isActive := s["program"], s["state"] == "active"
	statement := literals.ReplaceAllString(s["statement"], "''")
	switch {
	case s["progress"] == "backup":
		return dbstate.BackupJob, "pg_basebackup"
	case program == "pgBackRest [backup]": // it sends other queries while it copies, also to a standby
		return dbstate.BackupJob, "pgBackRest"
	case program == "pg_dump", program == "pg_dumpall":
		return dbstate.DumpJob, program
	case program == "pg_repack", s["state"] != "idle" && repacks.MatchString(statement):
		return dbstate.SchemaChangeJob, "pg_repack"
	case stopsBackup.MatchString(statement) && !isActive:
		return "", ""
	case stopsBackup.MatchString(statement), startsBackup.MatchString(statement):
		return dbstate.BackupJob, "pg_backup_start"
	case s["state"] != "idle" && dumpsTable.MatchString(statement):
		return dbstate.DumpJob, "pg_dump"
	case isActive && changesSchema.MatchString(statement): // it may still wait for its lock
		words := strings.Fields(changesSchema.FindStringSubmatch(statement)[1])
		return dbstate.SchemaChangeJob, strings.ToUpper(strings.Join(words, " "))
	case s["progress"] == "index", s["progress"] == "rewrite": // as from a function
		return dbstate.SchemaChangeJob, ""
	}
	return "", ""
}

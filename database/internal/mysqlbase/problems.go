package mysqlbase

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

const (
	// WaitForever is a year in milliseconds: only the caller ends a wait for the replica.
	WaitForever = "31536000000"
	// LeastWait is the shortest time-out that counts as none.
	LeastWait = 24 * time.Hour

	leastLogs     = 24 * time.Hour
	errRowMissing = "1032"
)

// Storage finds logs that are deleted too soon, and a disk that is nearly full.
func (h *Host) Storage(set map[string]string) (out []dbstate.Problem) {
	if left, known := LogsKept(set); known && left < leastLogs {
		out = append(out, dbstate.Problem{
			Code:   problem.LogKeptBriefly,
			Text:   fmt.Sprintf("binary logs expire after %v: a replica that is down for longer will need a rebuild", left),
			Remedy: "SET GLOBAL binlog_expire_logs_seconds = 604800, and the same in the server's file",
		})
	}
	return append(out, local.LowDisks(h.directories(set))...)
}

// TestDisks does the work of [database.Process]. Set are the server's variables.
func (h *Host) TestDisks(ctx context.Context, set map[string]string) error {
	return local.TestDisks(ctx, h.directories(set))
}

// FullDisk is a directory of the data or the logs that has no room left, or "". Set are the
// server's variables, as it last told them.
func (h *Host) FullDisk(set map[string]string) string { return local.FullDisk(h.directories(set)) }

// directories are those in which the server writes at each commit.
func (h *Host) directories(set map[string]string) []string {
	out := []string{h.o.Data}
	for _, dir := range []string{filepath.Dir(set["log_bin_basename"]), filepath.Dir(set["relay_log_basename"]), set["innodb_log_group_home_dir"]} {
		if filepath.IsAbs(dir) {
			out = append(out, filepath.Clean(dir))
		}
	}
	return out
}

// LogsKept is how long binary logs are kept, if they are ever deleted.
func LogsKept(set map[string]string) (time.Duration, bool) {
	if seconds, err := strconv.ParseFloat(set["binlog_expire_logs_seconds"], 64); err == nil && seconds > 0 {
		return time.Duration(seconds) * time.Second, true
	}
	days, err := strconv.ParseFloat(set["expire_logs_days"], 64)
	return time.Duration(days*24) * time.Hour, err == nil && days > 0
}

// filters are the fields of a replica's status that name what it leaves out.
var filters = []string{"replicate_do_db", "replicate_ignore_db", "replicate_do_table", "replicate_ignore_table", "replicate_wild_do_table",
	"replicate_wild_ignore_table", "replicate_ignore_server_ids", "replicate_do_domain_ids", "replicate_ignore_domain_ids", "replicate_rewrite_db"}

// ReplicaProblems finds errors and filters in a replica's status. Word is the server's term for a
// replica in statements.
func ReplicaProblems(r map[string]string, word string) []dbstate.Problem {
	var out []dbstate.Problem
	if text := r["last_sql_error"]; text != "" {
		out = append(out, dbstate.Problem{Code: problem.NotApplying, Text: "the replication SQL thread failed: " + text, Remedy: "run solevip db rebuild, or fix the cause and run START " + word + " SQL_THREAD", Private: ApplierMessage(r), Breaks: true})
	}
	if len(out) > 0 && r["last_sql_errno"] == errRowMissing {
		out[0].Remedy += "; if that is a MEMORY table, first convert it to InnoDB on the primary, because a rebuild doesn't copy its rows"
	}
	if text := r["last_io_error"]; text != "" {
		out = append(out, dbstate.Problem{Code: problem.NotReceiving, Text: "the replication I/O thread failed: " + text})
	}
	for _, name := range filters {
		if r[name] != "" {
			out = append(out, dbstate.Problem{Code: problem.WritesLeftOut, Text: "the replica filters out writes: " + name + " is " + r[name], Remedy: "remove " + name + " from the server's option file, then solevip db rebuild", Breaks: true, Gap: true})
		}
	}
	return out
}

// LogFilters reports the filters in the binary log's status that keep some databases' changes out
// of the log. On the primary such a filter leaves a gap.
func LogFilters(status map[string]string, primary bool) []dbstate.Problem {
	var out []dbstate.Problem
	for _, name := range []string{"binlog_do_db", "binlog_ignore_db"} {
		if status[name] != "" {
			out = append(out, dbstate.Problem{Code: problem.WritesLeftOut, Text: "the binary log filters out writes: " + name + " is " + status[name], Remedy: "remove " + name + " from the server's option file, and restart the server", Breaks: true, Gap: primary})
		}
	}
	return out
}

// OtherEngines finds tables that aren't InnoDB. A crash can damage them, but the partner has their
// writes like any others.
func (c *Session) OtherEngines(ctx context.Context) ([]dbstate.Problem, error) {
	rows, err := c.Rows(ctx, `SELECT table_schema AS place, table_name AS name, engine FROM information_schema.tables
		WHERE table_type = 'BASE TABLE' AND engine NOT IN ('InnoDB', 'MEMORY', 'BLACKHOLE')
		AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') ORDER BY 1, 2 LIMIT 6`)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	var names []string
	for _, r := range rows {
		names = append(names, tableName(r)+" ("+r["engine"]+")")
	}
	return []dbstate.Problem{{
		Code:   problem.UnsafeTables,
		Text:   "tables that aren't InnoDB can lose acknowledged writes: " + Few(names),
		Remedy: "ALTER TABLE " + tableName(rows[0]) + " ENGINE = InnoDB",
		Warns:  true,
	}}, nil
}

// Few shows no more than five.
func Few(names []string) string { return printable.ListFirst(names, 5) }

// BlockedApplier says which lock a replica's applier waits for, such as a backup's, or "". The
// server still calls such an applier running.
func BlockedApplier(threads []map[string]string) string {
	for _, t := range threads {
		if lock, waits := strings.CutPrefix(t["state"], "Waiting for "); waits && t["user"] == "system user" && strings.HasSuffix(lock, " lock") {
			return "the replication SQL thread is waiting for another session's " + lock
		}
	}
	return ""
}

// EndDelay leads up to the statements that remove the delay of a member which could be promoted.
const EndDelay = "list that member in database.async, or run on the delayed replica: "

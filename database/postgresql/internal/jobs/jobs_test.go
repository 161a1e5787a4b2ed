package jobs

import (
	"strings"
	"testing"
)

func TestRecognize(t *testing.T) {
	const inTransaction = "idle in transaction"
	for name, row := range map[string]struct{ program, state, statement, progress, want string }{
		"a base backup":              {"barman_streaming_backup", "active", "", "backup", "backup pg_basebackup"},
		"pgBackRest between queries": {"pgBackRest [backup]", "idle", "select now()", "", "backup pgBackRest"},
		"pgBackRest's check":         {"pgBackRest [check]", "idle", "select 1", "", ""},
		"a started backup":           {"psql", "idle", "SELECT pg_backup_start('a')", "", "backup pg_backup_start"},
		"the same before version 15": {"psql", "idle", "select pg_start_backup('a')", "", "backup pg_backup_start"},
		"a backup awaits its WAL":    {"psql", "active", "SELECT pg_backup_stop()", "", "backup pg_backup_start"},
		"a stopped backup":           {"psql", "idle", "SELECT pg_backup_start('a'); SELECT pg_backup_stop()", "", ""},
		"a query about backups":      {"agent", "idle", "SELECT 1 WHERE q ~ 'pg_backup_start()'", "", ""},
		"pg_dump between tables":     {"pg_dump", inTransaction, "SELECT 1", "", "dump pg_dump"},
		"a renamed pg_dump":          {"nightly", "active", "COPY public.t (a) TO stdout;", "", "dump pg_dump"},
		"a pooled session after it":  {"", "idle", "COPY public.t (a) TO stdout;", "", ""},
		"a load":                     {"psql", "active", "COPY t FROM stdin;", "", ""},
		"pg_repack":                  {"pg_repack", "idle", "SELECT 1", "", "schema change pg_repack"},
		"an index":                   {"", "active", "create  index concurrently", "", "schema change CREATE INDEX"},
		"an ALTER after a SET":       {"", "active", "SET a = 1; -- b\nALTER TABLE t", "", "schema change ALTER TABLE"},
		"an ALTER that has ended":    {"", "idle", "ALTER TABLE t ADD c int", "", ""},
		"an ALTER in a row":          {"", "active", "INSERT INTO log VALUES ('; ALTER TABLE t')", "", ""},
		"an index from a function":   {"", "active", "SELECT migrate()", "index", "schema change"},
		"a plain VACUUM":             {"", "active", "VACUUM t", "", ""},
	} {
		session := map[string]string{
			"program": row.program, "state": row.state, "statement": row.statement, "progress": row.progress,
		}
		var got string
		for _, job := range Recognize([]map[string]string{session, session}) { // two sessions are one job
			got += strings.TrimSpace(string(job.Kind) + " " + job.Tool)
		}
		if got != row.want {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}

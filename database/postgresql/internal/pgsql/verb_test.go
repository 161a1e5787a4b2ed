package pgsql

import "testing"

func TestAnErrorNamesItsStatementAndNoSecret(t *testing.T) {
	for statement, want := range map[string]string{
		"SELECT flush_lsn AS has FROM pg_stat_replication WHERE true": "query of pg_stat_replication",
		"SELECT pg_reload_conf(); SELECT 1":                           "SELECT pg_reload_conf()",
		"ALTER ROLE a PASSWORD 'far FROM pg_home'":                    "ALTER ROLE a PASSWORD",
	} {
		if got := verb(statement); got != want {
			t.Errorf("%s: got %q, want %q", statement, got, want)
		}
	}
}

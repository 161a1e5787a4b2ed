package mysqlbase

import "testing"

func TestReplay(t *testing.T) {
	type row = map[string]string
	near := row{"master_log_file": "b.2", "relay_master_log_file": "b.2", "read_master_log_pos": "90000900", "exec_master_log_pos": "90000000"}
	far := row{"source_log_file": "b.2", "relay_source_log_file": "b.2", "read_source_log_pos": "90000000", "exec_source_log_pos": "4"}
	rotated := row{
		"source_log_file": "b.3", "relay_source_log_file": "b.2", "read_source_log_pos": "900", "exec_source_log_pos": "800",
		"relay_log_space": "90000000", "relay_log_pos": "800",
	}
	waits := row{"user": "system user", "state": "Waiting for table metadata lock"}
	alters := row{"user": "system user", "info": "/* migration */ alter table t force"}
	for name, tt := range map[string]struct {
		status                 row
		threads                []row
		paused, blocked, small bool
	}{
		"running":                     {status: near, small: true},
		"stopped":                     {status: near, paused: true, blocked: true, small: true},
		"behind a lock":               {status: far, threads: []row{waits}, blocked: true},
		"behind another worker's DDL": {status: near, threads: []row{waits, alters}},
		"a whole file behind":         {status: rotated},
		"unknown positions":           {status: row{}},
	} {
		if r := Replay(tt.status, tt.threads, tt.paused); (r.Blocked != "") != tt.blocked || r.SmallBacklog != tt.small {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

package mariadb

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/test/kit/tuning"
)

func TestAdoptedSettingsOutlastARestart(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a", 1)
	n.o.Settings = n.dir + "/90-solevip.cnf"
	must(t, n.Start(n.ctx(), database.Replica))
	wanted := []database.Setting{{Name: "character_set_server", Value: "latin2"}, {Name: "collation_server", Value: "latin2_bin"},
		{Name: "sql_mode"}, {Name: "time_zone", Value: "+09:00"}, {Name: "wait_timeout", Value: "600"}, {Name: "local_infile", Value: "OFF"}}
	plan, err := n.PlanAdoption(n.ctx(), append(wanted, database.Setting{Name: "lower_case_table_names", Value: "1"}, database.Setting{Name: "lc_time_names", Value: "a\nb"}))
	must(t, err)
	if len(plan.Manual) != 2 {
		t.Errorf("left to a person: %v", plan.Manual)
	}
	must(t, plan.Steps[0].Do(n.ctx()))
	own, err := n.Settings(n.ctx()) // each variable needs an option that the server knows
	must(t, err)
	plan, err = n.PlanAdoption(n.ctx(), own)
	must(t, err)
	must(t, plan.Steps[0].Do(n.ctx()))
	if text := adoptedFile("", wanted[1:2]); !strings.Contains(text, `character_set_server = "latin2"`) {
		t.Errorf("a collation without its character set:\n%s", text)
	}
	check := func(when string) {
		all, err := n.Settings(n.ctx())
		must(t, err)
		for _, want := range append(wanted, database.Setting{Name: "TLS", Value: "OFF"}) {
			if !slices.ContainsFunc(all, func(s database.Setting) bool {
				return s.Name == want.Name && (s.Value == want.Value || s.Name == "TLS") // newer servers have it by default
			}) {
				t.Errorf("%s: no %+v in %+v", when, want, all)
			}
		}
	}
	check("at once")
	must(t, n.host.Stop(n.ctx()))
	control, err := os.ReadFile(n.o.Control)
	must(t, err)
	must(t, os.WriteFile(n.o.Control, []byte(strings.Replace(string(control), "--no-defaults", "--defaults-file="+n.dir+"/zz-solevip_adopted.cnf", 1)), 0o700))
	must(t, n.Start(n.ctx(), database.Replica))
	check("after a restart")
}

func TestWhatClientsWouldMissIsReported(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a", 1)
	must(t, n.Start(n.ctx(), database.Replica))
	all, err := n.Settings(n.ctx())
	must(t, err)
	for name, want := range map[string]string{"the check of clients' certificates": "OFF"} {
		if !slices.ContainsFunc(all, func(s database.Setting) bool { return s.Name == name && s.Value == want }) {
			t.Errorf("%s isn't %s: %+v", name, want, all)
		}
	}
}

func TestRelaySyncOfAnEarlierInitIsRemoved(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	const (
		line  = "sync_relay_log = 1\n"
		above = settingsHead + "gtid_strict_mode = ON\nsync_binlog = 1\n"
		below = "innodb_flush_log_at_trx_commit = 1\n# the operator's\nwait_timeout = 600\n"
		old   = above + line + below
		clean = above + below
	)
	n := newPlain(t, "a", "log_bin = binlog")
	must(t, n.Start(n.ctx(), database.Replica))
	runID := n.check().RunID
	for _, row := range []struct{ name, file, other, running, wantFile, want string }{
		{"db init's", old, "", "1", clean, "10000"},
		{"the operator's file has it too", old, line, "1", clean, "1"},
		{"the operator's file has another", old, "sync-relay-log = 50\n", "1", clean, "50"},
		{"the operator set another", old, "", "7", clean, "7"},
		{"the operator set it", clean, "", "1", clean, "1"},
		{"the operator added it", clean + line, "", "1", clean + line, "1"},
	} {
		must(t, os.WriteFile(n.o.Settings, []byte(row.file), 0o600))
		must(t, os.WriteFile(n.dir+"/conf.d/50-server.cnf", []byte("[mysqld]\n"+row.other), 0o600))
		n.do("SET GLOBAL sync_relay_log = " + row.running)
		was := n.probe.optionFile.read()
		if again := was.with(wanted(Plan{}, facts{}, was)); strings.Contains(again, withRelaySync) != (row.file == old) {
			t.Errorf("%s: another db init writes\n%s", row.name, again)
		}
		n.probe.optionFile.relaySync = relaysync.Leftover{} // a new daemon
		n.check()
		must(t, n.Fix(n.ctx()))
		file, err := os.ReadFile(n.o.Settings)
		must(t, err)
		if got := n.get("SELECT @@sync_relay_log"); got != row.want || string(file) != row.wantFile {
			t.Errorf("%s: the value is %s, and the file\n%s", row.name, got, file)
		}
		if s := n.check(); s.RunID != runID || strings.Contains(text(s), "sync_relay_log") != (row.want == "1") {
			t.Errorf("%s: %+v", row.name, s)
		}
	}
}

func TestEverySettingThatFitsIsCopied(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a := newPlain(t, "a", `long_query_time = 0.5
default_time_zone = +02:00
character_set_server = latin2
transaction_isolation = READ-COMMITTED
ft_min_word_len = 2
innodb_io_capacity = 3000
innodb_io_capacity_max = 6000
innodb_buffer_pool_size = 256M
slave_parallel_workers = 2
optimizer_switch = index_merge=off
thread_handling = pool-of-threads
innodb_log_file_size = 12M
expire_logs_days = 3
secure_file_priv = DIR`)
	b := newPlain(t, "b", "tmp_table_size = 1M\nloose_innodb_buffer_pool_size_max = 32M")
	must(t, a.Start(a.ctx(), database.Replica))
	must(t, b.Start(b.ctx(), database.Replica))
	a.do(`SET GLOBAL init_connect = 'DO "a#b\\\\"'`, "SET GLOBAL bulk_insert_buffer_size = 1 << 45")
	steps := tuning.Adopt(t, b, a, func() {
		must(t, b.host.Stop(b.ctx()))
		must(t, b.Start(b.ctx(), database.Replica))
	}, "bulk_insert_buffer_size secure_file_priv")
	if info, err := os.Stat(b.dir + "/conf.d/zz-solevip_adopted.cnf"); err != nil || info.Mode() != 0o640 {
		t.Errorf("the file of the values: %v, %v", info, err)
	}
	if got := b.get("SELECT CONCAT_WS(' ', @@ft_min_word_len, @@global.time_zone, @@innodb_io_capacity, @@init_connect)"); got != `2 +02:00 3000 DO "a#b\\"` {
		t.Errorf("the standby has %s", got)
	}
	if err := steps[0].Undo(t.Context()); !errors.Is(err, database.ErrStays) {
		t.Errorf("undone while the server runs: %v", err)
	}
	must(t, b.host.Stop(t.Context()))
	must(t, steps[0].Undo(t.Context()))
	must(t, b.Start(b.ctx(), database.Replica))
	if got := b.get("SELECT @@ft_min_word_len"); got != "4" {
		t.Errorf("after the step was undone: %s", got)
	}
}

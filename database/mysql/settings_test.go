package mysql

import (
	"errors"
	"fmt"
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
	n := newServer(t, "")
	settings := func() map[string]database.Setting {
		all, err := n.Settings(n.ctx)
		must(t, err)
		out := map[string]database.Setting{}
		for _, s := range all {
			out[s.Name] = s
		}
		return out
	}
	wanted := []database.Setting{{Name: "character_set_server", Value: "latin2"}, {Name: "collation_server", Value: "latin2_bin"}, {Name: "sql_mode", Value: "ANSI_QUOTES"}}
	plan, err := n.PlanAdoption(n.ctx, wanted)
	must(t, err)
	must(t, plan.Steps[0].Do(n.ctx))
	own, err := n.Settings(n.ctx) // the server must start with each of them
	must(t, err)
	plan, err = n.PlanAdoption(n.ctx, own)
	must(t, err)
	must(t, plan.Steps[0].Do(n.ctx))
	n.do("SET PERSIST_ONLY max_connections = 77")
	if got := settings(); !got["max_connections"].Pending || got["max_connections"].Next != "77" || got["TLS"].Value == "" || got["the machine's time zone"].Value == "" {
		t.Errorf("before the restart: %+v", got)
	}
	must(t, n.host.Stop(n.ctx))
	n.start()
	got := settings()
	for _, want := range append(wanted, database.Setting{Name: "max_connections", Value: "77"}) {
		if s := got[want.Name]; s.Value != want.Value || s.Pending {
			t.Errorf("%+v, want %+v", s, want)
		}
	}
}

func TestSettingsDirIsOneThatTheServerReads(t *testing.T) {
	etc := t.TempDir()
	for text, want := range map[string]string{"[mysqld]\n": "", "#!includedir " + etc + "/my.cnf.d\n": "", "!includedir " + etc + "/my.cnf.d\n": etc + "/my.cnf.d"} {
		must(t, os.WriteFile(etc+"/my.cnf", []byte(text), 0o600))
		if got := settingsDir(etc); got != want {
			t.Errorf("with %q: %q", text, got)
		}
	}
}

func TestRelaySyncOfAnEarlierInitIsRemoved(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	const persist = "SET PERSIST sync_relay_log = 1"
	present := []string{"SET PERSIST replica_net_timeout = 10",
		"SET PERSIST_ONLY read_only = ON", "SET PERSIST_ONLY super_read_only = ON", "SET PERSIST_ONLY skip_replica_start = ON"}
	earlier := slices.Concat(present[:1], []string{persist}, present[1:])
	n := newServer(t, "")
	n.do(earlier...)
	must(t, n.host.Stop(n.ctx))
	n.start()
	incarnation := n.check().RunID
	for _, row := range []struct {
		name                  string
		before, sinceCheck    []string
		file, want, persisted string
	}{
		{name: "db init's, after a restart", before: []string{"SET PERSIST wait_timeout = 600"}, want: "10000", persisted: "10000"},
		{name: "the operator's file has it too", before: earlier, file: "sync_relay_log = 1", want: "1", persisted: "1"},
		{name: "the operator set another", before: earlier, sinceCheck: []string{"SET GLOBAL sync_relay_log = 7"}, want: "7", persisted: "10000"},
		{name: "the operator set it", before: []string{"SET GLOBAL sync_relay_log = 1"}, want: "1", persisted: "10000"},
		{name: "persisted before db init", before: append([]string{persist}, present...), want: "1", persisted: "1"},
		{name: "persisted after db init", before: slices.Concat(earlier, []string{persist}), want: "1", persisted: "1"},
		{name: "persisted after the look", before: earlier, sinceCheck: []string{persist}, want: "1", persisted: "1"},
	} {
		n.write("conf.d/own.cnf", "[mysqld]\n"+row.file+"\n")
		n.do(row.before...)
		*n.probe.relaySync = relaysync.Leftover{} // a new daemon
		n.check()
		n.do(row.sinceCheck...)
		must(t, n.Fix(n.ctx))
		persisted := n.get("SELECT variable_value FROM performance_schema.persisted_variables WHERE variable_name = 'sync_relay_log'")
		if got := n.get("SELECT @@sync_relay_log"); got != row.want || persisted != row.persisted {
			t.Errorf("%s: the value is %s, and %q is persisted", row.name, got, persisted)
		}
		if s := n.check(); s.RunID != incarnation || strings.Contains(fmt.Sprint(s.Problems), "sync_relay_log") != (row.want == "1") {
			t.Errorf("%s: %+v", row.name, s)
		}
	}
}

func TestEverySettingThatFitsIsCopied(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a := newServer(t, `long_query_time = 0.5
default_time_zone = +02:00
character_set_server = latin2
transaction_isolation = READ-COMMITTED
ft_min_word_len = 2
innodb_io_capacity = 3000
innodb_io_capacity_max = 6000
innodb_buffer_pool_size = 256M
slave_parallel_workers = 2
optimizer_switch = index_merge=off
plugin_load_add = connection_control.so
connection_control_min_connection_delay = 2000`)
	b := newServer(t, "tmp_table_size = 1M\ninnodb_io_capacity = 200\ninnodb_io_capacity_max = 2000")
	a.do(`SET GLOBAL init_connect = 'DO "a#b\\\\"'`, "SET GLOBAL bulk_insert_buffer_size = 1 << 45", "SET PERSIST_ONLY back_log = 77")
	steps := tuning.Adopt(t, b, a, func() {
		must(t, b.host.Stop(b.ctx))
		b.start()
	}, "bulk_insert_buffer_size connection_control_min_connection_delay")
	if got := b.get("SELECT CONCAT_WS(' ', @@ft_min_word_len, @@global.time_zone, @@innodb_io_capacity, @@init_connect)"); got != `2 +02:00 3000 DO "a#b\\"` {
		t.Errorf("the standby has %s", got)
	}
	if err := steps[0].Undo(t.Context()); !errors.Is(err, database.ErrStays) {
		t.Errorf("undone while the server runs: %v", err)
	}
	must(t, b.host.Stop(t.Context()))
	must(t, steps[0].Undo(t.Context()))
	b.start()
	if got := b.get("SELECT @@ft_min_word_len"); got != "4" {
		t.Errorf("after the step was undone: %s", got)
	}
}

func TestDoublewriteInEachSpelling(t *testing.T) {
	for value, safe := range map[string]bool{"ON": true, "1": true, "DETECT_AND_RECOVER": true, "DETECT_ONLY": false, "OFF": false, "0": false} {
		f := facts{set: map[string]string{"innodb_doublewrite": value}}
		if broken := slices.ContainsFunc(rules, func(r rule) bool { return !r.holds(f) }); broken == safe {
			t.Errorf("%s is reported as unsafe: %v", value, broken)
		}
	}
}

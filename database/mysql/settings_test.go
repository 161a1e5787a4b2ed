//go:build linux

package mysql

import (
	"os"
	"testing"

	"github.com/solevip/solevip/database"
)

func TestAdoptedSettingsOutlastARestart(t *testing.T) {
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
	if got, known := settings()["the list of missing authentication plugins"]; !known || got.Value != "" {
		t.Errorf("plugins of a new server: %+v", got)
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

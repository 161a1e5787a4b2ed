//go:build linux

package mysql

import (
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

//go:build linux

package mariadb

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
)

func TestAdoptedSettingsOutlastARestart(t *testing.T) {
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

package mysql

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/mysqld"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestDualMasterWithOldPlugins runs the manual's statements on a release that still has those plugins.
func TestDualMasterWithOldPlugins(t *testing.T) {
	tier.Long(t)
	root, err := mysqld.Root()
	need.Available(t, err)
	if _, err := os.Stat(root + "/lib/plugin/semisync_master.so"); err != nil {
		tier.Skip(t, tier.Inapplicable, "this MySQL doesn't have the old plugins")
	}
	a, b := newServer(t, ""), newServer(t, "")
	sources := map[*node]*node{a: b, b: a}
	for n := range sources {
		n.do("SET GLOBAL read_only = OFF", "SET GLOBAL gtid_mode = ON_PERMISSIVE", "SET GLOBAL gtid_mode = OFF_PERMISSIVE", "SET GLOBAL gtid_mode = OFF",
			"CREATE USER IF NOT EXISTS repl", "GRANT REPLICATION SLAVE ON *.* TO repl", "DROP DATABASE IF EXISTS solevip",
			"UNINSTALL PLUGIN rpl_semi_sync_source", "UNINSTALL PLUGIN rpl_semi_sync_replica",
			"INSTALL PLUGIN rpl_semi_sync_master SONAME 'semisync_master.so'", "INSTALL PLUGIN rpl_semi_sync_slave SONAME 'semisync_slave.so'",
			"SET GLOBAL rpl_semi_sync_slave_enabled = ON")
	}
	for n, source := range sources {
		n.do(fmt.Sprintf("CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = %d, SOURCE_USER = 'repl'", source.o.Port), "START REPLICA")
		source.await("the plugin is in use", func() bool {
			return source.get("SELECT variable_value FROM performance_schema.global_status WHERE variable_name = 'Rpl_semi_sync_master_clients'") == "1"
		})
		source.do("SET GLOBAL rpl_semi_sync_master_enabled = ON")
	}
	steps := manual.Blocks(t, "docs/migrating.md", "From a keepalived dual-master pair", "sh", 9)
	for id, step := range []struct{ refusal, remedy string }{
		{"deprecated plugins", manual.Blocks(t, "docs/migrating.md", "Removing MySQL's old semi-synchronous plugins", "sh", 1)[0]},
		{"RESET REPLICA ALL", steps[1]},
		{"gtid_mode is OFF", steps[2]},
	} {
		must(t, <-a.order(id))
		_, err := a.Setup(a.ctx, database.Plan{Data: true})
		fails(t, err, step.refusal)
		local := fmt.Sprintf(`db1=%s db2=%s; ssh() { :; }; sql() { echo "$2" | eval mysql --no-defaults -uroot -S \$$1 $3; }; `, a.o.Socket, b.o.Socket)
		if out, err := exec.CommandContext(a.ctx, "sh", "-ec", local+step.remedy).CombinedOutput(); err != nil {
			t.Fatalf("%s\n%v: %s", step.remedy, err, out)
		}
	}
	kept := database.Plan{Managed: true, Kept: true}
	b.do("STOP REPLICA")
	_, err = b.Setup(b.ctx, kept)
	fails(t, err, "run START REPLICA")
	b.do("START REPLICA")
	_, err = b.Setup(b.ctx, kept)
	must(t, err)
	a.setUp()
	must(t, <-a.order(3))
	b.await("it still replicates", func() bool { return b.orders() == "0,1,2,3" })
}

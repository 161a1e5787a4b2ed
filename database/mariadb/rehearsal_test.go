package mariadb

import (
	"os"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestARehearsalFindsWhatClientsAndAPromotionWouldMeet(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a", 1)
	must(t, n.Start(n.ctx(), database.Replica))
	n.do(`INSERT INTO mysql.global_priv VALUES ('%', 'locked', '{"plugin": "pam", "account_locked": true}'), ('', 'team', '{"plugin": "pam", "is_role": true}')`,
		"CREATE TABLE shop.far (id INT PRIMARY KEY) DATA DIRECTORY = '"+n.dir+"/disk'", "CREATE TABLE shop.cache (id INT) ENGINE = MEMORY")
	drivertest.Passes(t, n)
	for plugin, account := range map[string]string{
		"ed25519": `{"plugin": "ed25519", "account_locked": false}`,
		"gssapi":  `{"plugin": "mysql_native_password", "auth_or": [{}, {"plugin": "gssapi"}]}`,
	} {
		n.do(`INSERT INTO mysql.global_priv VALUES ('%', 'modern', '` + account + `')`)
		drivertest.Finds(t, n, problem.LoginPluginMissing, "modern can't log in, because the plugin "+plugin)
		n.do("DELETE FROM mysql.global_priv WHERE user = 'modern'")
	}
	n.do("SET GLOBAL TRANSACTION READ ONLY")
	drivertest.Finds(t, n, problem.StaysReadOnly, "read-only")
	n.do("SET GLOBAL TRANSACTION READ WRITE", "CREATE USER operator@localhost",
		"GRANT SELECT, PROCESS, RELOAD, CONNECTION ADMIN, REPLICATION MASTER ADMIN, REPLICATION SLAVE ADMIN ON *.* TO operator@localhost")
	o := *n.o
	o.User = "operator"
	s, err := New(o)
	must(t, err)
	defer s.Stop()
	drivertest.Finds(t, s, problem.CannotConfigure, "may not set read_only")
	n.do("REVOKE RELOAD ON *.* FROM operator@localhost")
	drivertest.Finds(t, s, problem.CannotConfigure, "RELOAD")

	must(t, n.host.Stop(n.ctx()))
	must(t, os.Rename(n.dir+"/disk", n.dir+"/away"))
	must(t, n.Start(n.ctx(), database.Replica))
	logged := n.get("SELECT @@gtid_binlog_pos")
	drivertest.Finds(t, n, problem.DataUnreadable, "shop.far")
	if now := n.get("SELECT @@gtid_binlog_pos"); now != logged {
		t.Errorf("the rehearsal has written to the binary log: %s, then %s", logged, now)
	}

	must(t, n.host.Stop(n.ctx()))
	must(t, os.Rename(n.dir+"/away", n.dir+"/disk"))
	must(t, n.Start(n.ctx(), database.Replica))
	c, err := n.session(n.ctx())
	must(t, err)
	defer c.Close()
	must(t, c.Exec(n.ctx(), "LOCK TABLES shop.far WRITE"))
	drivertest.Passes(t, n)
	must(t, c.Exec(n.ctx(), "UNLOCK TABLES"))
}

package mysql

import (
	"os"
	"testing"

	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestARehearsalFindsWhatClientsAndAPromotionWouldMeet(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newServer(t, "innodb_directories = DIR/logs")
	must(t, n.Promote(n.ctx, false))
	n.do("CREATE TABLE shop.far (id INT PRIMARY KEY) DATA DIRECTORY = '"+n.dir+"/logs'", "CREATE ROLE team", "CREATE USER old, operator@localhost",
		"UPDATE mysql.user SET plugin = 'authentication_pam' WHERE user = 'team'")
	logged := n.get("SELECT @@gtid_executed")
	drivertest.Passes(t, n)
	if now := n.get("SELECT @@gtid_executed"); now != logged {
		t.Errorf("the rehearsal has written to the binary log: %s, then %s", logged, now)
	}
	n.do("UPDATE mysql.user SET plugin = 'authentication_pam' WHERE user = 'old'")
	drivertest.Finds(t, n, problem.LoginPluginMissing, "old can't log in, because the plugin authentication_pam")
	n.do("DELETE FROM mysql.user WHERE user = 'old'", "SET GLOBAL TRANSACTION READ ONLY")
	drivertest.Finds(t, n, problem.StaysReadOnly, "read-only")

	n.do("SET GLOBAL TRANSACTION READ WRITE", "CREATE ROLE admins", "GRANT SELECT, PROCESS, RELOAD, SUPER ON *.* TO admins",
		"GRANT admins TO operator@localhost", "SET DEFAULT ROLE admins TO operator@localhost")
	o := *n.o
	o.User = "operator"
	s, err := New(o)
	must(t, err)
	defer s.Stop()
	drivertest.Passes(t, s)
	n.do("REVOKE RELOAD ON *.* FROM admins")
	drivertest.Finds(t, s, problem.CannotConfigure, "RELOAD")

	n.do("SET GLOBAL innodb_fast_shutdown = 0")
	must(t, n.host.Stop(n.ctx))
	must(t, os.Remove(n.dir+"/logs/shop/far.ibd"))
	n.start()
	drivertest.Finds(t, n, problem.DataUnreadable, "shop.far")
}

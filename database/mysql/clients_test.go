package mysql

import (
	"crypto/rand"
	"crypto/rsa"
	"database/sql"
	"os"
	"strings"
	"testing"

	driver "github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/mysqllogins"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestClientsAfterAMove(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	from := template(t)
	n := newNode(t, "tmpdir = DIR/tmp")
	options, err := os.ReadFile(n.dir + "/my.cnf")
	must(t, err)
	n.write("my.cnf", strings.Replace(string(options), "skip_name_resolve", "", 1)) // a later OFF wouldn't undo it
	must(t, os.CopyFS(n.o.Data, os.DirFS(from)))
	must(t, os.Mkdir(n.dir+"/tmp", 0o700))
	mysqllogins.GiveHosts(t, n.o.Control)
	n.start()
	must(t, n.Promote(n.ctx, false))
	n.Clients.LookUp = mysqllogins.LookUp
	mysqllogins.Run(t, mysqllogins.Server{Driver: n.Server, Client: n.client, Address: n.peer.Address})
	promotionEndsDelaysAndKeepsTheCache(t, n)

	n.do("SET GLOBAL innodb_tmpdir = '" + n.dir + "/tmp'")
	must(t, os.RemoveAll(n.dir+"/tmp"))
	drivertest.Finds(t, n, problem.ClientRefused, "its tmpdir")
	drivertest.Finds(t, n, problem.ClientRefused, "its innodb_tmpdir")
}

func promotionEndsDelaysAndKeepsTheCache(t *testing.T, n *node) {
	// With a wrong RSA key, only the cache of caching_sha2_password can admit a client.
	logIn := func(user, password, key string) error {
		c := driver.NewConfig()
		c.User, c.Passwd, c.Net, c.Addr, c.ServerPubKey = user, password, "tcp", n.peer.Address.String(), key
		connector, err := driver.NewConnector(c)
		must(t, err)
		db := sql.OpenDB(connector)
		defer db.Close()
		return db.PingContext(n.ctx)
	}
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	driver.RegisterServerPubKey("wrong", &key.PublicKey)
	n.do("INSTALL PLUGIN connection_control SONAME 'connection_control.so'",
		"INSTALL PLUGIN connection_control_failed_login_attempts SONAME 'connection_control.so'",
		"CREATE USER cached IDENTIFIED BY 'right' FAILED_LOGIN_ATTEMPTS 5 PASSWORD_LOCK_TIME 1")
	must(t, n.Demote(n.ctx, false))
	fails(t, logIn("cached", "right", "wrong"), "1045")
	must(t, logIn("cached", "right", ""))
	fails(t, logIn("guessed", "wrong", ""), "1045")
	const counted = "SELECT COUNT(*) FROM information_schema.connection_control_failed_login_attempts"
	if n.get(counted) == "0" {
		t.Fatal("connection_control has counted no failure")
	}
	must(t, n.Promote(n.ctx, false))
	n.await("the failures are forgotten", func() bool { return n.get(counted) == "0" })
	must(t, logIn("cached", "right", "wrong"))
}

// Package mysqllogins compares real logins at a MariaDB or MySQL server with what its driver rehearses, and
// with what a promotion promises. It starts no server.
package mysqllogins

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/need"
)

// The application's machine, as the server of a [Server] knows it.
const appName = "app1.shop.test"

var appAddr = netip.MustParseAddr("127.0.0.9")

// Server is a writable MariaDB or MySQL server with the database shop. It resolves host names as
// [GiveHosts] arranges, and offers TLS only if it is MySQL.
type Server struct {
	database.Driver
	// Client returns a pool of one connection over the socket.
	Client    func(user string) *sql.DB
	Address   netip.AddrPort
	IsMariaDB bool

	t *testing.T
}

// Run plays all stories, and leaves the server writable.
func Run(t *testing.T, s Server) {
	play := func(name string, story func()) { t.Run(name, func(t *testing.T) { s.t = t; story() }) }
	play("the choice of the account", s.choosesAccountsAsTheServer)
	play("refusals", s.findsWhatRefusesAClient)
	play("a lost name", s.findsALostName)
	play("blocks", s.promotionLiftsBlocks)
}

// GiveHosts makes a control program start its server with a hosts file of its own, and without the DNS.
func GiveHosts(t *testing.T, control string) {
	need.Mounts(t)
	dir := filepath.Dir(control)
	text, err := os.ReadFile(control)
	text = bytes.Replace(text, []byte("setsid "), fmt.Appendf(nil, `setsid unshare -m sh -ec `+
		`'for f in hosts nsswitch.conf; do mount --bind %s/$f /etc/$f; done; exec "$0" "$@"' `, dir), 1)
	syscall.ForkLock.RLock() // a program that another test forks now would keep the file busy
	defer syscall.ForkLock.RUnlock()
	if err := errors.Join(err, os.WriteFile(control, text, 0o700),
		os.WriteFile(dir+"/hosts", fmt.Appendf(nil, "127.0.0.1 localhost\n%s %s\n", appAddr, appName), 0o644),
		os.WriteFile(dir+"/nsswitch.conf", []byte("passwd: files\ngroup: files\nhosts: files\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// LookUp gives a rehearsal the name that the server finds.
func LookUp(context.Context, netip.Addr) (string, error) { return appName, nil }

func (s *Server) do(statements ...string) {
	s.t.Helper()
	root := s.Client("root")
	defer root.Close()
	for _, text := range statements {
		if _, err := root.ExecContext(s.t.Context(), text); err != nil {
			s.t.Fatalf("%s: %v", text, err)
		}
	}
}

func (s *Server) get(query string) (value string) {
	s.t.Helper()
	root := s.Client("root")
	defer root.Close()
	if err := root.QueryRowContext(s.t.Context(), query).Scan(&value); err != nil {
		s.t.Fatalf("%s: %v", query, err)
	}
	return value
}

func (s *Server) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: appAddr.AsSlice()}}
	return dialer.DialContext(ctx, "tcp", s.Address.String())
}

// logIn connects from the application's address, and returns the account that the server has chosen.
func (s *Server) logIn(client dbstate.Client, password string) (account string, err error) {
	c := mysql.NewConfig()
	c.User, c.Passwd, c.DBName = client.User, password, client.Database
	c.DialFunc, c.Logger = s.dial, &mysql.NopLogger{}
	if client.TLS {
		c.TLSConfig = "skip-verify"
	}
	connector, err := mysql.NewConnector(c)
	if err != nil {
		return "", err
	}
	db := sql.OpenDB(connector)
	defer db.Close()
	err = db.QueryRowContext(s.t.Context(), "SELECT CURRENT_USER()").Scan(&account)
	return account, err
}

// rehearse returns the texts of the findings.
func (s *Server) rehearse(clients ...dbstate.Client) string {
	s.t.Helper()
	found, err := s.Rehearse(s.t.Context(), clients)
	if err != nil {
		s.t.Fatal(err)
	}
	var texts []string
	for _, f := range found {
		if texts = append(texts, f.Text); f.Remedy == "" {
			s.t.Errorf("%q has no remedy", f.Text)
		}
	}
	return strings.Join(texts, "; ")
}

// agree fails unless the server and the rehearsal both admit a client, or both refuse it for a reason.
func (s *Server) agree(after string, client dbstate.Client, reason string) {
	s.t.Helper()
	_, err := s.logIn(client, "")
	found := s.rehearse(client)
	if (err == nil) != (reason == "") || (found == "") != (reason == "") || !strings.Contains(found, reason) {
		s.t.Errorf("after %s: the login ends with %v, and the rehearsal finds %q; want %q", after, err, found, reason)
	}
}

func appClient(user string) dbstate.Client {
	return dbstate.Client{Addr: appAddr, Name: appName, User: user}
}

// choosesAccountsAsTheServer removes the account that the server chooses, until none is left. Locking
// that account first shows which one the rehearsal chooses.
func (s *Server) choosesAccountsAsTheServer() {
	hosts := strings.Fields(`127.0.0.9 127.0.0.8 app1.shop.test app2.shop.test 127.0.0.0/255.255.255.0 127.0.0.0/8
		127.0.0.9/24 127.0.0.9/255.255.255.0 127.0.1.0/24 127.0.0._ 127.0.0.__ 127.0.% app1.% app_.shop.test %.shop.test
		%.shop ::ffff:127.0.0.9 localhost %`)
	for _, host := range hosts {
		s.do("CREATE USER chosen@'" + host + "'")
	}
	s.do("CREATE USER ''@'127.0.0.9', ''@'127.%'")
	client, rounds := appClient("chosen"), 0
	for ; ; rounds++ {
		chosen, err := s.logIn(client, "")
		if err != nil {
			break
		}
		account := "'" + strings.Replace(chosen, "@", "'@'", 1) + "'"
		s.do("ALTER USER " + account + " ACCOUNT LOCK")
		s.agree("locking "+account, client, account+" is locked")
		s.do("DROP USER " + account)
	}
	if s.agree("dropping all that match", client, "no account matches"); rounds < 11 {
		s.t.Errorf("the server has chosen only %d accounts", rounds)
	}
}

// findsWhatRefusesAClient compares the rehearsal with a real login after each fault, and after its repair.
func (s *Server) findsWhatRefusesAClient() {
	s.do("CREATE DATABASE web_1", "CREATE USER web", `GRANT ALL ON `+"`web\\_%`"+`.* TO web`,
		"CREATE ROLE writers", "GRANT ALL ON shop.* TO writers", "GRANT writers TO web")
	type fault struct{ cause, repair, reason string }
	faults := []fault{
		{"ALTER USER web ACCOUNT LOCK", "ALTER USER web ACCOUNT UNLOCK", "is locked"},
		{"ALTER USER web PASSWORD EXPIRE", "ALTER USER web IDENTIFIED BY ''", "has expired"},
		{"RENAME USER web TO web@'10.%'", "RENAME USER web@'10.%' TO web", "no account matches"},
		{"ALTER USER web REQUIRE SSL", "ALTER USER web REQUIRE NONE", "TLS"},
		{"DROP DATABASE web_1", "CREATE DATABASE web_1", "web_1 is missing"},
		{"REVOKE ALL ON `web\\_%`.* FROM web", "GRANT ALL ON web_1.* TO web", "no privilege in web_1"},
	}
	age := `UPDATE mysql.global_priv SET priv = JSON_SET(priv, '$.password_last_changed', UNIX_TIMESTAMP() - 200000)`
	roles := fault{"SET DEFAULT ROLE NONE FOR web", "SET DEFAULT ROLE writers FOR web", "no privilege in shop"}
	if !s.IsMariaDB {
		age = "UPDATE mysql.user SET password_last_changed = NOW() - INTERVAL 2 DAY"
		const activate, secure = "SET GLOBAL activate_all_roles_on_login = ", "SET GLOBAL require_secure_transport = "
		roles.cause, roles.repair = activate+"OFF", activate+"ON"
		faults = append(faults, fault{secure + "ON", secure + "OFF", "require_secure_transport"})
	}
	const lifetime = "SET GLOBAL default_password_lifetime = "
	client := appClient("web")
	client.Database = "web_1"
	play := func(f fault) {
		s.do(f.cause)
		s.agree(f.cause, client, f.reason)
		s.do(f.repair)
		s.agree(f.repair, client, "")
	}
	for _, f := range faults {
		play(f)
	}
	s.do(age+" WHERE user = 'web'", "FLUSH PRIVILEGES")
	play(fault{lifetime + "1", lifetime + "3", "has expired"})
	client.Database = "shop"
	play(roles)
	if client.TLS = true; s.IsMariaDB {
		s.agree("a login with TLS", client, "needs TLS")
	} else {
		s.agree("a login with TLS", client, "")
	}
}

// findsALostName has the primary know the application by a name that this server doesn't.
func (s *Server) findsALostName() {
	const name = "billing.shop.test"
	s.do("CREATE USER billing@'"+name+"'", "GRANT ALL ON shop.* TO billing@'"+name+"'", "SET GLOBAL read_only = ON")
	client := dbstate.Client{Addr: appAddr, Name: name, User: "billing", Database: "shop"}
	s.agree("a grant to that name", client, "doesn't resolve to "+name)
	if found := s.rehearse(dbstate.Client{Addr: appAddr, Name: name}); !strings.Contains(found, name) {
		s.t.Errorf("for a client without a user, the rehearsal finds %q", found)
	}
	s.do("SET GLOBAL read_only = OFF", "CREATE USER billing")
	if found := s.rehearse(client); found != "" {
		s.t.Errorf("a primary, which goes by the name that it has shown, finds %q", found)
	}
	s.do("SET GLOBAL read_only = ON")
	s.agree("an account for all hosts, without the grant", client, "doesn't resolve to "+name)
	s.do("SET GLOBAL read_only = OFF", "GRANT ALL ON shop.* TO billing", "SET GLOBAL read_only = ON")
	s.agree("an account for all hosts, with the grant", client, "")
	s.do("SET GLOBAL read_only = OFF")
}

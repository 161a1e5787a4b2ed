package db_test

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

// accountFile has a node's replication password.
const accountFile = ".solevip-data.account"

// logsEverything has the servers log each statement, from before db init.
type logsEverything struct{ builtIn }

func (logsEverything) settings(e engine) string {
	switch e.(type) {
	case postgreSQL:
		return e.promise() + "\nlog_statement = all\nshared_preload_libraries = pg_stat_statements"
	case mySQL:
		return e.promise() + "\ngeneral_log = 1\nlog_raw = 1\nslow_query_log = 1\nlong_query_time = 0"
	}
	return e.promise() + "\ngeneral_log = 1\nslow_query_log = 1\nlong_query_time = 0"
}

func (b *bed) isPostgreSQL() bool { _, is := b.engine.(postgreSQL); return is }

// password is the replication password that a node keeps, or "".
func (b *bed) password(node string) string {
	var file struct{ Password string }
	text, _ := os.ReadFile(b.file(node, accountFile))
	_ = json.Unmarshal(text, &file) // it may be missing
	return file.Password
}

// logsIn reports whether a machine can log in at a node's server with one of solevip's accounts.
func (b *bed) logsIn(from, node, password string, tls bool) bool {
	n, _ := lab.NodeNamed(node)
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return b.Dial(ctx, from, net.JoinHostPort(n.Addr.String(), b.engine.port()))
	}
	if b.isPostgreSQL() {
		for _, way := range []string{"dbname=postgres", "dbname=template1", "replication=true"} {
			c, err := pgconn.ParseConfig(fmt.Sprintf("host=%s user=solevip_replica password=%s sslmode=%s %s", n.Addr, password, map[bool]string{true: "require", false: "disable"}[tls], way))
			b.must(err)
			c.DialFunc = dial
			if b.isAdmitted(func(ctx context.Context) error {
				conn, err := pgconn.ConnectConfig(ctx, c)
				if err != nil {
					return err
				}
				return conn.Close(ctx)
			}) {
				return true
			}
		}
		return false
	}
	for _, user := range []string{"solevip_replica", "solevip_member"} {
		c := mysql.NewConfig()
		c.User, c.Passwd, c.DialFunc, c.Logger, c.TLSConfig = user, password, dial, &mysql.NopLogger{}, map[bool]string{true: "skip-verify"}[tls]
		connector, err := mysql.NewConnector(c)
		b.must(err)
		db := sql.OpenDB(connector)
		admitted := b.isAdmitted(db.PingContext)
		if db.Close(); admitted {
			return true
		}
	}
	return false
}

// logsInAnyhow tries with TLS, and without.
func (b *bed) logsInAnyhow(from, node, password string) bool {
	return b.logsIn(from, node, password, true) || b.logsIn(from, node, password, false)
}

// isAdmitted repeats a login while the server is full: that refusal says nothing about the account.
func (b *bed) isAdmitted(login func(context.Context) error) bool {
	b.t.Helper()
	var err error
	b.await("the server has room for a login", func() bool { err = login(b.t.Context()); return !isCrowded(err) })
	return err == nil
}

// ownStores are the files in which solevip, or a replica for itself, keeps the password.
var ownStores = regexp.MustCompile(`^(\.solevip-.*|master\.info|mysql\.ibd|undo_\d+|#ib_.*)$`)

// passwordIsPrivate searches all other files for the password, and tries to log in with it from
// everywhere.
func (b *bed) passwordIsPrivate(primary, standby string) {
	b.t.Helper()
	password := b.password(primary)
	b.await("both servers accept the password from each other", func() bool {
		return password != "" && b.logsInAnyhow(standby, primary, password) &&
			b.logsInAnyhow(primary, standby, password)
	})
	for _, node := range b.servers {
		if b.logsInAnyhow(toolHost, node, password) || b.logsInAnyhow("arb", node, password) {
			b.t.Errorf("a machine that is no member logs in at %s", node)
		}
		if out, _ := b.ask(node, "db", "status", "-o=json"); strings.Contains(out, password) {
			b.t.Errorf("the status on %s has the password", node)
		}
		for _, top := range []string{b.file(node), b.Log(node)} {
			_ = filepath.WalkDir(top, func(path string, e fs.DirEntry, err error) error { // files come and go
				if err == nil && e.Type().IsRegular() && !ownStores.MatchString(e.Name()) {
					if text, _ := os.ReadFile(path); bytes.Contains(text, []byte(password)) {
						b.t.Errorf("%s has the password", path)
					}
				}
				return nil
			})
		}
	}
	if b.isPostgreSQL() {
		if shown, err := b.do(standby, "SELECT password FROM solevip.account"); shown != password {
			b.t.Errorf("a superuser is shown another password: %v", err)
		}
		if _, err := b.do(primary, "SET ROLE pg_read_all_data", "SELECT password FROM solevip.account"); err == nil {
			b.t.Error("pg_read_all_data reads the password")
		}
	}
}

// reconnects restarts the standby's server, so that it must log in to the primary again.
func (b *bed) reconnects(primary, standby string) {
	b.t.Helper()
	b.stopServer(standby)
	b.must(b.up(standby))
	b.awaitStandbyAgain(primary)
}

// membersOnly also takes the standby's file away, and has it connect from another address.
func membersOnly(b *bed, primary, standby string) {
	b.passwordIsPrivate(primary, standby)
	to, _ := lab.NodeNamed(primary)
	_, err := b.RunOn(b.t.Context(), standby, "sh", "-c", `set -- $(ip -o route get "$0"); ip address add 10.77.0.77/32 dev $3 && ip route add "$0" dev $3 src 10.77.0.77`, to.Addr.String())
	b.must(err)
	b.must(os.Remove(b.file(standby, accountFile)))
	b.reconnects(primary, standby)
	b.passwordIsPrivate(primary, standby)
	b.failsOver(primary, standby)
}

// passwordIsReplaced runs db init on a pair that release 0.2.0 set up.
func passwordIsReplaced(b *bed, primary, standby string) {
	old, err := b.do(primary, "SELECT password FROM solevip.account")
	b.must(err)
	primary, standby = b.stopAndUpgrade(primary, standby)
	b.tells(primary, "the replication password is in the table")
	epoch := b.epoch(primary)
	b.succeeds(primary, "db", "init", group, "--yes")
	b.passwordIsPrivate(primary, standby)
	for _, node := range b.servers {
		b.await("the former password is void on "+node, func() bool {
			return !b.logsInAnyhow(toolHost, node, old) && !b.logsInAnyhow(lab.Other(node), node, old)
		})
		b.await("the account needs nothing more on "+node, func() bool {
			out, _ := b.ask(node, "db", "status", "-o=json")
			return !strings.Contains(out, "database-replication-account")
		})
	}
	b.awaitStandbyAgain(primary)
	b.sameEpoch(primary, epoch)
	b.reconnects(primary, standby)
	b.failsOver(primary, standby)
}

// narrowedPasswordIsReplaced begins with an account that a DBA has limited to one network.
func narrowedPasswordIsReplaced(b *bed, primary, standby string) {
	if b.isPostgreSQL() {
		for _, node := range b.servers {
			b.shell("", `sed -i 's#solevip_replica  *all #solevip_replica 10.0.0.0/8 #' "$0"; grep -q 10.0.0.0/8 "$0"`, b.file(node, "data", "pg_hba.conf"))
			b.mustDo(node, "SELECT pg_reload_conf()")
		}
	} else {
		b.mustDo(primary, "RENAME USER solevip_replica@'%' TO solevip_replica@'10.%'")
	}
	passwordIsReplaced(b, primary, standby)
}

// demandsTLS has servers that refuse plain connections, and members that verify them.
type demandsTLS struct{ builtIn }

func (demandsTLS) settings(e engine) string {
	if _, is := e.(postgreSQL); is {
		return e.promise() + "\nssl = on\nssl_cert_file = '/srv/db.crt'\nssl_key_file = '/srv/db.key'\nssl_ca_file = '/srv/db.crt'"
	}
	return e.promise() + "\nssl_cert = /srv/db.crt\nssl_key = /srv/db.key\nssl_ca = /srv/db.crt"
}

func (d demandsTLS) options(lo *lab.Options, e engine, o options) {
	d.builtIn.options(lo, e, o)
	last := &lo.Group[len(lo.Group)-1]
	*last = strings.TrimSuffix(*last, "}") + ", replication_tls: {mode: verify-full, ca_file: /srv/db.crt, cert_file: /srv/db.crt, key_file: /srv/db.key}}"
}

func (demandsTLS) prepare(b *bed) error {
	cert, key := b.selfSigned("members", nil)
	hosts := b.servers
	if b.production != nil { // restored servers have the members' settings
		hosts = append([]string{appHost, restoreHost}, hosts...)
	}
	for _, node := range hosts {
		b.must(os.WriteFile(b.file(node, "db.crt"), []byte(cert), 0o644))
		b.must(os.WriteFile(b.file(node, "db.key"), []byte(key), 0o600))
		if b.isPostgreSQL() {
			b.must(exec.Command("chown", postgres.Owner(), b.file(node, "db.key")).Run())
		}
	}
	for _, node := range b.servers {
		if b.isPostgreSQL() {
			b.must(os.WriteFile(b.file(node, "data", "pg_hba.conf"), []byte("local all,replication all trust\nhostssl all all all trust clientcert=verify-ca\nhost all all all trust\nhost replication reader all trust\n"), 0o600))
		}
	}
	return nil
}

func onlyWithTLS(b *bed, primary, standby string) {
	if b.logsIn(standby, primary, b.password(primary), false) {
		b.t.Error("a member logs in without TLS")
	}
	if b.logsIn(standby, primary, b.password(primary), true) == b.isPostgreSQL() {
		b.t.Error("a member needs a certificate exactly where the operator's rules ask for one")
	}
	b.failsOver(primary, standby)
}

func TestAccount(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, onAll, 0, logsEverything{}, scenario{name: "the account is the members' alone", befall: membersOnly})
	playOn(t, onAll, 0, demandsTLS{}, scenario{name: "members verify each other's servers", befall: onlyWithTLS})
	if exec.Command("git", "cat-file", "-e", release020.Commit+"^{commit}").Run() == nil {
		playOn(t, onAll, 0, release020, scenario{name: "db init replaces the password of the release",
			o: options{protection: underFence}, befall: passwordIsReplaced})
		playOn(t, onAll, 0, release020, scenario{name: "the same with an account that was narrowed",
			o: options{protection: underFence}, befall: narrowedPasswordIsReplaced})
	}
}

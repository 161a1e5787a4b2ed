package db_test

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database/servercert"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestGeneratedKeysAreCopied begins with servers that each have their own generated files. The
// servers' own clients trust only those of db1.
func TestGeneratedKeysAreCopied(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, 0, onAll, generatedKeys{builtIn{}},
		scenario{name: "three members", o: options{third: true}, befall: keysSurviveMoves})
	playOn(t, 0, onAll, generatedKeys{fromBackups{}}, scenario{name: "rebuild_command", befall: keysFollowBackup})
	playOn(t, 0, onPostgreSQL, generatedKeys{builtIn{}}, scenario{name: "rewind", befall: keysFollowRewind})
	playOn(t, 0, onPostgreSQL, builtIn{}, scenario{name: "ssl was off", befall: ownCertificateNamesVIP})
}

type generatedKeys struct{ manager }

const snakeoil = `
ssl = on
ssl_cert_file = '/srv/ssl/ssl-cert-snakeoil.pem'
ssl_key_file = '/srv/ssl/ssl-cert-snakeoil.key'`

func (g generatedKeys) settings(e engine) string {
	if _, is := e.(postgreSQL); is {
		return g.manager.settings(e) + snakeoil
	}
	return g.manager.settings(e)
}

func (g generatedKeys) prepare(b *bed) error {
	for _, node := range b.servers {
		b.discardKeys(node)
	}
	return g.manager.prepare(b)
}

// discardKeys makes MySQL generate new files at its next start, and does what Debian's
// make-ssl-cert does for PostgreSQL.
func (b *bed) discardKeys(node string) {
	switch {
	case b.isMySQL():
		b.shell("", `cd "$0"; rm ca.pem ca-key.pem server-*.pem client-*.pem *_key.pem`, b.file(node, "data"))
	case b.isPostgreSQL():
		b.shell("", `install -d -m 755 "$0"; cd "$0"
			printf '[req]\ndistinguished_name = dn\n[dn]\n' >cnf
			openssl req -config cnf -x509 -newkey rsa:2048 -nodes -days 3650 -subj "/CN=$1" \
				-addext basicConstraints=CA:FALSE -addext "subjectAltName=DNS:$1" \
				-out ssl-cert-snakeoil.pem -keyout ssl-cert-snakeoil.key
			chgrp "$2" *.key; chmod 640 *.key; chmod 644 *.pem`, b.file(node, "ssl"), node, postgres.Owner())
	}
}

// giveOwnKeys leaves a running replica as release 0.5.0 did.
func (b *bed) giveOwnKeys(node string) {
	switch b.discardKeys(node); {
	case b.isMySQL():
		b.shell(node, "/srv/server stop; /srv/server start")
		b.must(b.up(node))
	case b.isPostgreSQL():
		b.shell(node, `sed -i 's/.*; before: //' /srv/data/postgresql.conf`)
		b.mustDo(node, reloadTLS(b))
	default:
		n, _ := lab.NodeNamed(node)
		pair, err := servercert.New([]netip.Addr{n.Addr})
		b.must(errors.Join(err, os.WriteFile(b.file(node, servercert.KeyName), pair.Key, 0o600),
			os.WriteFile(b.file(node, servercert.CertName), pair.Cert, 0o644)))
		b.mustDo(node, reloadTLS(b))
	}
	b.await("clients refuse "+node, func() bool { return b.verifyingLogins(node) != nil })
}

// trustKeysOf gives the clients a member's files.
func (b *bed) trustKeysOf(node string) {
	script := `cp solevip-cert.pem "$1/ca.pem"`
	switch {
	case b.isPostgreSQL():
		script = `cp ssl/ssl-cert-snakeoil.pem "$1/ca.pem"`
	case b.isMySQL():
		script = `cp data/ca.pem data/client-*.pem data/public_key.pem "$1"`
	}
	if !b.isPostgreSQL() {
		b.mustDo(node, "CREATE USER pinned IDENTIFIED BY 'secret'", "CREATE USER certified REQUIRE X509")
		b.whole()
	}
	b.shell("", `cd "$0"; `+script, b.file(node), b.Dir)
}

// verifyingLogins logs in at a member in each way that relies on the trusted files.
func (b *bed) verifyingLogins(node string) error {
	script := `mariadb --no-defaults -h "$1" -u app --ssl-verify-server-cert --ssl-ca=ca.pem -e 'DO 1'
		mariadb --no-defaults -h "$1" -u pinned -psecret -e 'DO 1'` // from 11.4 on, this one verifies too
	switch e := b.engine.(type) {
	case postgreSQL:
		script = e.programs() + `/psql -c '' "host=db1 hostaddr=$1 user=app dbname=postgres` +
			` sslmode=verify-full sslrootcert=ca.pem"`
	case mySQL:
		client := e.programs() + `/mysql --no-defaults -h "$1" -P ` + e.port() + ` -e 'DO 1' `
		script = client + "-u certified --ssl-mode=VERIFY_CA --ssl-ca=ca.pem" +
			" --ssl-cert=client-cert.pem --ssl-key=client-key.pem\n" +
			client + "-u pinned -psecret --ssl-mode=DISABLED --server-public-key-path=public_key.pem"
	}
	n, _ := lab.NodeNamed(node)
	_, err := b.RunOn(b.t.Context(), node, "sh", "-ec", `cd "$0"; `+script, b.Dir, n.Addr.String())
	return err
}

func (b *bed) admitsVerifyingClients(node, when string) {
	b.t.Helper()
	var last error
	if b.awaited("", func() bool {
		if last = b.verifyingLogins(node); last != nil {
			time.Sleep(time.Second)
		}
		return last == nil
	}) != nil {
		b.t.Fatalf("clients refuse %s %s: %v", node, when, last)
	}
}

func keysSurviveMoves(b *bed, primary, replica string) {
	b.trustKeysOf(primary)
	for _, node := range b.servers {
		b.admitsVerifyingClients(node, "after db init")
	}
	if old, _ := filepath.Glob(b.file(replica, "data", "solevip-old-*")); len(old) == 0 && b.isMySQL() {
		b.t.Error("the replica's old files are gone")
	}

	b.giveOwnKeys(replica)
	b.whole()
	mark := b.file(replica, "data", "only-in-the-old-data")
	b.must(os.WriteFile(mark, nil, 0o644))
	s, err := b.Status(b.t.Context(), primary)
	b.must(err)
	out, _ := b.ask(primary, "doctor", "-o", "json", "-c", s.Configuration.File, "--node", primary)
	if !strings.Contains(out, "database-keys-not-copied") || strings.Contains(out, "database-logins-differ") {
		b.t.Errorf("doctor: %s", out)
	}
	b.t.Log(b.mustAsk(replica, "db", "init", group, "--yes"))
	b.admitsVerifyingClients(replica, "after a second db init")
	if _, err := os.Stat(mark); err != nil {
		b.t.Errorf("db init has replaced the data: %v", err)
	}
	b.whole()
	if plan := b.mustAsk(replica, "db", "init", group, "--dry-run"); !strings.Contains(plan, "nothing is left") {
		b.t.Errorf("a third db init: %s", plan)
	}

	// The copy goes on from a member that has only a copy itself.
	b.switchover(replica)
	b.takenBy(replica)
	b.giveOwnKeys(third)
	b.rebuild(third)
	b.admitsVerifyingClients(third, "after a rebuild")
	b.whole()
	b.shell(third, "/srv/server stop")
	b.admitsVerifyingClients(third, "after a restart")
	b.whole()
	b.switchover(third)
	b.takenBy(third)
	b.admitsVerifyingClients(third, "as the primary")
}

func keysFollowBackup(b *bed, primary, standby string) {
	b.trustKeysOf(primary)
	b.admitsVerifyingClients(standby, "after db init")
	b.giveOwnKeys(standby)
	b.rebuild(standby)
	b.admitsVerifyingClients(standby, "after a rebuild")
	b.whole()
	b.switchover(standby)
	b.takenBy(standby)
}

func keysFollowRewind(b *bed, primary, standby string) {
	b.trustKeysOf(primary)
	b.must(b.Cut(lab.Between(primary, standby)...))
	time.Sleep(2 * time.Second) // the primary writes WAL that the standby never gets
	b.failsOver(primary, standby)
	b.discardKeys(primary)
	b.must(b.PowerOn(primary))
	b.rejoins(primary, standby)
	b.admitsVerifyingClients(primary, "after a rewind")
}

func ownCertificateNamesVIP(b *bed, primary, standby string) {
	b.shell(primary, `cp /srv/data/server.crt "$0/ca.pem"`, b.Dir)
	b.switchover(standby)
	b.takenBy(standby)
	b.shell(primary, `"$0/psql" -c '' "host=$1 user=app dbname=postgres sslmode=verify-full sslrootcert=$2/ca.pem"`,
		b.engine.(postgreSQL).programs(), lab.VIP.String(), b.Dir)
}

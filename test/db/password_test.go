package db_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestRefusedLogins has a DBA change the accounts that solevip uses.
func TestRefusedLogins(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, onAll, 0, builtIn{}, scenario{name: "the daemon's password changes", befall: passwordChanges})
	playOn(t, onAll, 0, builtIn{}, scenario{name: "a restart after a password change", befall: restartAfterPasswordChange})
	playOn(t, onAll, 0, builtIn{}, scenario{name: "the password file changes first", befall: passwordFileChangesFirst})
	playOn(t, onPostgreSQL, 0, builtIn{}, scenario{name: "a daemon without a login stops", befall: lockedOutDaemonStops})
	playOn(t, onPostgreSQL, 0, builtIn{}, scenario{name: "CONNECT is revoked", befall: connectIsRevoked})
}

// requirePassword gives the daemons an account with a password_file. It returns that file, and the
// statement that changes the password to "second".
func (b *bed) requirePassword(primary, standby string) (file, change string) {
	b.t.Helper()
	b.load.eased.Store(true)
	change = "ALTER USER manager@localhost IDENTIFIED BY 'second'"
	if b.isPostgreSQL() {
		change = "ALTER ROLE manager PASSWORD 'second'"
		b.mustDo(primary, "CREATE ROLE manager LOGIN SUPERUSER PASSWORD 'first'")
		for _, node := range b.servers {
			path := b.file(node, "data/pg_hba.conf")
			rules, err := os.ReadFile(path)
			b.must(err)
			b.must(os.WriteFile(path, []byte(strings.Replace(string(rules), "local all,", "local all manager md5\nlocal all,", 1)), 0o600))
			b.mustDo(node, "SELECT pg_reload_conf()")
		}
	} else {
		b.mustDo(primary, "CREATE USER manager@localhost IDENTIFIED BY 'first'", "GRANT ALL ON *.* TO manager@localhost WITH GRANT OPTION")
	}
	b.catchesUp(primary, standby)
	file = filepath.Join(filepath.Dir(b.ConfigFile()), "database.pass")
	b.must(os.WriteFile(file, []byte("first\n"), 0o600))
	mapping := b.engine.mapping()
	b.reconfigure(mapping, strings.TrimSuffix(mapping, ", username: postgres")+", username: manager, password_file: "+file)
	b.needsNobody()
	b.heartbeats(primary, 2)
	return file, change
}

// changePassword changes the password of such an account in the database only. The function that it
// returns follows the status's advice.
func (b *bed) changePassword(primary, standby string) (repair func()) {
	b.t.Helper()
	file, change := b.requirePassword(primary, standby)
	b.mustDo(primary, change)
	return func() {
		b.must(os.WriteFile(file, []byte("second\n"), 0o600))
		for _, node := range b.servers {
			b.mustAsk(node, "reload")
		}
		b.needsNobody()
		b.await("the warning ends", func() bool { return !strings.Contains(b.mustAsk(primary, "status"), "password_file") })
	}
}

var claimsOutage = regexp.MustCompile(`(?m)is down|: down,|  down( |$)|nobody writes|kill -9|server is not responding`)

// blamesLogin checks that each command names password_file, and reports no outage.
func (b *bed) blamesLogin(node string) {
	b.t.Helper()
	doctor := []string{"doctor", "--all", "--config", b.ConfigFile(), "--node", node}
	for _, command := range [][]string{{"status"}, {"db", "status"}, doctor} {
		out, _ := b.ask(node, command...) // a problem sets the exit code
		if b.t.Logf("solevip %v on %s:\n%s", command, node, out); !strings.Contains(out, "password_file") || claimsOutage.MatchString(out) {
			b.t.Errorf("solevip %v on %s doesn't blame the login alone", command, node)
		}
	}
}

// awaitLoginVerdict waits until every node gives a verdict because of a refused login.
func (b *bed) awaitLoginVerdict(state api.State) {
	b.t.Helper()
	for _, node := range b.clusterNodes() {
		b.await(node+" has the verdict "+string(state), func() bool {
			s, err := b.Status(b.t.Context(), node)
			v := lab.GroupOf(s).Verdict
			return err == nil && v.State == state && v.Cause.Code == problem.LoginsRefused
		})
	}
}

func passwordChanges(b *bed, primary, standby string) {
	untouched := b.untouched(primary)
	repair := b.changePassword(primary, standby)
	changed := now()
	b.tells(primary, primary+": solevip can't log in")
	if took := now().Sub(changed); took > tier.Limit(time.Minute) {
		b.t.Errorf("the warning came after %v", took)
	}
	b.needsNobody() // the kept connections still prove that
	b.blamesLogin(primary)

	defer b.pauseBackups()() // their locks would be another reason to refuse a switchover
	b.mustAsk(primary, "reload")
	b.awaitLoginVerdict(api.StateUnknown)
	time.Sleep(pastDownAfter)
	b.blamesLogin(primary)
	if err := b.Switchover(b.t.Context(), standby); err == nil || !regexp.MustCompile("log ?in").MatchString(err.Error()) {
		b.t.Errorf("a switchover without a login ends with: %v", err)
	}
	untouched("after a reload")

	b.must(b.SignalDaemon(primary, syscall.SIGKILL))
	b.await("the daemon has ended", func() bool { return !b.Runs(primary) })
	b.must(b.Respawn(primary))
	b.awaitLoginVerdict(api.StateUnknown)
	time.Sleep(2 * ttl)
	untouched("after a restart of the daemon")

	repair()
	untouched("after the repair")
}

func passwordFileChangesFirst(b *bed, primary, standby string) {
	const kept = "keeps its previous password"
	untouched := b.untouched(primary)
	file, change := b.requirePassword(primary, standby)
	b.must(os.WriteFile(file, []byte("second\n"), 0o600))
	for _, node := range []string{standby, primary, primary} {
		b.mustAsk(node, "reload")
		b.tells(node, kept)
		b.needsNobody()
	}
	b.mustDo(primary, change)
	for _, node := range b.servers {
		b.await(node+" uses the new password", func() bool {
			out, err := b.ask(node, "status")
			return err == nil && !strings.Contains(out, kept) && !strings.Contains(out, "password_file")
		})
	}
	b.needsNobody()
	b.heartbeats(primary, 2)
	untouched("after the change")
}

func restartAfterPasswordChange(b *bed, primary, standby string) {
	repair := b.changePassword(primary, standby)
	b.succeeds(primary, "switchover", group, "--to", standby)
	b.takenBy(standby)
	b.must(b.up(primary))
	untouched := b.untouched(standby)
	if out := b.mustAsk(primary, "db", "leave", group, "--stopping"); strings.Contains(out, "killing") {
		b.t.Errorf("the preparation of a stop killed the server:\n%s", out)
	}
	b.mustDo(primary, "SELECT 1")
	b.stopServer(primary) // the daemon starts it again
	b.must(b.up(primary))
	b.heartbeats(standby, 2) // the verdict from before the stop has the same cause
	b.withoutStandby(standby, "while its server refuses the login")
	b.flows("without a synchronous standby") // until then commits do wait, which is an outage
	b.awaitLoginVerdict(api.StateNoFailover)
	b.blamesLogin(primary)
	repair()
	untouched("after the repair")
}

func lockedOutDaemonStops(b *bed, primary, standby string) {
	repair := b.changePassword(primary, standby)
	b.mustAsk(primary, "reload")
	b.awaitLoginVerdict(api.StateUnknown)
	shutdowns := func() int {
		log, err := os.ReadFile(b.file(primary, b.engine.logFile()))
		b.must(err)
		return strings.Count(string(log), "received fast shutdown request")
	}
	before := shutdowns()
	b.halt(primary)
	if b.takenBy(standby); shutdowns() == before {
		b.t.Error("the server was killed, not shut down")
	}
	b.must(b.Respawn(primary))
	b.awaitLoginVerdict(api.StateNoFailover)
	repair()
}

func connectIsRevoked(b *bed, primary, standby string) {
	b.load.eased.Store(true)
	b.mustDo(primary, "GRANT CONNECT ON DATABASE postgres TO app", "REVOKE CONNECT ON DATABASE postgres FROM PUBLIC")
	b.switchover(standby)
	b.whole()

	primary, standby = standby, primary
	b.mustDo(primary, "REVOKE CONNECT ON DATABASE postgres FROM solevip_replica") // earlier releases did not grant it
	b.await("solevip grants it without db init", func() bool {
		has, _ := b.do(standby, "SELECT has_database_privilege('solevip_replica', 'postgres', 'CONNECT')::int")
		again, _ := b.do(primary, "SELECT has_database_privilege('solevip_replica', 'postgres', 'CONNECT')::int")
		return has == "1" && again == "1"
	})
	b.switchover(standby)
}

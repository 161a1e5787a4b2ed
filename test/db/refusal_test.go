package db_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// pastRefusalLimit is enough time for solevip to act on a server that refuses everybody.
const pastRefusalLimit = 40 * time.Second

// TestServerRefusesEverybody breaks the logins of running servers.
func TestServerRefusesEverybody(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, onAll, 0, builtIn{}, scenario{name: "the primary and then the standby", befall: inTurn(primaryRefuses, standbyRefuses)})
	playOn(t, onAll, 0, builtIn{}, scenario{name: "both servers", befall: bothRefuse})
	playOn(t, onAll, 0, builtIn{}, scenario{name: "only the sockets are deleted", befall: socketsAreDeleted})
	playOn(t, onPostgreSQL, 0, builtIn{}, scenario{name: "a library is missing", befall: libraryIsMissing})
	playOn(t, withBinaryLog, 0, builtIn{}, scenario{name: "init_connect of the option files", befall: initConnectIsConfigured})
	playOn(t, onAll, 0, builtIn{}, scenario{name: "the application is spared", befall: applicationIsSpared})
	playOn(t, onMySQL, 0, builtIn{}, scenario{name: "offline_mode", befall: primaryIsOffline})
}

func (b *bed) serverPID(node string) string {
	text, _ := os.ReadFile(b.file(node, b.engine.pidFile())) // without it the server has ended
	return regexp.MustCompile(`\d+`).FindString(string(text))
}

// refuseEverybody breaks a server's logins until its next start. The function that it returns waits
// for that start.
func (b *bed) refuseEverybody(node string) (awaitRestart func()) {
	b.t.Helper()
	pid := b.serverPID(node)
	if b.isPostgreSQL() { // these servers keep here what others keep in /dev/shm
		segments, _ := filepath.Glob(b.file(node, "data/pg_dynshmem/*")) // the pattern is valid
		for _, path := range segments {
			b.must(os.Remove(path))
		}
	} else {
		b.mustDo(node, "SET GLOBAL init_connect = 'SET NAMES no_such_set'")
		b.keepConnecting(node, pid)
	}
	return func() {
		b.t.Helper()
		b.awaitRestart(node, pid)
	}
}

func (b *bed) awaitRestart(node, pid string) {
	b.t.Helper()
	b.await("the server of "+node+" is restarted", func() bool {
		is := b.serverPID(node)
		return is != "" && is != pid
	})
}

// keepConnecting has a client try a node's own address every second, while one server process runs.
func (b *bed) keepConnecting(node, pid string) {
	ctx, cancel := context.WithCancel(b.t.Context())
	db := b.engine.open("app", func(ctx context.Context) (net.Conn, error) {
		return b.Dial(ctx, "client", net.JoinHostPort(ownAddress(node), b.engine.port()))
	})
	db.SetMaxIdleConns(0)
	var client sync.WaitGroup
	client.Go(func() {
		for b.serverPID(node) == pid && sleep.For(ctx, time.Second) {
			_ = db.PingContext(ctx) // the server counts a refusal
		}
	})
	b.t.Cleanup(func() { cancel(); client.Wait(); db.Close() })
}

// awaitCause waits until every node gives a verdict with a cause on one node.
func (b *bed) awaitCause(state api.State, code problem.Code, on string) {
	b.t.Helper()
	for _, node := range b.clusterNodes() {
		b.await(fmt.Sprintf("%s says %s, because of %s on %s", node, state, code, on), func() bool {
			s, err := b.Status(b.t.Context(), node)
			v := lab.GroupOf(s).Verdict
			return err == nil && v.State == state && v.Cause.Code == code && v.Cause.Node == on
		})
	}
	_ = b.command(on, "status") // a problem sets the exit code
	_ = b.command(on, "db", "status")
}

func primaryRefuses(b *bed, primary, standby string) {
	b.load.eased.Store(true)
	began, restarted := now(), b.refuseEverybody(primary)
	b.awaitCause(api.StateDown, problem.RefusesEverybody, primary)
	if b.takenBy(standby); now().Sub(began) < 30*time.Second {
		b.t.Errorf("the group moved after %v", now().Sub(began))
	}
	restarted()
	b.needsNobody()
	log, err := os.ReadFile(b.file(primary, b.engine.logFile()))
	if b.must(err); !regexp.MustCompile(`received fast shutdown request|Normal shutdown|Received SHUTDOWN`).Match(log) {
		b.t.Error("the server was killed, not shut down")
	}
}

func standbyRefuses(b *bed, primary, standby string) {
	untouched, restarted := b.untouched(primary), b.refuseEverybody(standby)
	b.awaitCause(api.StateNoFailover, problem.RefusesEverybody, standby)
	b.noSwitchover(primary, standby, "to a server that refuses everybody")
	restarted()
	b.needsNobody()
	untouched("for its standby's fault")
}

func bothRefuse(b *bed, primary, standby string) {
	b.load.eased.Store(true)
	first, second := b.refuseEverybody(primary), b.refuseEverybody(standby)
	b.awaitCause(api.StateDown, problem.RefusesEverybody, primary)
	first()
	second()
	b.needsNobody()
	b.stays(primary, "after both were restarted")
}

// socketsAreDeleted keeps only solevip out, so nothing is restarted or moved.
func socketsAreDeleted(b *bed, primary, standby string) {
	b.load.eased.Store(true)
	untouched, pid := b.untouched(primary), b.serverPID(standby)
	for _, node := range []string{primary, standby} {
		b.must(os.Rename(b.file(node, b.engine.socket()), b.file(node, b.engine.socket()+".away")))
	}
	b.awaitCause(api.StateNoFailover, problem.LoginsRefused, standby)
	b.noSwitchover(primary, standby, "to a server that accepts no new connection")
	time.Sleep(pastRefusalLimit)
	if d := b.databaseStatus(primary); d.Standby != standby || b.serverPID(standby) != pid {
		b.t.Errorf("the standby was dropped or restarted: %v", d)
	}
	for _, node := range []string{primary, standby} {
		b.must(os.Rename(b.file(node, b.engine.socket()+".away"), b.file(node, b.engine.socket())))
	}
	b.needsNobody()
	untouched("without its socket")
}

// libraryIsMissing is a fault that no restart cures. A reload leaves solevip without any connection.
func libraryIsMissing(b *bed, primary, standby string) {
	b.load.eased.Store(true)
	path := b.file(primary, "data/postgresql.conf")
	settings, err := os.ReadFile(path)
	b.must(err)
	b.must(os.WriteFile(path, append(settings[:len(settings):len(settings)], "\nsession_preload_libraries = 'no_such_library'\n"...), 0o600))
	b.mustDo(primary, "SELECT pg_reload_conf()")
	b.awaitCause(api.StateDown, problem.RefusesEverybody, primary)
	b.mustAsk(primary, "reload")
	b.takenBy(standby)
	b.awaitCause(api.StateNoFailover, problem.RefusesEverybody, primary)
	pid := b.serverPID(primary)
	if time.Sleep(pastRefusalLimit); b.serverPID(primary) != pid {
		b.t.Error("the server was restarted in vain")
	}
	b.must(os.WriteFile(path, settings, 0o600))
	b.signalServer(primary, syscall.SIGHUP)
	b.needsNobody()
}

// primaryIsOffline is an operator's choice, so it is only reported.
func primaryIsOffline(b *bed, primary, _ string) {
	b.load.eased.Store(true)
	untouched := b.untouched(primary)
	b.mustDo(primary, "SET GLOBAL offline_mode = ON")
	b.awaitCause(api.StateDown, problem.RefusesEverybody, primary)
	time.Sleep(pastRefusalLimit)
	b.mustDo(primary, "SET GLOBAL offline_mode = OFF")
	b.needsNobody()
	untouched("in offline_mode")
}

// initConnectIsConfigured is a fault that a restart would bring back, after it had ended the working sessions.
func initConnectIsConfigured(b *bed, primary, standby string) {
	b.load.eased.Store(true)
	untouched, files := b.untouched(primary), map[string][]byte{}
	for _, node := range []string{standby, primary} {
		path := b.file(node, "my.cnf")
		options, err := os.ReadFile(path)
		b.must(err)
		files[path] = options
		b.must(os.WriteFile(path, fmt.Appendf(nil, "%s\n[mysqld]\ninit-connect = 'SET NAMES no_such_set'\n", options), 0o644))
		b.refuseEverybody(node)
	}
	b.awaitCause(api.StateDown, problem.RefusesEverybody, primary)
	time.Sleep(pastRefusalLimit)
	for path, options := range files {
		b.must(os.WriteFile(path, options, 0o644))
	}
	for _, node := range []string{primary, standby} {
		b.mustDo(node, "SET GLOBAL init_connect = ''")
	}
	b.needsNobody()
	untouched("although a restart could not help")
}

// applicationIsSpared has faults that keep solevip's accounts out, and not the application's.
func applicationIsSpared(b *bed, primary, _ string) {
	b.load.eased.Store(true)
	untouched := b.untouched(primary)
	staysUp := func() {
		for end := now().Add(pastRefusalLimit + 10*time.Second); now().Before(end); time.Sleep(time.Second) {
			s, err := b.Status(b.t.Context(), primary)
			if v := lab.GroupOf(s).Verdict; err == nil && v.State == api.StateDown {
				b.t.Fatalf("clients can log in, but: %+v", v)
			}
		}
	}
	b.keepConnecting(primary, b.serverPID(primary))
	if b.isPostgreSQL() {
		path := b.file(primary, "data/postgresql.conf")
		settings, err := os.ReadFile(path)
		b.must(err)
		b.mustDo(primary, "ALTER ROLE app SET session_preload_libraries = 'plpgsql'")
		broken := fmt.Appendf(nil, "%s\nsession_preload_libraries = 'no_such_library'\n", settings)
		b.must(os.WriteFile(path, broken, 0o600))
		b.signalServer(primary, syscall.SIGHUP)
		b.tells(primary, "may refuse new clients")
		staysUp()
		b.must(os.WriteFile(path, settings, 0o600))
		b.signalServer(primary, syscall.SIGHUP)
	} else {
		b.mustDo(primary, "CREATE FUNCTION shop.tenant() RETURNS INT DETERMINISTIC RETURN 7",
			"GRANT SUPER ON *.* TO app", "SET GLOBAL init_connect = 'SET @tenant = tenant()'")
		time.Sleep(10 * time.Second)
		if out, _ := b.ask(primary, "status"); strings.Contains(out, "init_connect") {
			b.t.Errorf("the statement works in the database shop, but: %s", out)
		}
		b.mustDo(primary, "SET GLOBAL init_connect = 'SET NAMES no_such_set'")
		b.tells(primary, "may refuse new clients")
		staysUp()
		b.mustDo(primary, "SET GLOBAL init_connect = ''", "REVOKE SUPER ON *.* FROM app")
	}
	b.needsNobody()
	untouched("while clients could log in")
}

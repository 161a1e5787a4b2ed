package mariadb

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// login is one session, which doesn't connect again.
func (n *node) login(user string) *sql.Conn {
	n.t.Helper()
	c, err := n.client(user).Conn(n.ctx())
	must(n.t, err)
	n.t.Cleanup(func() { c.Close() })
	return c
}

func run(c *sql.Conn, statements ...string) error {
	for _, text := range statements {
		if _, err := c.ExecContext(context.Background(), text); err != nil {
			return fmt.Errorf("%s: %w", text, err)
		}
	}
	return nil
}

func newOrder() string {
	return fmt.Sprintf("INSERT INTO shop.orders VALUES (%d, 'x')", lastOrder.Add(1))
}

var reportQueries = []string{
	"CREATE OR REPLACE TEMPORARY TABLE shop.sums (n BIGINT)", "INSERT INTO shop.sums SELECT COUNT(*) FROM shop.orders",
}

// refusesAdministrators fails unless new sessions of root can't write, and those of reports work.
func (n *node) refusesAdministrators() {
	n.t.Helper()
	if err := run(n.login("root"), newOrder()); !mysqlbase.Is(err, 1792) {
		n.t.Fatalf("root's write on %s: %v", n.name, err)
	}
	must(n.t, run(n.login("app"), reportQueries...))
}

// replicatesTo waits until a replica has applied all that the primary has logged, and has no problem.
func (n *node) replicatesTo(replica *node) {
	n.t.Helper()
	at := n.get("SELECT @@gtid_binlog_pos")
	replica.await("it applies "+at, func() bool { return replica.get("SELECT @@gtid_slave_pos") == at })
	replica.awaitSound()
}

func TestAdministratorsCannotWriteToAReplica(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "--init-connect=SET@greeting=7")
	a.do("CREATE USER owner@localhost, loader@localhost, delegate@localhost", "GRANT ALL ON *.* TO owner@localhost",
		"GRANT ALL ON shop.* TO loader@localhost", "GRANT READ_ONLY ADMIN ON *.* TO loader@localhost",
		"CREATE ROLE admins", "GRANT ALL ON *.* TO admins", "GRANT admins TO delegate@localhost",
		"SET DEFAULT ROLE admins FOR delegate@localhost")
	a.replicatesTo(b)
	for _, user := range []string{"root", "owner", "loader", "delegate"} {
		for _, write := range []string{newOrder(), "DROP TABLE shop.orders", "CREATE TABLE shop.more (n INT)"} {
			if err := run(b.login(user), write); !mysqlbase.Is(err, 1792) {
				t.Errorf("%s: %v", user, err)
			}
		}
	}
	b.do("SET GLOBAL max_join_size = 1") // it must not make init_connect fail
	reader := b.login("app")
	b.do("SET GLOBAL max_join_size = DEFAULT")
	must(t, run(reader, "SET max_join_size = DEFAULT"))
	must(t, run(reader, reportQueries...))
	var greeting string
	if err := reader.QueryRowContext(t.Context(), "SELECT @greeting").Scan(&greeting); greeting != "7" {
		t.Errorf("the operator's init_connect has set %q: %v", greeting, err)
	}
	must(t, run(b.login("root"), "SET tx_read_only = 0", "SET sql_log_bin = 0", "CREATE DATABASE deliberate"))
	if found, err := b.Rehearse(b.ctx(), nil); err != nil || len(found) > 0 {
		t.Errorf("the rehearsal finds %v, %v", found, err)
	}
	sameSettings(a, b)

	t.Log("a promotion leaves no session read-only, and lets a dump finish")
	idle, dump := b.login("owner"), b.login("root")
	must(t, run(dump, "START TRANSACTION WITH CONSISTENT SNAPSHOT", "SELECT SLEEP(2)"))
	must(t, a.Demote(a.ctx(), true))
	a.refusesAdministrators()
	b.takeOver()
	if run(idle, "DO 1") == nil {
		t.Error("a read-only session is still connected")
	}
	must(t, run(reader, newOrder(), "SELECT * FROM shop.sums"))
	must(t, run(b.login("root"), newOrder()))
	time.Sleep(1500 * time.Millisecond) // for one attempt to end the dump
	must(t, run(dump, "SELECT * FROM shop.orders", "COMMIT"))
	b.await("the dump's session ends", func() bool { return run(dump, "DO 1") != nil })
	if got := b.get("SELECT @@global.init_connect"); got != "SET@greeting=7" {
		t.Errorf("init_connect is %q", got)
	}
	must(t, a.Follow(a.ctx(), b.peer, true))
	b.replicatesTo(a)
	a.refusesAdministrators()
}

func TestADemotionThatIsUndoneLeavesNoBlock(t *testing.T) {
	tier.Lab(t)
	a, _ := newPair(t)
	must(t, a.Demote(a.ctx(), true))
	early := a.login("root")
	must(t, a.UndoDemote(a.ctx()))
	if run(early, "DO 1") == nil {
		t.Error("a read-only session is still connected")
	}
	must(t, run(a.login("root"), newOrder()))
	a.awaitSound()
}

func TestASessionThatConnectsWhileTheBlockIsLiftedCanWrite(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.do("CREATE USER loader@localhost", "GRANT ALL ON shop.* TO loader@localhost",
		"GRANT READ_ONLY ADMIN ON *.* TO loader@localhost")
	a.replicatesTo(b)
	b.do("SET GLOBAL TRANSACTION READ WRITE") // a promotion begins with that, and changes init_connect last
	must(t, run(b.login("loader"), reportQueries...))
}

// The first changes put the servers into the state in which release 0.5.0 leaves them.
func TestTheWriteBlockIsRestored(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	runID := b.check().RunID
	for _, change := range []string{
		"SET GLOBAL tx_read_only = OFF, init_connect = '', init_slave = ''",
		"SET GLOBAL tx_read_only = OFF",
		"SET GLOBAL init_connect = 'DO 1'",
		"SET GLOBAL init_slave = 'DO 2'",
	} {
		b.do(change)
		if p := b.problem("administrators can write"); !p.Fixable || p.Warns || p.Breaks {
			t.Errorf("%s: %+v", change, p)
		}
		must(t, b.Fix(b.ctx()))
		b.refusesAdministrators()
		a.do(newOrder())
		a.replicatesTo(b)
	}
	if b.check().RunID != runID {
		t.Error("the standby has lost its relay log")
	}

	t.Log("a replica that has restarted gets it before it replicates again")
	must(t, a.DisableSync(a.ctx()))
	must(t, b.Kill(b.ctx()))
	must(t, b.Start(b.ctx(), database.Replica))
	b.do("SET GLOBAL init_connect = 'DO 1', init_slave = 'DO 2'")
	must(t, b.Fix(b.ctx()))
	b.refusesAdministrators()
	b.detach(false)
	if got := b.get("SELECT CONCAT_WS(', ', @@global.init_connect, @@global.init_slave)"); got != "DO 1, DO 2" {
		t.Errorf("after the detach the statements are %q", got)
	}
	must(t, run(b.login("root"), "SET sql_log_bin = 0", newOrder()))
}

func TestAPromotionLiftsABlockWhoseStatementsWereReplaced(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	b.awaitSound()
	b.do("SET GLOBAL init_connect = 'DO 1', init_slave = 'DO 2'")
	must(t, a.Demote(a.ctx(), true))
	b.takeOver()
	must(t, run(b.login("app"), newOrder()))
	must(t, run(b.login("root"), newOrder()))
}

func TestTheOperatorMayDoWithoutTheWriteBlock(t *testing.T) {
	tier.Lab(t)
	_, b := newPair(t, "--transaction-read-only=OFF")
	b.awaitSound()
	must(t, run(b.login("root"), reportQueries...))
}

// tool runs one of the server's client programs as root.
func (n *node) tool(name string, args ...string) {
	n.t.Helper()
	args = append([]string{"--no-defaults", "--user=root", "--socket=" + n.o.Socket}, args...)
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		n.t.Fatalf("%s: %v: %s", name, err, out[max(0, len(out)-1000):])
	}
}

func TestToolsWorkOnAReplica(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "mariadb-backup", "mariadb-dump", "mariadb-admin", "mariadb-upgrade")
	a, b := newPair(t)
	b.refusesAdministrators()
	b.tool("mariadb-backup", "--backup", "--slave-info", "--target-dir="+b.dir+"/backup")
	b.tool("mariadb-dump", "--routines", "--events", "--databases", "shop")
	b.tool("mariadb-dump", "--single-transaction", "--dump-slave", "--databases", "shop")
	b.tool("mariadb-admin", "--local", "flush-error-log", "flush-engine-log", "flush-general-log", "flush-slow-log")
	a.do(newOrder())
	a.replicatesTo(b)

	t.Log("the first start of a new version leaves root to mariadb-upgrade")
	must(t, a.DisableSync(a.ctx()))
	must(t, b.Kill(b.ctx()))
	for name := range readUpgradeNotes(b.o.Data) {
		must(t, os.WriteFile(b.o.Data+"/"+name, []byte("10.6.1-MariaDB"), 0o644))
	}
	must(t, b.Start(b.ctx(), database.Replica))
	must(t, b.Follow(b.ctx(), a.peer, true))
	if p := b.problem("until its system tables are upgraded"); p.Code != problem.WritableReplica || p.Fixable {
		t.Errorf("%+v", p)
	}
	b.tool("mariadb-upgrade", "--skip-write-binlog")
	must(t, b.Fix(b.ctx()))
	b.refusesAdministrators()
	a.do(newOrder())
	a.replicatesTo(b)
}

func TestAnOperatorRestartsTheApplier(t *testing.T) {
	tier.Lab(t)
	for _, workers := range []string{"0", "2"} {
		t.Run(workers+" workers", func(t *testing.T) {
			a, b := newPair(t, "--slave-parallel-threads="+workers)
			runID := b.check().RunID
			b.do("STOP SLAVE SQL_THREAD")
			if replay := b.check().Replay; !replay.Paused || replay.Refused {
				t.Errorf("a clean stop: %+v", replay)
			}
			must(t, run(b.login("root"), "START SLAVE SQL_THREAD"))
			a.do(newOrder())
			if workers != "0" {
				b.await("the workers are refused", func() bool { return b.check().Replay.Refused })
				if s := b.check(); s.Replay.Paused || len(s.Problems) != 1 || s.Problems[0].Breaks {
					t.Errorf("refused workers: %+v", s)
				}
				must(t, b.Fix(b.ctx()))
			}
			a.replicatesTo(b)
			b.refusesAdministrators()
			if b.check().RunID != runID {
				t.Error("the standby has lost its relay log")
			}

			t.Log("a promotion needs no earlier fix")
			b.do("STOP SLAVE SQL_THREAD", "START SLAVE SQL_THREAD")
			a.do(newOrder())
			b.takeOver()
			if got := b.get("SELECT COUNT(*) FROM shop.orders"); got != "2" {
				t.Errorf("%s orders", got)
			}
		})
	}
}

func TestSolevipsStatementsAreToldFromTheOperators(t *testing.T) {
	own := facts{}.exemptClient() + "; " + keepFormat + "; " + exemptApplier
	for _, operators := range []string{"", "DO 1", "DO 1; DO 2 /* theirs */"} {
		if got := mysqlbase.OperatorsPart(strings.TrimSuffix(own+"; "+operators, "; ")); got != operators {
			t.Errorf("%q became %q", operators, got)
		}
	}
}

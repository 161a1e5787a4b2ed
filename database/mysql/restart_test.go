package mysql

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

func (n *node) hasProblem(code problem.Code) bool {
	return slices.ContainsFunc(n.Check(n.ctx).Problems, func(p dbstate.Problem) bool { return p.Code == code })
}

// TestAPackagesTemporaryServerEnds runs the server as the upgrade of Ubuntu 22.04's package does.
func TestAPackagesTemporaryServerEnds(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newServer(t, "")
	before := n.get("@@gtid_executed")
	must(t, n.host.Stop(n.ctx))
	const script = "USE mysql;\nDO SLEEP(2);\nSET PERSIST wait_timeout = 777;\nALTER USER 'root'@'localhost' IDENTIFIED WITH 'auth_socket';\n"
	n.write("init.sql", script+"SHUTDOWN;\n")
	server := exec.CommandContext(n.ctx, "mysqld", "--defaults-file="+n.dir+"/my.cnf", "--init-file="+n.dir+"/init.sql", "--socket="+n.dir+"/temporary")
	must(t, server.Start())
	n.await("the upgrade waits", func() bool { return n.hasProblem(problem.PackageWaits) })
	if exec.Command("grep", "-q", "wait_timeout", n.o.Data+"/"+persistedFile).Run() != nil {
		t.Error("the server counts as waiting while it still runs its init file")
	}
	if n.write("init.sql", script); n.hasProblem(problem.PackageWaits) {
		t.Error("a server that is meant to keep running would be shut down")
	}
	n.write("init.sql", script+"SHUTDOWN;\n")
	n.await("the server ends", func() bool { _ = n.Fix(n.ctx); return n.host.Gone() })
	must(t, server.Wait())
	if n.start(); n.get("@@gtid_executed") != before {
		t.Error("the temporary server has written")
	}
}

// TestNoEventWritesDuringAStart begins with the settings of an older release. Without the fix, a
// server loses the race against its overdue events at some starts only.
func TestNoEventWritesDuringAStart(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newServer(t, "")
	must(t, n.Promote(n.ctx, false))
	n.do("RESET PERSIST event_scheduler", "CREATE TABLE shop.ticks (n INT)", "CREATE EVENT shop.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO shop.ticks VALUES (0)")
	n.await("the status asks for db init", func() bool { n.probe.earlyEvents.Expire(); return n.hasProblem(problem.WritableReplica) })
	if n.setUp(); n.hasProblem(problem.WritableReplica) {
		t.Error("the status still asks for db init")
	}
	for start := range 10 {
		n.do(fmt.Sprintf("CREATE EVENT shop.once%d ON SCHEDULE AT NOW() + INTERVAL 2 SECOND DO INSERT INTO shop.ticks VALUES (1)", start))
		must(t, n.Demote(n.ctx, true))
		before := n.get("@@gtid_executed")
		must(t, n.host.Stop(n.ctx))
		time.Sleep(2 * time.Second)
		if n.start(); n.get("@@gtid_executed") != before {
			t.Fatalf("an event wrote during start %d", start)
		}
		must(t, n.Promote(n.ctx, false))
	}
	ticks := n.get("SELECT COUNT(*) FROM shop.ticks")
	n.await("events run on the primary", func() bool { return n.get("SELECT COUNT(*) FROM shop.ticks") != ticks })
}

func TestTheSchedulerStaysBehindSuperReadOnly(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newServer(t, "")
	must(t, n.Promote(n.ctx, false))
	n.setUp()
	n.do("RESET PERSIST super_read_only")
	steps, err := n.Setup(n.ctx, database.Plan{Group: "orders", Data: true})
	if err != nil || len(steps) != 1 || !strings.HasSuffix(steps[0].Text, "super_read_only = ON; "+persistScheduler) {
		t.Errorf("the plan is %v, %v", steps, err)
	}
	if n.detach(true); exists(findSchedulerFile(n.o, "/etc").path) {
		t.Error("a detached primary keeps the option file")
	}
}

func TestMemoryTablesAfterAStandbysRestart(t *testing.T) {
	tier.Long(t)
	a, b, l := newPair(t, "")
	inSync := func() {
		t.Helper()
		b.await("both have the same GTIDs", func() bool { a.check(); b.check(); return a.get("@@gtid_executed") == b.get("@@gtid_executed") })
	}
	a.do("CREATE TABLE shop.cache (id INT PRIMARY KEY) ENGINE = MEMORY", "CREATE TABLE shop.`a ``b` LIKE shop.cache", "INSERT INTO shop.cache VALUES (1)")
	a.await("the status names the table", func() bool { a.probe.tables.Expire(); return a.hasProblem(problem.UnsafeTables) })
	inSync()
	must(t, b.host.Stop(b.ctx))
	b.start()
	b.get("SELECT COUNT(*) FROM shop.`a ``b`")
	must(t, b.Follow(b.ctx, l.peer, true))
	a.do("INSERT INTO shop.cache VALUES (2)")
	inSync()
	if rows := a.get("SELECT COUNT(*) FROM shop.cache"); rows != "2" || b.hasProblem(problem.ErrantTransactions) {
		t.Fatalf("the primary has %s rows; the standby reports %+v", rows, b.check().Problems)
	}
	a.do("DELETE FROM shop.cache WHERE id = 1")
	b.await("the lost row is explained", func() bool {
		return slices.ContainsFunc(b.check().Problems, func(p dbstate.Problem) bool {
			return p.Breaks && strings.Contains(p.Text, "shop.cache") && strings.Contains(p.Remedy, "MEMORY")
		})
	})
}

// The server may happen to wake by itself, so there are several rounds.
func TestDisablingSyncWakesTheServer(t *testing.T) {
	tier.Long(t)
	a, b, _ := newPair(t, "")
	const dump = "SELECT COALESCE(MAX(id), 0) FROM performance_schema.processlist WHERE command LIKE 'Binlog Dump%'"
	woken := false
	for range 5 {
		before, began := a.get(dump), time.Now()
		must(t, a.DisableSync(a.ctx))
		t.Log("logins waited for at most", time.Since(began))
		must(t, a.EnableSync(a.ctx, b.peer))
		woken = woken || a.get(dump) != before
	}
	if !woken {
		t.Error("the standby's connection was never closed")
	}
}

package mysql

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/private"
	"github.com/solevip/solevip/test/kit/tier"
)

// The primary dies while its standby is behind and a commit waits. It returns without a new copy.
func TestFailover(t *testing.T) {
	tier.Lab(t)
	a, b, l := newPair(t, "log_bin = DIR/logs/bin")
	incarnation := b.check().RunID
	b.do("STOP REPLICA SQL_THREAD")
	must(t, <-a.order(1))
	l.from.Store(0)
	waiting := a.order(424242)
	a.await("the silent standby doesn't count", func() bool { s := a.check(); return s.Waiting > 0 && len(s.Answering) == 0 })
	must(t, a.Demote(a.ctx, false))
	if <-waiting == nil {
		t.Fatal("a commit was acknowledged that the standby lacks")
	}
	fails(t, b.Promote(b.ctx, false), "still replicating")
	b.do("STOP REPLICA")
	fails(t, b.Promote(b.ctx, false), "hasn't applied")
	if b.check().RunID != incarnation {
		t.Error("the life has changed, though the relay log is there")
	}
	fork := b.takeOver()
	b.has("1")

	must(t, a.Trim(a.ctx, fork))
	must(t, a.Trim(a.ctx, fork))
	saved, _ := filepath.Glob(a.files.keptPath("*"))
	out, err := exec.Command("mysqlbinlog", append([]string{"--no-defaults", "--verbose"}, saved...)...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "@1=424242") {
		t.Errorf("what was cut is not in %v: %v\n%s", saved, err, out)
	}
	a.start()
	a.has("1")
	b.pairWith(a)

	stale := fork

	// Now the cut hits a commit that didn't wait. Its row stays, and that must be noticed.
	fork = a.takeOver()
	must(t, b.DisableSync(b.ctx))
	must(t, <-b.order(2))
	b.do("FLUSH LOCAL ENGINE LOGS")
	must(t, b.Kill(b.ctx))
	must(t, b.Trim(b.ctx, fork))
	b.start()
	b.has("1,2")
	tellsRoot(t, b.Follow(b.ctx, a.peer, true), "SET @1=2 ")

	// A node that has just booted may still see the ledger of an earlier failover.
	must(t, <-a.order(3))
	must(t, a.Kill(a.ctx))
	must(t, os.Remove(saved[0]))
	must(t, a.Trim(a.ctx, stale))
	if exists(saved[0]) {
		t.Error("an acknowledged write was cut")
	}
}

// Somebody starts the former primary by hand, and writes. That commit has waited for nobody.
func TestWhatWasWrittenAfterARestartIsNotCut(t *testing.T) {
	tier.Lab(t)
	a, b, _ := newPair(t, "")
	must(t, <-a.order(1))
	must(t, a.Kill(a.ctx))
	fork := b.takeOver()
	a.start()
	a.do("SET GLOBAL super_read_only = OFF", "INSERT INTO shop.orders (id) VALUES (2)")
	must(t, a.Kill(a.ctx))
	must(t, a.Trim(a.ctx, fork))
	if saved, _ := filepath.Glob(a.files.keptPath("*")); saved != nil {
		t.Errorf("an acknowledged write was cut: %v", saved)
	}
	a.start()
	a.has("1,2")
	tellsRoot(t, a.Follow(a.ctx, b.peer, true), "SET @1=2 ")
}

// The primary dies while it sends a large transaction. The server would wait a minute for the rest.
func TestHalfReceivedTransaction(t *testing.T) {
	tier.Lab(t)
	a, b, l := newPair(t, "")
	l.from.Store(1 << 20)
	a.send("app", `INSERT INTO shop.orders WITH RECURSIVE n (id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n WHERE id < 300)
		SELECT id, REPEAT('x', 10000) FROM n`)
	b.await("it applies the first half", func() bool {
		return b.get("SELECT COUNT(*) FROM performance_schema.data_locks WHERE object_name = 'orders'") != "0"
	})
	must(t, a.Kill(a.ctx))
	b.do("SET GLOBAL rpl_stop_replica_timeout = 55") // with it, waiting for the rest is an error
	b.takeOver()
	must(t, <-b.order(1))
	b.has("1")
}

func TestWaits(t *testing.T) {
	tier.Lab(t)
	a, b, l := newPair(t, "")
	if got := a.check().Answering; len(got) != 1 || !got[0].IsLoopback() {
		t.Errorf("answering: %v", got)
	}

	t.Log("a commit whose acknowledgement was lost is not extra, and ends when the standby is back")
	l.to.Store(0)
	waiting := a.order(1)
	b.await("it has the commit", func() bool { return b.orders() == "1" })
	incarnation := b.check().RunID
	b.do("STOP REPLICA")
	must(t, b.Follow(b.ctx, a.peer, true))
	a.await("the commit ends", func() bool { a.check(); return len(waiting) > 0 })
	must(t, <-waiting)

	t.Log("all that deletes the relay log changes the life")
	for _, statement := range []string{"DO 1", "CHANGE REPLICATION SOURCE TO SOURCE_CONNECT_RETRY = 2", "RESET REPLICA"} {
		b.do("STOP REPLICA", statement)
		before := incarnation
		if incarnation = b.check().RunID; incarnation == before {
			t.Errorf("the same life after %s", statement)
		}
	}

	t.Log("a CREATE USER that blocks all logins can be released")
	waiting = a.send("root", "CREATE USER late")
	a.await("the status says so", func() bool {
		s := a.Check(a.ctx)
		owned, err := mysqlbase.Once(a.ctx, a.host.Pulse, selectVariables("gtid_owned"))
		must(t, err)
		return owned["gtid_owned"] != "" && s.Up && len(s.Answering) == 0 && strings.Contains(fmt.Sprint(s.Problems), "blocks all logins")
	})
	for limit := range 50 { // a Check that runs out of time must not cost the connection
		ctx, cancel := context.WithTimeout(a.ctx, time.Duration(limit)*20*time.Microsecond)
		a.Check(ctx)
		cancel()
	}
	must(t, a.DisableSync(a.ctx))
	must(t, <-waiting)

	t.Log("a server that is about to stop acknowledges nothing that waits")
	a.pairWith(b)
	b.do("STOP REPLICA")
	first := a.order(2)
	a.awaitWaiting(1)
	second := a.order(3)
	a.awaitWaiting(2)
	must(t, a.PrepareStop(a.ctx))
	if a.host.Find().Runs() || <-first == nil || <-second == nil {
		t.Error("it still runs, or has acknowledged a commit")
	}

	t.Log("and stays closed to clients, even if it is opened again")
	b.takeOver()
	must(t, b.PrepareStop(b.ctx))
	must(t, b.Promote(b.ctx, true))
	fails(t, <-b.order(4), "offline mode")
}

func TestSwitchover(t *testing.T) {
	tier.Lab(t)
	a, b, _ := newPair(t, "")
	must(t, a.Demote(a.ctx, true))
	fails(t, <-a.send("root", "INSERT INTO shop.orders VALUES (1, '')"), "read-only")
	a.do("SET GLOBAL event_scheduler = OFF")
	a.replication.recordEvents(a.ctx) // refused in the middle of its transaction, which must not stay open
	must(t, a.UndoDemote(a.ctx))
	must(t, <-a.order(1))

	slow := a.send("app", "UPDATE shop.orders SET note = SLEEP(3600)")
	a.await("the write has begun", func() bool {
		return a.get("SELECT COUNT(*) FROM information_schema.processlist WHERE state = 'User sleep'") == "1"
	})
	brief, cancel := context.WithTimeout(a.ctx, 2500*time.Millisecond)
	defer cancel()
	if a.Demote(brief, true) == nil || len(slow) > 0 {
		t.Fatal("a patient close has ended a write")
	}
	must(t, a.UndoDemote(a.ctx))
	must(t, <-a.order(2))
	must(t, a.Demote(a.ctx, false))
	if <-slow == nil {
		t.Error("the write was not ended")
	}

	must(t, a.UndoDemote(a.ctx))
	a.do("SET GLOBAL event_scheduler = ON", "CREATE TABLE shop.ticks (server CHAR(36))",
		"CREATE DEFINER = app@localhost EVENT shop.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO shop.ticks VALUES (@@server_uuid)")
	a.await("the event is noted", func() bool { a.check(); return a.get("SELECT COUNT(*) FROM solevip.event") == "2" })
	for _, n := range [][2]*node{{b, a}, {a, b}} {
		next, former := n[0], n[1]
		must(t, former.Demote(former.ctx, true))
		next.takeOver()
		next.has("1,2")
		next.do("DELETE FROM shop.ticks")
		next.pairWith(former)
		next.await("the event runs here", func() bool { return next.get("SELECT COUNT(*) FROM shop.ticks WHERE server = @@server_uuid") != "0" })
		fails(t, former.UndoDemote(former.ctx), "became a replica")
	}
}

// Each setting that somebody changes is noticed, with a remedy that works as it is written.
func TestProblems(t *testing.T) {
	tier.Lab(t)
	a, b, _ := newPair(t, "")
	found := func(n *node) []dbstate.Problem {
		return slices.DeleteFunc(n.check().Problems, func(p dbstate.Problem) bool { return strings.Contains(p.Text, "nearly full") })
	}
	for _, row := range []struct {
		on          *node
		name, value string
		waits       bool
	}{
		{a, "rpl_semi_sync_source_timeout", "1000", false},
		{a, "rpl_semi_sync_source_wait_no_replica", "OFF", false},
		{a, "rpl_semi_sync_source_wait_point", "AFTER_COMMIT", false},
		{a, "rpl_semi_sync_source_wait_for_replica_count", "2", false},
		{a, "sync_binlog", "0", true},
		{a, "innodb_flush_log_at_trx_commit", "2", true},
		{a, "binlog_error_action", "IGNORE_ERROR", true},
		{b, "super_read_only", "OFF", true},
	} {
		row.on.do("SET GLOBAL " + row.name + " = " + row.value)
		p := found(row.on)
		if len(p) != 1 || !strings.Contains(p[0].Text, row.name) || a.check().Waits != row.waits {
			t.Fatalf("%s: %+v", row.name, row.on.check())
		}
		row.on.do(p[0].Remedy)
	}

	a.do("SET PERSIST super_read_only = OFF")
	if p := found(a); len(p) != 1 || p[0].Remedy != "SET PERSIST_ONLY super_read_only = ON" {
		t.Errorf("a server that would start writable: %+v", p)
	}

	a.do("CREATE TABLE shop.old (id INT) ENGINE = MyISAM")
	fails(t, a.Send(a.ctx, io.Discard), "shop.old (MyISAM)")
	_, err := a.Setup(a.ctx, database.Plan{Data: true})
	fails(t, err, "shop.old (MyISAM)")
	a.await("the status names the table", func() bool { a.probe.tables.Expire(); return strings.Contains(fmt.Sprint(found(a)), "shop.old") })

	b.do("SET GLOBAL super_read_only = OFF", "SET sql_log_bin = 0", "INSERT INTO shop.orders VALUES (424242, '')", "SET sql_log_bin = 1")
	must(t, <-a.order(424242))
	_, err = b.CatchUp(b.ctx)
	fails(t, err, "error 1062 (Duplicate entry) on table shop.orders")
	if public := fmt.Sprintf("%v %+v", err, b.check()); strings.Contains(public, "'424242'") {
		t.Errorf("everybody reads: %s", public)
	}
	for _, message := range []private.Text{private.Of(err), b.problem("Duplicate entry").Private} {
		if !strings.Contains(message.Reveal(), "'424242'") {
			t.Errorf("root reads: %s", message.Reveal())
		}
	}
}

// A replica on which an administrator wrote is refused, and gets a copy. Its binary logs are outside
// of its data, and must not bring the extra GTID back.
func TestRebuild(t *testing.T) {
	tier.Lab(t)
	a, b, _ := newPair(t, "log_bin = DIR/logs/bin")
	b.do("STOP REPLICA", "SET GLOBAL super_read_only = OFF", "INSERT INTO shop.orders VALUES (77, 'by hand')", "FLUSH BINARY LOGS")
	err := b.Follow(b.ctx, a.peer, true)
	tellsRoot(t, err, "INSERT INTO `shop`.`orders` SET @1=77 @2='by hand'")
	t.Log(err)
	must(t, a.DisableSync(a.ctx))
	must(t, <-a.order(1))
	var stream bytes.Buffer
	must(t, a.Send(a.ctx, &stream))
	whole := stream.Bytes()
	fails(t, b.Replace(b.ctx, bytes.NewReader(whole[:len(whole)/2])), "unexpected EOF")
	b.has("77")

	must(t, b.Kill(b.ctx))
	must(t, os.Remove(b.o.Data+"/mysql.ibd")) // it can't even start any more
	must(t, b.Replace(b.ctx, &stream))
	if b.check().Writable {
		t.Error("the copy takes writes")
	}
	if kept, _ := filepath.Glob(b.dir + "/logs/*-extra-*/bin.000001"); len(kept) != 1 || !strings.Contains(fmt.Sprint(b.check().Problems), filepath.Dir(kept[0])) {
		t.Errorf("the old logs are in %v; the status says: %v", kept, b.check().Problems)
	}
	if kept, _ := filepath.Glob(b.files.keptPath("*/shop/orders.ibd")); len(kept) != 1 || !strings.Contains(fmt.Sprint(b.check().Problems), "old data") {
		t.Errorf("the old data are in %v; the status says: %v", kept, b.check().Problems)
	}
	must(t, <-a.order(2))
	a.pairWith(b)
	must(t, a.Kill(a.ctx))
	b.takeOver()
	b.has("1,2")
	for _, pattern := range []string{a.dir + "/solevip-*", b.dir + "/*/*.solevip-*", b.dir + "/logs/bin.000001"} {
		if left, _ := filepath.Glob(pattern); left != nil {
			t.Errorf("left behind: %v", left)
		}
	}
}

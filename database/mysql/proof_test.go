package mysql

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/syncset"
	"github.com/solevip/solevip/test/kit/tier"
)

// expect tells the primary and its standby of each other.
func (n *node) expect(standby *node, l *link) {
	n.Expect(dbstate.Expected{Standby: standby.peer, Members: []dbstate.Peer{standby.peer}})
	standby.Expect(dbstate.Expected{Members: []dbstate.Peer{l.peer}})
}

// heartbeat commits a heartbeat in the background, and returns a channel for its result.
func (n *node) heartbeat() <-chan error {
	ended := make(chan error, 1)
	go func() {
		ended <- n.upkeep.Heartbeat(func() error {
			_, err := n.CommitHeartbeat(n.ctx, dbstate.Heartbeat{Data: "shop", Number: 1})
			return err
		})
	}()
	return ended
}

// problem is the first one with some words in the very next look. A slow look may have left the
// binary log out, so it doesn't count.
func (n *node) problem(words string) dbstate.Problem {
	n.t.Helper()
	var all []dbstate.Problem
	var i int
	n.await("a look is whole", func() bool {
		began := time.Now()
		all = n.check().Problems
		i = slices.IndexFunc(all, func(p dbstate.Problem) bool { return strings.Contains(p.Text, words) })
		return i >= 0 || time.Since(began) < logTime
	})
	if i < 0 {
		n.t.Fatalf("%s has no problem with %q: %+v", n.peer.Node, words, all)
	}
	return all[i]
}

// well reports whether nothing stands in the way of a take-over, or is left to mend.
func (n *node) well() bool {
	s := n.check()
	return s.Unsure == "" && !slices.ContainsFunc(s.Problems, func(p dbstate.Problem) bool { return p.Breaks || p.Fixable })
}

func (n *node) uuidText() string { return n.get("SELECT @@server_uuid") }

func (n *node) hasAllOf(other *node) bool {
	return n.get("SELECT GTID_SUBSET('"+other.get("SELECT @@gtid_executed")+"', @@gtid_executed)") == "1"
}

// What an administrator does to a pair shows in the next look, with the harm that it can do.
func TestFaultsShowAtOnce(t *testing.T) {
	tier.Lab(t)
	a, b, l := newPair(t, "")
	a.expect(b, l)
	position, err := a.CommitHeartbeat(a.ctx, dbstate.Heartbeat{Data: "shop", Number: 7})
	must(t, err)
	has, err1 := b.HasReceived(b.ctx, position)
	more, err2 := b.HasReceived(b.ctx, position+"0")
	if must(t, errors.Join(err1, err2)); !has || more || a.check().Copy == b.check().Copy {
		t.Fatalf("received %s: %v, and a later one: %v; %+v", position, has, more, b.check())
	}
	b.await("it has applied the heartbeat", func() bool { h, _ := b.LastHeartbeat(b.ctx); return h.Number == 7 })

	const stop, start = "STOP REPLICA SQL_THREAD; ", "; START REPLICA"
	a.do("CREATE USER byhand IDENTIFIED BY 'x'", "GRANT REPLICATION SLAVE ON *.* TO byhand")
	for _, row := range []struct {
		on          *node
		does, says  string
		breaks, gap bool
		undo        string // "" where Fix does it
	}{
		{a, "SET GLOBAL sync_binlog = 0", "sync_binlog", false, false, ""},
		{a, "SET GLOBAL binlog_error_action = IGNORE_ERROR", "binlog_error_action", false, false, ""},
		{b, "SET GLOBAL replica_exec_mode = IDEMPOTENT", "replica_exec_mode", true, true, ""},
		{b, "STOP REPLICA SQL_THREAD", "SQL thread was stopped", false, false, ""},
		{b, stop + "START REPLICA SQL_THREAD UNTIL SQL_BEFORE_GTIDS = '" + position + "0'", "UNTIL", false, false, ""},
		{b, "STOP REPLICA; CHANGE REPLICATION SOURCE TO SOURCE_USER = 'byhand', SOURCE_PASSWORD = 'x'" + start, "by hand", true, false, ""},
		{b, stop + "CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 60" + start, "SOURCE_DELAY", true, false, stop + "CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 0" + start},
		{b, "SET GLOBAL offline_mode = ON", "offline_mode", true, false, "SET GLOBAL offline_mode = OFF"},
		{b, stop + "CHANGE REPLICATION FILTER REPLICATE_IGNORE_DB = (shop) FOR CHANNEL ''" + start, "replicate_ignore_db", true, true,
			stop + "CHANGE REPLICATION FILTER REPLICATE_IGNORE_DB = ()" + start},
		{b, stop + "CHANGE REPLICATION FILTER REPLICATE_DO_DB = (x); CHANGE REPLICATION FILTER REPLICATE_DO_DB = ()" + start, "FILTER", true, true, "DO 1"},
		{b, "SET gtid_next = '" + position + "00'; BEGIN; COMMIT; SET gtid_next = AUTOMATIC", "skipped by hand", true, true, "DO 1"},
		{b, "SET GLOBAL gtid_purged = '+" + position + "000'", "gtid_purged", true, true, "DO 1"},
	} {
		row.on.do(strings.Split(row.does, "; ")...)
		if p := row.on.problem(row.says); p.Breaks != row.breaks || p.Gap != row.gap || p.Fixable != (row.undo == "") {
			t.Errorf("%s: %+v", row.does, p)
		}
		if row.undo == "" {
			must(t, row.on.Fix(row.on.ctx))
		} else {
			row.on.do(strings.Split(row.undo, "; ")...)
		}
		row.on.probe.gaps = gaps{} // it would be shown for some seconds more
		if !row.on.well() {
			t.Fatalf("after %s: %+v", row.does, row.on.check())
		}
	}

	t.Log("a wait that was off between two looks leaves a doubt until the next heartbeat")
	a.check()
	a.do("SET GLOBAL rpl_semi_sync_source_enabled = OFF", "SET GLOBAL rpl_semi_sync_source_enabled = ON")
	if s := a.check(); !s.Waits || s.Unsure == "" {
		t.Errorf("%+v", s)
	}
	if must(t, <-a.heartbeat()); !a.well() {
		t.Errorf("%+v", a.check())
	}

	t.Log("an applier's error stays while it is tried again")
	b.do("SET GLOBAL super_read_only = OFF", "SET sql_log_bin = 0", "INSERT INTO shop.orders VALUES (5, '')", "SET sql_log_bin = 1")
	must(t, <-a.order(5))
	b.await("it stands", func() bool { return !b.check().Applying })
	b.problem("Duplicate entry")
	must(t, b.db.with(b.ctx, func(c session, _ facts) error {
		must(t, c.Exec(b.ctx, "LOCK TABLES shop.orders WRITE"))
		b.do("START REPLICA")
		if p := b.problem("Duplicate entry"); !p.Breaks {
			t.Errorf("%+v", p)
		}
		return c.Do(b.ctx, "SET sql_log_bin = 0", "DELETE FROM shop.orders", "SET sql_log_bin = 1", "UNLOCK TABLES")
	}))
	b.await("it goes on", b.well)

	t.Log("what a filter left out is found after a crash has erased the filter")
	b.do(strings.Split(stop+"CHANGE REPLICATION FILTER REPLICATE_WILD_IGNORE_TABLE = ('shop.%')"+start, "; ")...)
	must(t, <-a.order(6))
	b.await("it is passed", func() bool { return b.hasAllOf(a) })
	must(t, b.Kill(b.ctx))
	must(t, b.Start(b.ctx, database.Replica))
	if p := b.problem("by a replication filter"); !p.Gap {
		t.Errorf("%+v", p)
	}
	b.probe.gaps = gaps{}
	b.do("START REPLICA")
	b.await("it goes on", b.well)

	t.Log("a write on the standby is found")
	b.do("SET GLOBAL super_read_only = OFF", "INSERT INTO shop.orders VALUES (1, '')", "SET GLOBAL super_read_only = ON")
	if b.well() {
		t.Error("it is well")
	}
	b.await("it breaks the promise", func() bool { return b.check().Unsure == "" })
	if p := b.problem("errant transactions"); !p.Breaks {
		t.Errorf("%+v", p)
	}

	t.Log("a wait that timed out can be switched on again without the standby")
	b.do("STOP REPLICA", "CHANGE REPLICATION FILTER REPLICATE_WILD_IGNORE_TABLE = ('shop.%')")
	a.do("SET GLOBAL rpl_semi_sync_source_timeout = 1")
	must(t, <-a.order(2))
	if must(t, a.Promote(a.ctx, true)); !a.check().Waits {
		t.Errorf("%+v", a.check())
	}
	must(t, a.DisableSync(a.ctx))

	t.Log("a filter is refused by the setup")
	_, err = b.Setup(b.ctx, database.Plan{})
	fails(t, err, "replicate_wild_ignore_table")

	t.Log("the primary's log is reset, and then switched off")
	a.do(map[bool]string{true: "RESET MASTER", false: "RESET BINARY LOGS AND GTIDS"}[a.probe.lastFacts().before(8, 2)])
	if p := a.problem("were reset"); !p.Gap {
		t.Errorf("%+v", p)
	}
	must(t, os.Mkdir(a.o.Data+"/binlog.~rec~", 0o700)) // a rotation needs that file
	a.do("SET GLOBAL binlog_error_action = IGNORE_ERROR")
	<-a.send("root", "FLUSH BINARY LOGS")
	if p, err := a.problem("binary log off"), <-a.heartbeat(); !p.Gap || !errors.Is(err, database.ErrNotLogged) {
		t.Errorf("%+v, %v", p, err)
	}
	if err := a.replication.commitMarker(a.ctx); !errors.Is(err, database.ErrNotLogged) {
		t.Errorf("the test write for a new standby, without a log: %v", err)
	}
}

// A copy of the standby, with its UUID and its account, neither stands in for it nor keeps it away.
func TestForeignReplicas(t *testing.T) {
	tier.Lab(t)
	a, b, l := newPair(t, "")
	foreign := newServer(t, "")
	join := func(acknowledges bool) { must(t, foreign.Follow(foreign.ctx, a.peer, acknowledges)) }
	stopped := func() bool {
		return foreign.get("SELECT service_state FROM performance_schema.replication_connection_status") == "OFF"
	}

	t.Log("a second replica that acknowledges is reported")
	join(true)
	a.await("it is noticed", func() bool { return strings.Contains(fmt.Sprint(a.check().Problems), "several semi-sync") })
	brief, cancel := context.WithTimeout(a.ctx, time.Second)
	defer cancel()
	if a.EnableSync(brief, b.peer) == nil {
		t.Error("Pair succeeds, although it can't know yet which of the two is foreign")
	}

	t.Log("a further replica changes nothing")
	join(false)
	a.await("it no longer acknowledges", func() bool { return len(a.check().Answering) == 1 })
	a.expect(b, l)
	if must(t, <-a.heartbeat()); !a.well() || len(a.check().Answering) != 1 {
		t.Errorf("%+v", a.check())
	}

	t.Log("its answer confirms no heartbeat, and lets no held answer pass")
	b.do("STOP REPLICA IO_THREAD")
	a.order(1)
	a.awaitWaiting(1)
	var silent database.Progress
	a.await("the meter shows the wait", func() bool { silent, _ = a.Progress(a.ctx); return silent.Client })
	join(true)
	must(t, <-a.order(2))
	a.noEviction.Store(true) // the heartbeat below needs the foreign replica, and Fix evicts it
	if p, err := a.Progress(a.ctx); err != nil || p.Confirmed != silent.Confirmed || a.check().Unsure == "" {
		t.Errorf("after %+v: %+v, %v; %+v", silent, p, err, a.check())
	}
	if err := <-a.heartbeat(); !errors.Is(err, database.ErrUnconfirmed) {
		t.Errorf("heartbeat: %v", err)
	}

	t.Log("it is sent away for good, and the doubt stays until the standby is back")
	must(t, a.Fix(a.ctx))
	foreign.await("it has stopped", stopped)
	if !a.problem("was disconnected").Warns || a.check().Unsure == "" {
		t.Errorf("%+v", a.check())
	}
	time.Sleep(syncset.ConfirmLimit)
	if overdue := a.problem("has not confirmed them"); !overdue.Breaks {
		t.Errorf("commits that stay unconfirmed: %+v", overdue)
	}
	must(t, b.Follow(b.ctx, l.peer, true))
	a.await("the standby has confirmed everything", func() bool { return <-a.heartbeat() == nil && a.well() })

	if p, err := a.Progress(a.ctx); err != nil || p.Confirmed < silent.Written {
		t.Errorf("after %+v: %+v, %v", silent, p, err)
	}

	t.Log("the standby takes its place back from a copy with its UUID")
	must(t, a.replication.displace(a.ctx, a.probe.lastFacts(), b.uuidText()))
	b.await("it was displaced", func() bool { return !b.check().Connected })
	if p := b.problem("clone of this replica"); !p.Fixable || slices.ContainsFunc(b.check().Problems, func(p dbstate.Problem) bool { return p.Breaks }) {
		t.Errorf("%+v", b.check())
	}
	must(t, b.Fix(b.ctx))
	must(t, <-a.order(3))
}

// The standby is away, and only solevip's heartbeat waits for it.
func TestIdlePrimary(t *testing.T) {
	tier.Lab(t)
	a, b, l := newPair(t, "")
	a.expect(b, l)
	must(t, <-a.heartbeat())
	b.do("STOP REPLICA IO_THREAD")

	t.Log("a backup gets its lock, and a copy is made")
	heartbeat := a.heartbeat()
	a.awaitWaiting(1)
	lock := a.send("root", "FLUSH LOCAL TABLES WITH READ LOCK")
	a.await("the backup has its lock", func() bool { a.check(); return len(lock) > 0 })
	if must(t, <-lock); <-heartbeat == nil {
		t.Error("a heartbeat counts that the standby lacks")
	}
	a.heartbeat()
	a.awaitWaiting(1)
	must(t, a.Send(a.ctx, io.Discard))

	t.Log("a client's commit is never released with it")
	a.heartbeat()
	a.awaitWaiting(1)
	before := a.probe.lastFacts()
	order := a.order(1)
	a.await("the client's commit is logged", func() bool { return strings.Count(a.get("SELECT @@global.gtid_owned"), "#") == 2 })
	if err := a.db.with(a.ctx, func(c session, _ facts) error { return a.db.releaseHeartbeat(a.ctx, c, before) }); !errors.Is(err, errWaits) {
		t.Errorf("release: %v", err)
	}
	must(t, b.Follow(b.ctx, l.peer, true))
	must(t, <-order)

	t.Log("the primary closes without being killed, though the standby's connection stays and a query is slow")
	l.from.Store(0)
	a.heartbeat()
	a.awaitWaiting(1)
	process := a.host.Find()
	busy, err := a.host.Log(a.ctx)
	must(t, err)
	time.AfterFunc(time.Second, busy.Close)
	long, cancel := context.WithTimeout(a.ctx, patience)
	defer cancel()
	if must(t, a.Demote(long, false)); !process.Runs() || a.check().Writable {
		t.Fatal("it was killed, or is open")
	}

	t.Log("after a power cut it follows, and nothing is kept or extra")
	fork := b.takeOver()
	must(t, a.Kill(a.ctx))
	must(t, a.Trim(a.ctx, fork))
	a.start()
	if b.hasAllOf(a) {
		t.Fatal("the heartbeat is gone")
	}
	b.expect(a, b.pairWith(a))
	must(t, <-b.heartbeat())
	if kept, _ := filepath.Glob(a.files.keptPath("*")); kept != nil {
		t.Errorf("kept: %v", kept)
	}

	t.Log("the new primary takes its GTID over, and that of a backup's FLUSH")
	a.do("FLUSH PRIVILEGES")
	b.await("it has all GTIDs", func() bool { b.check(); return a.well() && b.hasAllOf(a) })
}

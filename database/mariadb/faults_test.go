package mariadb

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

// problem is the one that says something, in the next look.
func (n *node) problem(says string) dbstate.Problem {
	n.t.Helper()
	state := n.check()
	i := slices.IndexFunc(state.Problems, func(p dbstate.Problem) bool { return strings.Contains(p.Text, says) })
	if i < 0 {
		n.t.Fatalf("no problem of %s says %q: %s", n.name, says, text(state))
	}
	return state.Problems[i]
}

func (n *node) awaitSound() {
	n.t.Helper()
	n.await("it has no problem", func() bool { state := n.check(); return text(state)+state.Unsure == "" })
}

// TestWhatAReplicaLeavesOut: each way to leave out writes, or to apply none, shows in the next look.
// What solevip mends keeps the relay log.
func TestWhatAReplicaLeavesOut(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	const stop, start = "STOP SLAVE SQL_THREAD; ", "; START SLAVE SQL_THREAD"
	gap, breaks := dbstate.Problem{Breaks: true, Gap: true}, dbstate.Problem{Breaks: true}
	fixable := dbstate.Problem{Breaks: true, Fixable: true}
	for _, row := range []struct {
		change, says, undo string
		want               dbstate.Problem
	}{
		{stop + "SET GLOBAL replicate_wild_ignore_table = 'shop.%'" + start, "replicate_wild_ignore_table is shop.%", stop + "SET GLOBAL replicate_wild_ignore_table = ''" + start, gap},
		{"STOP SLAVE; SET GLOBAL replicate_events_marked_for_skip = FILTER_ON_SLAVE", "marked_for_skip", "SET GLOBAL replicate_events_marked_for_skip = REPLICATE; START SLAVE", gap},
		{stop + "SET GLOBAL sql_slave_skip_counter = 1", "sql_slave_skip_counter is 1", "SET GLOBAL sql_slave_skip_counter = 0" + start, gap},
		{"STOP SLAVE; CHANGE MASTER TO IGNORE_DOMAIN_IDS = (7)", "ignore_domain_ids is 7", "CHANGE MASTER TO IGNORE_DOMAIN_IDS = (); START SLAVE", gap},
		{"STOP SLAVE; CHANGE MASTER TO MASTER_DELAY = 60", "delayed by 60 s", "CHANGE MASTER TO MASTER_DELAY = 0; START SLAVE", breaks},
		{"CHANGE MASTER 'other' TO MASTER_HOST = '127.0.0.1', MASTER_PORT = " + b.get("SELECT @@port") + "; START SLAVE 'other' SQL_THREAD", "also replicates from", "STOP SLAVE 'other'; RESET SLAVE 'other' ALL", breaks},
		{stop + "START SLAVE SQL_THREAD UNTIL MASTER_LOG_FILE = 'binlog.000009', MASTER_LOG_POS = 4", "UNTIL", "", fixable},
		{"STOP SLAVE SQL_THREAD", "SQL thread was stopped", "", dbstate.Problem{Fixable: true}},
		{"SET GLOBAL slave_exec_mode = IDEMPOTENT, sync_binlog = 0", "IDEMPOTENT", "", fixable},
		{"SET GLOBAL rpl_semi_sync_master_enabled = ON", "as only a primary should", "", fixable},
	} {
		runID := b.check().RunID
		a.heartbeat(0)
		b.awaitHeartbeat(0)
		b.do(strings.Split(row.change, "; ")...)
		got := b.problem(row.says)
		if got.Text, got.Remedy, got.Code = "", "", ""; got != row.want {
			t.Errorf("%s: %+v", row.change, got)
		}
		if !row.want.Fixable {
			b.do(strings.Split(row.undo, "; ")...)
		} else if must(t, b.Fix(b.ctx())); b.check().RunID != runID {
			t.Errorf("%s: the relay log is gone", row.change)
		}
		b.awaitSound()
	}

	t.Log("a skip that no look sees is found in the replica's log")
	a.heartbeat(1)
	b.awaitHeartbeat(1)
	b.awaitSound()
	b.do("STOP SLAVE SQL_THREAD")
	a.do("INSERT INTO shop.orders VALUES (1, 'skipped')")
	a.heartbeat(2)
	b.do("SET GLOBAL sql_slave_skip_counter = 1", "START SLAVE SQL_THREAD")
	b.awaitHeartbeat(2)
	b.await("its log was searched", func() bool { return b.check().Unsure == "" })
	if p := b.problem("has skipped"); !p.Breaks || !p.Gap {
		t.Errorf("after a skip: %+v", p)
	}

	t.Log("so is what a filter left out that a crash has erased; a crash alone is no gap")
	for n, filter := range []string{"", "shop.%"} {
		b.do("STOP SLAVE SQL_THREAD", "SET GLOBAL replicate_wild_ignore_table = '"+filter+"'", "START SLAVE SQL_THREAD")
		a.do(fmt.Sprintf("INSERT INTO shop.orders VALUES (%d, 'filtered')", 2+n))
		a.heartbeat(uint64(3 + n))
		b.await("the heartbeat is applied", func() bool { return b.get("SELECT @@gtid_slave_pos") == a.get("SELECT @@gtid_binlog_pos") })
		must(t, b.Kill(b.ctx()))
		must(t, b.Start(b.ctx(), database.Replica))
		must(t, b.Follow(b.ctx(), a.peer, true))
		b.await("its log was searched", func() bool { s := b.check(); return s.Unsure == "" && s.Applying })
		if gap := slices.ContainsFunc(b.check().Problems, func(p dbstate.Problem) bool { return p.Gap }); gap != (filter != "") {
			t.Errorf("with the filter %q: %+v", filter, b.check().Problems)
		}
	}

	a.do("SET GLOBAL replicate_do_db = 'shop'")
	if p := a.problem("replicate_do_db is shop"); p.Breaks || !p.Warns {
		t.Errorf("a filter on the primary: %+v", p)
	}
	if _, err := a.Setup(a.ctx(), Plan{}); err == nil || !strings.Contains(err.Error(), "replicate_do_db is shop") {
		t.Errorf("setup with a filter: %v", err)
	}
	if err := a.Follow(a.ctx(), b.peer, true); err == nil || !strings.Contains(err.Error(), "replicate_do_db is shop") {
		t.Errorf("follows with a filter: %v", err)
	}
}

// TestWhatALogLeavesOut: a filter, a reset, and a log that the server switches off are gaps.
func TestWhatALogLeavesOut(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a", 1, "--binlog-ignore-db=scratch")
	must(t, a.Start(a.ctx(), database.Primary))
	if _, err := a.Setup(a.ctx(), Plan{}); err == nil || !strings.Contains(err.Error(), "binlog_ignore_db is scratch") {
		t.Errorf("setup with a filter: %v", err)
	}
	must(t, a.Promote(a.ctx(), false))
	a.do("USE shop", "INSERT INTO orders VALUES (1, 'a')")
	isGap := func(says string) {
		t.Helper()
		if p := a.problem(says); !p.Breaks || !p.Gap {
			t.Errorf("%+v", p)
		}
	}
	isGap("binlog_ignore_db is scratch")
	// The pool's sessions keep the GTIDs of these writes. After the reset, a write could get the
	// GTID that its session already has, and count as not logged.
	for range 3 {
		_, err := a.replication.commitMarker(a.ctx(), func() error { return nil })
		must(t, err)
	}
	a.do("RESET MASTER")
	isGap("was reset")
	isGap("was reset")

	must(t, os.Mkdir(a.o.Data+"/binlog.~rec~", 0o700)) // the server needs that name for each new log
	a.client("root").Exec("FLUSH BINARY LOGS")
	isGap("turned its binary log off")
	if _, err := a.CommitHeartbeat(a.ctx(), dbstate.Heartbeat{Number: 1}); !errors.Is(err, database.ErrNotLogged) {
		t.Errorf("a heartbeat without a log: %v", err)
	}
	if _, err := a.replication.commitMarker(a.ctx(), func() error { return nil }); !errors.Is(err, database.ErrNotLogged) {
		t.Errorf("the test write for a new standby, without a log: %v", err)
	}
}

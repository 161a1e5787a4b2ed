package mariadb

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/private"
	"github.com/solevip/solevip/test/kit/tier"
)

// The run ID lasts as long as the relay log.
func TestRunID(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	runID := func() string { return b.check().RunID }
	for _, row := range []struct {
		name string
		do   []string
		ends bool
	}{
		{"nothing", nil, false},
		{"the next file", []string{"FLUSH RELAY LOGS", "FLUSH RELAY LOGS"}, false},
		{"the applier pauses", []string{"STOP SLAVE SQL_THREAD", "START SLAVE SQL_THREAD"}, false},
		{"the receiver pauses", []string{"STOP SLAVE IO_THREAD", "START SLAVE IO_THREAD"}, false},
		{"both, one after the other", []string{"STOP SLAVE IO_THREAD", "START SLAVE IO_THREAD", "STOP SLAVE SQL_THREAD", "START SLAVE SQL_THREAD"}, false},
		{"both at once", []string{"STOP SLAVE", "START SLAVE"}, true},
		{"only the applier starts again", []string{"STOP SLAVE", "START SLAVE SQL_THREAD", "START SLAVE IO_THREAD"}, true},
		{"one by one, until both are stopped", []string{"STOP SLAVE SQL_THREAD", "STOP SLAVE IO_THREAD", "START SLAVE IO_THREAD", "START SLAVE SQL_THREAD"}, true},
	} {
		before := runID()
		b.do(row.do...)
		if after := runID(); (after != before) != row.ends {
			t.Errorf("%s: %s becomes %s", row.name, before, after)
		}
		// MariaDB locks a replica out until semi-sync is turned off, if the replica disconnects
		// before the thread that reads acknowledgements has noticed it. The daemon turns it off
		// after alone_after. Here, an acknowledged commit shows that the thread has noticed.
		a.do("INSERT INTO shop.orders VALUES (" + fmt.Sprint(lastOrder.Add(1)) + ", 'a')")
	}
	before := runID()
	must(t, b.Kill(b.ctx()))
	must(t, b.Start(b.ctx(), database.Replica))
	if runID() == before {
		t.Error("the life outlasts the server")
	}

	// Stopping both threads keeps the relay log, so a promotion applies it.
	must(t, b.Follow(b.ctx(), a.peer, true))
	before = runID()
	b.do("STOP SLAVE SQL_THREAD")
	orders := a.shop(1)
	orders.more(1)
	must(t, a.Kill(a.ctx()))
	b.do("STOP SLAVE IO_THREAD")
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	b.has(orders)
	b.do("CHANGE MASTER TO MASTER_USE_GTID = slave_pos", "START SLAVE SQL_THREAD")
	if state, err := b.CatchUp(b.ctx()); err == nil && state.RunID == before {
		t.Error("the life outlasts the relay log")
	}
}

// TestApplierThatWorks: it has read everything and handed it to others, one of which waits for a
// lock.
func TestApplierThatWorks(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "--slave-parallel-threads=4", "--slave-parallel-mode=optimistic")
	orders := a.shop(2)
	orders.more(10)
	orders.stop()
	b.await("all is applied", func() bool {
		return b.get("SELECT COUNT(*) FROM shop.orders") == a.get("SELECT COUNT(*) FROM shop.orders")
	})
	// A prepared transaction keeps its locks without a session, so there is none to end.
	holder := b.client("root")
	for _, statement := range []string{"SET tx_read_only = 0, sql_log_bin = 0", "XA START 'lock'",
		"UPDATE shop.orders SET who = 'held'", "XA END 'lock'", "XA PREPARE 'lock'"} {
		_, err := holder.ExecContext(b.ctx(), statement)
		must(t, err)
	}
	must(t, holder.Close())
	a.do("UPDATE shop.orders SET who = 'both'")
	must(t, a.Kill(a.ctx()))
	ctx, cancel := context.WithTimeout(b.ctx(), time.Second)
	defer cancel()
	if _, err := b.CatchUp(ctx); err == nil {
		t.Fatal("complete, though a worker still waits for a lock")
	} else {
		t.Log(err)
	}
	if err := b.Promote(b.ctx(), false); err == nil {
		t.Fatal("opened, though a worker still waits for a lock")
	}
	b.do("SET STATEMENT sql_log_bin = 0 FOR XA ROLLBACK 'lock'")
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	if n := b.get("SELECT COUNT(*) FROM shop.orders WHERE who <> 'both'"); n != "0" {
		t.Errorf("%s orders lack the update", n)
	}
}

// TestBrokenApplier fails at once, says why, and keeps what was received.
func TestBrokenApplier(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	b.do("SET sql_log_bin = 0", "INSERT INTO shop.orders VALUES (1000000, 'b')")
	a.do("INSERT INTO shop.orders VALUES (1000000, 'a')", "INSERT INTO shop.orders VALUES (1000001, 'a')")
	must(t, a.Kill(a.ctx()))
	_, err := b.CatchUp(b.ctx())
	if err == nil || !strings.Contains(private.Of(err).Reveal(), "Duplicate entry '1000000'") {
		t.Fatalf("complete with a broken applier: %v", err)
	}
	if public := fmt.Sprintf("%v %+v", err, b.check()); strings.Contains(public, "'1000000'") || strings.Count(public, "error 1062 (Duplicate entry) on table shop.orders") < 2 {
		t.Errorf("everybody reads: %s", public)
	}
	if !strings.Contains(b.problem("Duplicate entry").Private.Reveal(), "'1000000'") {
		t.Error("the state doesn't say so")
	}
	b.do("SET sql_log_bin = 0", "DELETE FROM shop.orders")
	_, err = b.CatchUp(b.ctx())
	must(t, err)
	if n := b.get("SELECT GROUP_CONCAT(id, who ORDER BY id) FROM shop.orders"); n != "1000000a,1000001a" {
		t.Errorf("after it was mended there is %s", n)
	}
}

// text is all that a state complains of.
func text(state dbstate.State) string {
	var out []string
	for _, p := range state.Problems {
		out = append(out, p.Text+" -> "+p.Advice())
	}
	return strings.Join(out, "\n")
}

// Stopping the receiver takes a while when the source hangs. Meanwhile Check returns the previous
// state.
func TestCheckWhileReplicationStops(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	before := b.check()
	a.hang()
	done := make(chan error, 1)
	go func() {
		began := time.Now()
		_, err := b.CatchUp(b.ctx())
		t.Logf("complete after %v", time.Since(began))
		done <- err
	}()
	for checks := 0; ; checks++ {
		state := b.Check(b.ctx())
		if state.Up && (state.RunID != before.RunID || state.Source != before.Source) {
			t.Errorf("look %d: %+v", checks, state)
		}
		select {
		case err := <-done:
			must(t, err)
			t.Logf("%d looks", checks)
			return
		case <-time.After(pause):
		}
	}
}

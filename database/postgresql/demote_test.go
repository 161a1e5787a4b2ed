package postgresql

import (
	"context"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestDemote: a closed server acknowledges nothing, and comes back as a standby with all that it
// acknowledged, whoever starts it.
func TestDemote(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a")
	a.promote()
	orders := a.shop(3)
	orders.more(10)
	busy := make(chan error, 1)
	go func() {
		c, err := a.client(a.ctx())
		if err == nil {
			_, err = c.Exec(a.ctx(), "INSERT INTO orders SELECT 1000000, 'late' FROM pg_sleep(1000)").ReadAll()
		}
		busy <- err
	}()
	a.await("a client is busy", func() bool {
		return a.get("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == "1"
	})
	must(t, a.Demote(a.ctx(), false))
	if err := <-busy; err == nil {
		t.Error("a write goes on")
	}
	if a.pg.runs() {
		t.Error("the server runs")
	}
	last := lastOrder.Load()          // the answer to an earlier order may not be counted yet
	must(t, a.Demote(a.ctx(), false)) // again
	if err := a.UndoDemote(a.ctx()); err == nil {
		t.Error("a server that was stopped is open again")
	}
	must(t, a.Start(a.ctx(), database.Primary))
	c, err := a.client(a.ctx())
	must(t, err)
	for _, insist := range []string{"", "SET default_transaction_read_only = off; SET transaction_read_only = off; "} {
		if _, err := c.Exec(a.ctx(), insist+"INSERT INTO orders VALUES (7000000, 'late')").ReadAll(); err == nil {
			t.Errorf("a closed server takes a write after %q", insist)
		}
	}
	run := a.pg.postmaster()
	must(t, a.Demote(a.ctx(), false))
	if a.pg.postmaster() != run {
		t.Error("a standby is closed already, and need not be stopped")
	}
	a.has(orders)
	if slices.Max(orders.acked) > last {
		t.Error("a closed server has acknowledged an order")
	}
}

// TestPatientDemote: a planned move waits for a long write, or ends with everything as it was.
func TestPatientDemote(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	c, err := a.client(a.ctx())
	must(t, err)
	_, err = c.Exec(a.ctx(), "BEGIN; INSERT INTO orders VALUES (1000000, 'long')").ReadAll()
	must(t, err)
	ended := make(chan error, 1)
	// The write lasts until the first attempt has failed and other clients write again.
	const long = `DO $$ BEGIN
		WHILE (SELECT count(*) FROM orders) < 10 LOOP PERFORM pg_sleep(0.1); END LOOP;
	END $$; SELECT pg_sleep(3); COMMIT`
	go func() { _, err := c.Exec(a.ctx(), long).ReadAll(); ended <- err }()
	a.await("a write has begun", func() bool {
		return a.get("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == "1"
	})
	ctx, cancel := context.WithTimeout(a.ctx(), 3*time.Second)
	defer cancel()
	if err := a.Demote(ctx, true); err == nil || !strings.Contains(err.Error(), "is still open") {
		t.Errorf("closed, though a write goes on: %v", err)
	}
	must(t, a.UndoDemote(a.ctx()))
	orders := a.shop(2)
	orders.more(10)
	must(t, a.Demote(a.ctx(), true))
	if err := <-ended; err != nil {
		t.Errorf("a write that had begun ends with %v", err)
	}
	b.takeOver()
	b.has(orders)
	if b.get("SELECT who FROM public.orders WHERE id = 1000000") != "long" {
		t.Error("the long write is lost")
	}
	// The stopped server has nothing that the other lacks.
	runID := a.pg.data().Note().RunID
	must(t, a.Start(a.ctx(), database.Replica))
	must(t, a.Follow(a.ctx(), b.peer, true))
	if a.pg.data().Note().RunID != runID {
		t.Error("it was rewound for nothing")
	}
}

// TestKillEndsAll: a process that works on could acknowledge a commit after the first one died.
func TestKillEndsAll(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a")
	a.promote()
	c, err := a.client(a.ctx())
	must(t, err)
	go c.Exec(a.ctx(), "DO 'BEGIN LOOP END LOOP; END'").ReadAll()
	a.await("a client is busy", func() bool {
		return a.get("SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND usename = 'app'") == "1"
	})
	must(t, a.pg.postmaster().Signal(syscall.SIGKILL))
	a.await("the first process is gone", func() bool { return !a.pg.postmaster().Runs() })
	if !a.pg.runs() {
		t.Error("the others are gone, too: this test shows nothing")
	}
	must(t, a.Kill(a.ctx()))
	if a.pg.runs() {
		t.Error("some are left")
	}
	must(t, a.Start(a.ctx(), database.Primary))
}

// TestAMoveWaitsForAllButThePostmaster: that one takes long to free a large shared memory.
func TestAMoveWaitsForAllButThePostmaster(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a", "logging_collector = on")
	a.promote()
	a.awaitBackground()
	first, checkpointer, logger := a.pg.postmaster(), a.child("checkpointer"), a.child("logger")
	must(t, checkpointer.Signal(syscall.SIGSTOP))
	closed := make(chan error, 1)
	go func() { closed <- a.Demote(a.ctx(), true) }()
	a.await("it shuts down", func() bool { return a.pg.kernel().Stopping() || !first.Runs() })
	must(t, first.Signal(syscall.SIGSTOP))
	if a.pg.kernel().FinishShutdown(postmaster.Run{First: first}) && checkpointer.Runs() {
		t.Error("a server with a child counts as empty")
	}
	for _, p := range a.pg.processes() {
		if p != first && p != logger {
			must(t, p.Kill(a.ctx()))
		}
	}
	must(t, <-closed)
	if s := a.Check(a.ctx()); s.Up || s.Process != dbstate.ProcessGone {
		t.Errorf("%+v", s)
	}
	time.AfterFunc(10*pause, func() { first.Signal(syscall.SIGCONT) })
	must(t, a.Start(a.ctx(), database.Replica))
	if a.pg.postmaster() == first || a.check().Writable {
		t.Error("the old server goes on")
	}
}

func TestASilentConnectionDoesNotProlongTheShutdown(t *testing.T) {
	tier.Lab(t)
	a, _ := newPair(t)
	a.awaitBackground() // a checkpointer that is stopped at its work may hold a lock
	checkpointer := a.child("checkpointer")
	must(t, checkpointer.Signal(syscall.SIGSTOP))
	demoted := make(chan error, 1)
	go func() { demoted <- a.Demote(a.ctx(), true) }()
	a.await("the shutdown has begun", a.pg.kernel().Stopping)
	silent, err := net.Dial("tcp", a.peer.Address.String())
	must(t, err)
	defer silent.Close()
	a.await("the connection has a process", func() bool {
		return slices.ContainsFunc(a.pg.processes(), func(p local.Process) bool {
			return p != a.pg.postmaster() && strings.HasPrefix(postmaster.Title(p), postmaster.Title(a.pg.postmaster()))
		})
	})
	began := time.Now()
	must(t, checkpointer.Signal(syscall.SIGCONT))
	must(t, <-demoted)
	log, err := os.ReadFile(a.dir + "/log")
	must(t, err)
	// A busy machine may reach the limit for the last checkpoint.
	if strings.Contains(string(log), "immediate shutdown") && time.Since(began) < lastCheckpointTime-time.Second/2 {
		t.Error("the shutdown has waited for the connection, and was cut short")
	}
}

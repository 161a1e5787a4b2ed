package postgresql

import (
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/test/kit/tier"
)

// child finds one of the server's by what it does.
func (n *node) child(what string) local.Process {
	for _, p := range n.pg.processes() {
		if text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", p.ID)); strings.Contains(string(text), what) {
			return p
		}
	}
	n.t.Fatalf("%s has no %s", n.name, what)
	return local.Process{}
}

// TestEnableSyncIsInForce: one process tells all others to wait, and until it has read the setting they
// don't. A pair isn't proved before.
func TestEnableSyncIsInForce(t *testing.T) {
	tier.Lab(t)
	a, b := newServers(t)
	checkpointer := a.child("checkpointer")
	must(t, checkpointer.Signal(syscall.SIGSTOP))
	ctx, cancel := context.WithTimeout(a.ctx(), 2*time.Second)
	defer cancel()
	if err := a.EnableSync(ctx, b.peer); err == nil {
		t.Error("paired, though nobody waits yet")
	}
	must(t, checkpointer.Signal(syscall.SIGCONT))
	must(t, a.EnableSync(a.ctx(), b.peer))
	if state := a.check(); !state.Waits || len(state.Answering) != 1 || a.pg.data().Note().With != b.pg.data().Note().RunID {
		t.Errorf("%+v", state)
	}
	a.do("ALTER SYSTEM SET synchronous_commit = local", "SELECT pg_reload_conf()")
	a.await("it is seen that commits don't wait", func() bool { state := a.Check(a.ctx()); return state.Up && !state.Waits })
	must(t, a.EnableSync(a.ctx(), b.peer))
	a.await("they do again", func() bool { return a.Check(a.ctx()).Waits })
}

// TestFailedPromote: a promotion goes on when nobody waits for it any more, so the server is killed.
func TestFailedPromote(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a")
	must(t, a.Start(a.ctx(), database.Primary))
	_, err := a.CatchUp(a.ctx())
	must(t, err)
	startup := a.child("startup")
	must(t, startup.Signal(syscall.SIGSTOP))
	ctx, cancel := context.WithCancel(a.ctx())
	defer cancel()
	promoted := make(chan error, 1)
	go func() { promoted <- a.Promote(ctx, false) }()
	a.awaitFile(a.pg.data().Path("promote"))
	time.AfterFunc(time.Second, cancel)
	if err := <-promoted; err == nil {
		t.Error("it opened without its startup process")
	}
	if a.pg.runs() {
		t.Error("it may open at any moment")
	}
	must(t, a.Start(a.ctx(), database.Primary))
	if a.check().Writable {
		t.Error("it opened by itself")
	}
}

// TestALogThatEndsInsideARecord: the writer flushes whole pages of a long record, and dies before
// the rest. The partner can never apply all that it has received, and opens all the same.
func TestALogThatEndsInsideARecord(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	b.change("ALTER SYSTEM SET wal_retrieve_retry_interval = '1h'") // the take-over doesn't wait for that
	orders := a.shop(1)
	orders.more(5)
	orders.stop()
	c, err := a.conns.session(a.ctx())
	must(t, err)
	defer c.Drop()
	must(t, c.Do(a.ctx(), "BEGIN")) // the end of a transaction would have the rest flushed
	a.await("the standby has part of a record", func() bool {
		must(t, c.Do(a.ctx(), "SELECT pg_logical_emit_message(false, 'test', repeat('x', 100000))"))
		time.Sleep(300 * time.Millisecond) // the WAL writer's turn
		return b.get("SELECT (pg_last_wal_receive_lsn() - '0/0') % 8192 = 0 AND pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn()") == "true"
	})
	must(t, a.Kill(a.ctx()))
	ctx, cancel := context.WithTimeout(b.ctx(), time.Minute)
	defer cancel()
	_, err = b.CatchUp(ctx)
	must(t, err)
	must(t, b.Promote(ctx, false))
	b.has(orders)
	if _, err := os.Stat(b.pg.data().Path(datadir.StandbyFile)); err == nil {
		t.Error("an open server has standby.signal: it would stop writing when one of its processes crashes")
	}
}

package postgresql

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

func heartbeat(number uint64) dbstate.Heartbeat {
	return dbstate.Heartbeat{Data: "shop1", Number: number}
}

// heartbeatInVain begins a heartbeat, and returns once its commit waits for the standby.
func (n *node) heartbeatInVain(ctx context.Context, number uint64) <-chan error {
	ended := make(chan error, 1)
	go func() { _, err := n.CommitHeartbeat(ctx, heartbeat(number)); ended <- err }()
	n.await("the heartbeat waits", func() bool { return n.Check(n.ctx()).Waiting == 1 })
	return ended
}

func (n *node) lastHeartbeat() dbstate.Heartbeat {
	n.t.Helper()
	h, err := n.LastHeartbeat(n.ctx())
	must(n.t, err)
	return h
}

func (n *node) received(position string) bool {
	n.t.Helper()
	has, err := n.HasReceived(n.ctx(), position)
	must(n.t, err)
	return has
}

// TestHeartbeat: it goes a client's way, and is in nobody's way.
func TestHeartbeat(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "log_statement = all")
	a.do("DROP SEQUENCE solevip.heartbeat") // an earlier release made none
	if h := a.lastHeartbeat(); h != (dbstate.Heartbeat{}) {
		t.Errorf("before the first heartbeat there is %v", h)
	}
	at, err := a.CommitHeartbeat(a.ctx(), heartbeat(1))
	must(t, err)
	if !b.received(at) {
		t.Error("a heartbeat is confirmed, and the standby lacks it")
	}
	b.await("it is applied", func() bool { return b.lastHeartbeat() == heartbeat(1) })
	if _, err := b.CommitHeartbeat(b.ctx(), heartbeat(2)); err == nil {
		t.Error("a closed server commits a heartbeat")
	}
	if log, _ := os.ReadFile(a.dir + "/log"); strings.Contains(string(log), "setval") {
		t.Error("heartbeats are in the server's log")
	}

	b.do("ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()")
	a.await("the standby is gone", func() bool { return len(a.check().Answering) == 0 })
	ended := a.heartbeatInVain(a.ctx(), 2)
	a.do("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
	if err := <-ended; !errors.Is(err, database.ErrUnconfirmed) {
		t.Errorf("a cancelled heartbeat ends with %v", err)
	}
	brief, giveUp := context.WithCancel(a.ctx())
	ended = a.heartbeatInVain(brief, 3)
	giveUp()
	<-ended
	a.await("a heartbeat that was given up waits no more", func() bool { s := a.Check(a.ctx()); return s.Up && s.Waiting == 0 })

	a.do("ALTER SYSTEM SET synchronous_commit = local", "SELECT pg_reload_conf()")
	a.await("commits don't wait", func() bool { s := a.Check(a.ctx()); return s.Up && !s.Waits })
	at, err = a.CommitHeartbeat(a.ctx(), heartbeat(4)) // it waits no more than a client's commit
	must(t, err)
	if b.received(at) {
		t.Error("the standby is away, and has received a heartbeat")
	}
	must(t, a.Fix(a.ctx()))

	ended = a.heartbeatInVain(a.ctx(), 5)
	copyID := a.check().Copy
	brief, giveUp = context.WithTimeout(a.ctx(), time.Second)
	defer giveUp()
	if err := a.Demote(brief, true); err == nil {
		t.Fatal("a planned move closes the primary, though its standby is away")
	}
	must(t, a.Demote(a.ctx(), false))
	if err := <-ended; err == nil {
		t.Error("a heartbeat is confirmed by the stop")
	}
	b.takeOver()
	at, err = b.CommitHeartbeat(b.ctx(), heartbeat(6))
	must(t, err)
	must(t, a.Start(a.ctx(), database.Replica))
	if a.received(at) {
		t.Error("the former primary has a heartbeat of the new one")
	}
	must(t, a.Follow(a.ctx(), b.peer, true))
	a.await("it has the new primary's heartbeat",
		func() bool { return a.received(at) && a.lastHeartbeat() == heartbeat(6) })
	if now := a.check().Copy; now != copyID || now == "" || now == b.check().Copy {
		t.Errorf("the copy was %q, and is %q after a rewind", copyID, now)
	}
}

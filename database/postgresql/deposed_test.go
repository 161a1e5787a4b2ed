package postgresql

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/test/kit/tier"
)

// The primary keeps running through two failovers, and a third member receives its waiting commits.
func TestTakeOverFromALivingPrimary(t *testing.T) {
	tier.Long(t)
	a, b := newPair(t)
	third := newNode(t, "c")
	must(t, third.Start(third.ctx(), database.Replica))
	must(t, third.Follow(third.ctx(), a.peer, false))
	orders := a.shop(2)
	orders.more(20)
	state, err := b.CatchUp(b.ctx())
	must(t, err)
	must(t, b.Kill(b.ctx()))
	must(t, b.Start(b.ctx(), database.Replica))
	if s := b.check(); s.Source.IsValid() {
		t.Fatalf("after a restart it replicates from %s", s.Source)
	}
	b.takeOver()
	late := a.shop(1)
	a.await("commits wait", func() bool { return a.Check(a.ctx()).Waiting == 3 })
	const count = "SELECT count(*) FROM public.orders"
	third.await("it has unacknowledged commits", func() bool {
		return third.get("SELECT ("+count+") > "+b.get(count)) == "true"
	})
	third.Expect(dbstate.Expected{Unfenced: true, Members: []dbstate.Peer{a.peer, b.peer}})
	if third.Follow(third.ctx(), b.peer, true) == nil || third.check().Connected {
		t.Error("it was compared while it replicated, or rewound without a known fork")
	}
	third.Expect(dbstate.Expected{Unfenced: true, Members: []dbstate.Peer{a.peer, b.peer}, Fork: state.Position})
	must(t, third.Follow(third.ctx(), b.peer, true))
	must(t, b.EnableSync(b.ctx(), third.peer))
	must(t, b.Kill(b.ctx()))
	third.takeOver()

	must(t, a.Demote(a.ctx(), false))
	third.has(orders)
	if late.stop(); late.count() > 0 {
		t.Error("the deposed primary has acknowledged commits")
	}
	must(t, a.Start(a.ctx(), database.Replica))
	must(t, a.Follow(a.ctx(), third.peer, true))
}

// pg_stat_wal_receiver doesn't show a receiver that is logging in on a frozen primary.
func TestCatchUpAwaitsAConnectingReceiver(t *testing.T) {
	tier.Long(t)
	a, b := newPair(t, "wal_retrieve_retry_interval = 100ms")
	must(t, a.conns.with(func(c *session, ctx context.Context) error {
		must(t, a.pg.postmaster().Signal(syscall.SIGSTOP))
		return c.Do(ctx, "SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
	})(a.ctx()))
	var startup local.Process
	b.await("the receiver is connecting", func() bool {
		connects := b.get("SELECT count(*) FROM pg_stat_activity WHERE wait_event ILIKE 'LibPQWalReceiverConnect'") == "1"
		f, err := b.conns.facts(b.ctx())
		startup = b.pg.kernel().Child(f.Activity["applier"])
		return err == nil && connects && f.Settled()
	})
	must(t, startup.Signal(syscall.SIGSTOP))
	brief, cancel := context.WithTimeout(b.ctx(), 2*time.Second)
	defer cancel()
	if _, err := b.CatchUp(brief); err == nil {
		t.Error("complete, although the receiver may yet connect and acknowledge")
	}
	must(t, startup.Signal(syscall.SIGCONT))
	b.takeOver()
}

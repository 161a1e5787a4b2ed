package mariadb

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

// The members connect from other addresses than their configured ones, with the account for all hosts.
func TestFormerStandbyIsShutOut(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a, b, c := newNode(t, "a", 1), newNode(t, "b", 2), newNode(t, "c", 3)
	ctx := a.ctx()
	for _, n := range []*node{a, b, c} {
		must(t, n.Start(ctx, database.Replica))
	}
	fromB, fromC := a.linkFrom("127.0.0.2").peer, a.linkFrom("127.0.0.3").peer
	both := []dbstate.Peer{b.peer, c.peer}
	expect := func(standby dbstate.Peer, may ...dbstate.Peer) {
		a.Expect(dbstate.Expected{Standby: standby, Members: both, MayAcknowledge: may})
	}
	answering := func(count int) {
		t.Helper()
		a.await("the right members acknowledge", func() bool {
			s := a.check()
			if slices.ContainsFunc(s.Problems, func(p dbstate.Problem) bool { return p.Breaks || p.Warns && p.Code == problem.ForeignReplica }) {
				t.Fatalf("%+v", s.Problems)
			}
			return len(s.Answering) == count && s.Unsure == ""
		})
	}
	refused := func(n *node) {
		t.Helper()
		n.await("its login is refused", func() bool {
			a.check()
			return slices.ContainsFunc(n.check().Problems, func(p dbstate.Problem) bool { return strings.Contains(p.Text, "is locked") })
		})
	}
	letIn := func() { a.await("the task has run", func() bool { return a.Upkeep(ctx, dbstate.LetMembersIn) == nil }) }
	locked := func(n *node, want string) {
		t.Helper()
		if got := n.get("SELECT GROUP_CONCAT(DISTINCT host) FROM mysql.user WHERE max_updates > 0"); got != want {
			t.Fatalf("%s has locked %q, want %q", n.peer.Node, got, want)
		}
	}
	expect(dbstate.Peer{}, both...)
	must(t, a.Promote(ctx, false))
	must(t, b.Follow(ctx, fromB, true))
	must(t, c.Follow(ctx, fromC, false))
	must(t, a.EnableSync(ctx, b.peer))
	expect(b.peer, b.peer)
	answering(1)

	t.Log("the standby freezes, and commits wait")
	frozen := b.host.Find()
	must(t, frozen.Signal(syscall.SIGSTOP))
	orders := a.shop(4)
	a.await("commits are stuck", func() bool { return len(a.check().Answering) == 0 })
	expect(dbstate.Peer{}, both...)
	must(t, c.Follow(ctx, fromC, true))
	answering(2)
	began := time.Now()
	must(t, a.EnableSync(ctx, c.peer))
	t.Log("the proof took", time.Since(began))
	orders.more(10)
	orders.stop()
	letIn() // the ledger has yet to name the standby
	locked(a, "127.0.0.2")

	t.Log("a new daemon keeps it out")
	a.upkeep.Stop()
	a.reload(dbstate.Expected{})
	expect(c.peer, both...)
	letIn()
	must(t, frozen.Signal(syscall.SIGCONT))
	refused(b)
	answering(1)
	locked(c, "")

	t.Log("it is let in as an asynchronous replica")
	followed := make(chan error, 1)
	go func() { followed <- b.Follow(ctx, fromB, false) }()
	b.await("it no longer acknowledges", func() bool { return !b.check().Acknowledges })
	expect(c.peer, c.peer)
	a.await("it follows", func() bool { a.check(); return len(followed) > 0 })
	must(t, <-followed)
	locked(a, "")

	t.Log("a late report costs no asynchronous connection")
	readers := a.awaitReaders(2)
	expect(c.peer, both...)
	a.probe.replicas.logins[b.name] = login{host: "127.0.0.2"}
	must(t, a.EnableSync(ctx, c.peer))
	if locked(a, "127.0.0.2"); !slices.Equal(a.readers(), readers) {
		t.Fatalf("the readers were %v, and are %v", readers, a.readers())
	}
	expect(c.peer, c.peer)
	letIn()
	expect(c.peer, both...)

	t.Log("a member that acknowledges beside the standby is evicted")
	must(t, b.Follow(ctx, fromB, true))
	refused(b)
	answering(1)

	t.Log("without a standby in the ledger, both acknowledge")
	expect(dbstate.Peer{}, both...)
	a.await("all are let in", func() bool { return !slices.Contains(a.check().Due, dbstate.LetMembersIn) })
	must(t, b.Follow(ctx, fromB, true))
	answering(2)
	_, err := a.CommitHeartbeat(ctx, dbstate.Heartbeat{Data: "shop", Number: 1})
	must(t, err)
	must(t, a.probe.db.withSession(ctx, func(backup *session) error {
		must(t, backup.Exec(ctx, "BACKUP STAGE START")) // a backup spends nearly all its time there
		must(t, a.EnableSync(ctx, b.peer))
		return backup.Exec(ctx, "BACKUP STAGE END")
	}))
	expect(b.peer, both...)
	refused(c)
	if err := c.Follow(ctx, fromC, true); err == nil || ctx.Err() != nil {
		t.Fatalf("a member that is shut out must give up by itself: %v", err)
	}

	t.Log("a former primary keeps no lock")
	must(t, a.Demote(ctx, true))
	_, err = b.CatchUp(ctx)
	must(t, err)
	must(t, b.Promote(ctx, false))
	must(t, a.Follow(ctx, b.peer, true))
	locked(a, "")
}

package mysql

import (
	"context"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

// The members connect from other addresses than their configured ones, with the account for all hosts.
func TestFormerStandbyIsShutOut(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a, b, c := newServer(t, ""), newServer(t, ""), newServer(t, "")
	ctx := a.ctx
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
	b.await("it is frozen", func() bool { return !b.Check(ctx).Up })
	ordered := a.order(1)
	a.await("commits are stuck", func() bool { return len(a.check().Answering) == 0 })
	expect(dbstate.Peer{}, both...)
	must(t, c.Follow(ctx, fromC, true))
	answering(2)
	began := time.Now()
	must(t, a.EnableSync(ctx, c.peer))
	t.Log("the proof took", time.Since(began))
	must(t, <-ordered)
	must(t, a.Upkeep(ctx, dbstate.LetMembersIn)) // the ledger has yet to name the standby
	locked(a, "127.0.0.2")

	t.Log("a new daemon keeps it out")
	a.upkeep.Stop()
	a.Stop()
	reloaded, failed := New(*a.o)
	must(t, failed)
	a.Server, a.db = reloaded, reloaded.probe.db
	expect(c.peer, both...)
	must(t, a.Upkeep(ctx, dbstate.LetMembersIn))
	must(t, frozen.Signal(syscall.SIGCONT))
	refused(b)
	answering(1)
	locked(c, "")

	t.Log("a backup is reported, and doesn't hinder a proof while the account is locked")
	a.probe.replicas.learn(b.peer, identity{"frozen", "127.0.0.2"})
	must(t, a.db.with(ctx, func(backup session, _ facts) error {
		must(t, backup.Exec(ctx, "LOCK INSTANCE FOR BACKUP"))
		if s := a.check(); s.Backup == "" {
			t.Errorf("%+v", s)
		}
		must(t, a.EnableSync(ctx, c.peer))
		return backup.Exec(ctx, "UNLOCK INSTANCE")
	}))

	t.Log("it is let in as an asynchronous replica")
	followed := make(chan error, 1)
	go func() { followed <- b.Follow(ctx, fromB, false) }()
	b.await("it no longer acknowledges", func() bool { return !b.check().Acknowledges })
	expect(c.peer, c.peer)
	a.await("it follows", func() bool { a.check(); return len(followed) > 0 })
	must(t, <-followed)
	locked(a, "")

	t.Log("without a standby in the ledger, both acknowledge")
	expect(dbstate.Peer{}, both...)
	a.await("all are let in", func() bool { return !slices.Contains(a.check().Due, dbstate.LetMembersIn) })
	must(t, b.Follow(ctx, fromB, true))
	answering(2)
	_, err := a.CommitHeartbeat(ctx, dbstate.Heartbeat{Data: "shop", Number: 1})
	must(t, err)
	must(t, a.EnableSync(ctx, b.peer))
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

// The thread that reads acknowledgements logs a read error when KILL closes a socket under it. It can
// also hang on that socket, and crash the server later.
func TestNoSocketIsClosedUnderTheAcknowledgementReader(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a, replicas := newServer(t, ""), []*node{newServer(t, ""), newServer(t, "")}
	links := []dbstate.Peer{a.linkFrom("127.0.0.2").peer, a.linkFrom("127.0.0.3").peer}
	ctx, both := a.ctx, []dbstate.Peer{replicas[0].peer, replicas[1].peer}
	must(t, a.Promote(ctx, false))
	var primary sync.WaitGroup
	defer primary.Wait()
	writing, stop := context.WithCancel(ctx)
	defer stop()
	defer func() { must(t, a.DisableSync(ctx)) }()
	primary.Go(func() {
		for n := 1; writing.Err() == nil; n++ {
			if err := <-a.order(n); err != nil {
				t.Error(err)
				return
			}
		}
	})
	var longest time.Duration
	for round := range 60 {
		next, former := round%2, 1-round%2
		a.Expect(dbstate.Expected{Members: both, MayAcknowledge: both})
		must(t, replicas[next].Follow(ctx, links[next], true))
		began := time.Now()
		must(t, a.EnableSync(ctx, both[next]))
		longest = max(longest, time.Since(began))
		a.Expect(dbstate.Expected{Standby: both[next], Members: both, MayAcknowledge: both[next : next+1]})
		must(t, replicas[former].db.with(ctx, func(c session, f facts) error { return c.setAcknowledging(ctx, f, false) }))
		must(t, a.Upkeep(ctx, dbstate.LetMembersIn))
	}
	stop()
	primary.Wait()
	began := time.Now()
	must(t, a.DisableSync(ctx))
	t.Logf("the longest proof took %v, and the switch to asynchronous commits %v", longest, time.Since(began))
	if n := a.get("SELECT COUNT(*) FROM performance_schema.error_log WHERE data LIKE '%MY-001158%'"); n != "0" {
		t.Errorf("the server logged %s read errors", n)
	}
}

package mariadb

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

// lockOrders blocks the replay of orders, as a report does, until the result is called.
func (n *node) lockOrders() (unlock func()) {
	db := n.client("app")
	_, err := db.Exec("LOCK TABLES shop.orders READ")
	must(n.t, err)
	return func() { db.Close() }
}

// startByHand restarts the server with none of solevip's options.
func (n *node) startByHand() {
	n.t.Helper()
	must(n.t, n.Kill(n.ctx()))
	must(n.t, tool.Control(n.ctx(), n.o.Control, "start", "--read-only=ON"))
	n.await("it answers", func() bool { return n.Check(n.ctx()).Up })
}

// restartDaemon replaces the driver with one that remembers nothing.
func (n *node) restartDaemon() {
	n.Server.Stop()
	s, err := New(*n.o)
	must(n.t, err)
	n.Server = s
}

// followUntilBlocked abandons a Follow when the applier waits for the lock of [node.lockOrders].
func (n *node) followUntilBlocked(primary *node, standby bool) {
	ctx, cancel := context.WithCancel(n.ctx())
	ended := make(chan error, 1)
	go func() { ended <- n.Follow(ctx, primary.peer, standby) }()
	n.await("the applier waits", func() bool {
		return n.get("SELECT COUNT(*) FROM information_schema.processlist WHERE state LIKE 'Waiting for table%'") == "1"
	})
	cancel()
	<-ended
}

// storeSource sets the source as release 0.4.0 left it when a refetch was interrupted.
func (n *node) storeSource(primary *node) {
	n.do("SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos",
		fmt.Sprintf(`CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = %d,
		MASTER_USER = 'copy', MASTER_PASSWORD = 'copy', MASTER_USE_GTID = slave_pos`, primary.peer.Address.Port()))
	primary.do("SET STATEMENT sql_log_bin = 0 FOR " +
		"GRANT REPLICATION SLAVE ON *.* TO copy@'127.0.0.1' IDENTIFIED BY 'copy'")
}

func (n *node) lacksCommits() bool {
	return slices.ContainsFunc(n.check().Problems, func(p dbstate.Problem) bool {
		return p.Code == problem.CommitsMissing && p.Gap && p.Breaks && p.Verb == "rebuild"
	})
}

func (n *node) awaitOrder(id int) {
	n.t.Helper()
	count := fmt.Sprint("SELECT COUNT(*) FROM shop.orders WHERE id = ", id)
	n.await("it has caught up", func() bool { return n.get(count) == "1" })
}

func TestAnInterruptedRefetchLosesNothing(t *testing.T) {
	tier.Long(t)
	blocked := func(standby bool, then func(a *node)) func(a, b *node) {
		return func(a, b *node) {
			defer a.lockOrders()()
			a.followUntilBlocked(b, standby)
			then(a)
		}
	}
	restart := func(a *node) {
		must(a.t, a.Kill(a.ctx()))
		must(a.t, a.Start(a.ctx(), database.Replica))
	}
	flush := func(a *node) { a.do("FLUSH PRIVILEGES") }
	for name, interrupt := range map[string]func(a, b *node){
		"the server is killed":         blocked(false, restart),
		"a standby is started by hand": blocked(true, (*node).startByHand),
		"the daemon is killed": blocked(false, func(a *node) {
			if a.restartDaemon(); a.check().Source.IsValid() {
				a.t.Error("the keeper would not finish the fetch")
			}
		}),
		"harmless transactions reuse the GTIDs":       func(a, _ *node) { flush(a); flush(a); flush(a) },
		"a harmless transaction comes in between":     blocked(false, flush),
		"a harmless transaction follows another kill": blocked(true, func(a *node) { restart(a); flush(a) }),
		"the server is killed right afterwards": func(a, b *node) {
			must(a.t, a.Follow(a.ctx(), b.peer, false))
			restart(a)
		},
		"an older release has stored the source": (*node).storeSource,
		"the primary changes": func(a, b *node) {
			c := newNode(a.t, "c", 3)
			must(a.t, c.Start(c.ctx(), database.Replica))
			must(a.t, c.Follow(c.ctx(), b.peer, false))
			c.awaitOrder(3)
			defer a.lockOrders()()
			a.followUntilBlocked(c, false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := cutPrimary(t)
			b.do("INSERT INTO shop.orders VALUES (3, 'next')")
			interrupt(a, b)
			must(t, a.Follow(a.ctx(), b.peer, false))
			b.do("INSERT INTO shop.orders VALUES (4, 'last')")
			a.awaitOrder(4)
			if got, id := a.orders(), a.get("SELECT @@global.server_id"); got != "1,2,3,4" || id != "1" {
				t.Fatalf("it has the orders %s, and the server_id %s", got, id)
			}
			a.do("FLUSH PRIVILEGES", "STOP SLAVE", "START SLAVE")
			a.await("the logs are compared", func() bool {
				a.check()
				a.probe.skips.mu.Lock()
				defer a.probe.skips.mu.Unlock()
				return a.probe.skips.done
			})
			if a.lacksCommits() {
				t.Fatalf("a complete copy is reported: %s", text(a.check()))
			}
		})
	}
}

func TestAPromotionEndsARefetch(t *testing.T) {
	tier.Long(t)
	a, b := cutPrimary(t)
	unlock := a.lockOrders()
	a.followUntilBlocked(b, false)
	unlock()
	_, err := a.CatchUp(a.ctx())
	must(t, err)
	must(t, a.Promote(a.ctx(), false))
	if got, id := a.orders(), a.get("SELECT @@global.server_id"); got != "1,2" || id != "1" {
		t.Fatalf("it has the orders %s, and the server_id %s", got, id)
	}
}

func TestASkippedCommitIsALastingProblem(t *testing.T) {
	tier.Long(t)
	for name, hide := range map[string][]string{
		"as it is":                      nil,
		"behind a harmless transaction": {"FLUSH BINARY LOGS", "FLUSH PRIVILEGES", "FLUSH BINARY LOGS"},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := cutPrimary(t)
			b.do("INSERT INTO shop.orders VALUES (3, 'next')")
			a.storeSource(b)
			a.do("START SLAVE")
			if a.awaitOrder(3); a.orders() != "1,3" {
				t.Fatalf("the server skips nothing: it has the orders %s", a.orders())
			}
			a.do(hide...)
			a.await("the skip is reported", a.lacksCommits)

			a.do("STOP SLAVE", "RESET SLAVE ALL", "RESET MASTER")
			a.startByHand()
			if a.restartDaemon(); !a.lacksCommits() {
				t.Fatal("the problem ends with a restart")
			}
			must(t, b.copyTo(a, 0))
			must(t, a.Follow(a.ctx(), b.peer, true))
			must(t, b.EnableSync(b.ctx(), a.peer))
			if a.lacksCommits() {
				t.Fatal("the problem outlasts a rebuild")
			}
		})
	}
}

package mariadb

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/test/kit/tier"
)

// startWithEmpty restarts a replica after a power cut that has emptied one of its files.
func (n *node) startWithEmpty(file string) {
	n.t.Helper()
	must(n.t, n.Kill(n.ctx()))
	must(n.t, os.Truncate(n.dir+"/data/"+file, 0))
	must(n.t, n.Start(n.ctx(), database.Replica))
}

func TestTornFilesDontCostTheOnlyCopy(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, tear := range map[string]func(b *node){
		"position": func(b *node) {
			must(b.t, b.Kill(b.ctx()))
			must(b.t, os.WriteFile(b.dir+"/data/"+positionFile, []byte("5\n./purged.000009\n4\n\n0\n0\n"), 0o600))
			must(b.t, b.Start(b.ctx(), database.Replica))
		},
		"source":          func(b *node) { b.startWithEmpty(sourceFile) },
		"stand-in source": func(b *node) { must(b.t, b.role.replayer.restartWithoutPosition(b.ctx())) },
	} {
		t.Run(name, func(t *testing.T) {
			a, b := newPair(t)
			pauseReplay(a, b)
			before := a.get("SELECT @@gtid_binlog_state")
			a.count(5)
			tear(b)
			a.crashAndStart(database.Primary) // it forgets the standby's session, which would block the reset
			a.do("RESET MASTER", "SET GLOBAL gtid_binlog_state = '"+before+"'")
			if err, errant := b.Follow(b.ctx(), a.peer, true), new(database.Errant); !errors.As(err, &errant) {
				t.Errorf("following a primary that has lost commits: %v", err)
			}
			if n := b.get("SELECT n FROM shop.counter"); n != "5" {
				t.Errorf("it has applied %s of 5 updates", n)
			}
		})
	}
}

func TestTailOfPreviousPrimaryIsDiscarded(t *testing.T) {
	tier.Long(t)
	a, b := newServers(t)
	c := newNode(t, "c", 3)
	must(t, c.Start(c.ctx(), database.Replica))
	must(t, c.Follow(c.ctx(), a.peer, false))
	pauseReplay(a, c)
	b.await("it has applied everything", func() bool {
		return b.get("SELECT @@gtid_slave_pos") == a.get("SELECT @@gtid_binlog_pos")
	})
	b.promoteAndCount()
	a.count(5)
	c.await("it has received the tail", func() bool { return c.check().Received == a.get("SELECT @@gtid_binlog_pos") })
	c.startWithEmpty(sourceFile)
	must(t, c.Follow(c.ctx(), b.peer, false))
	b.do("INSERT INTO shop.orders VALUES (1, 'next')")
	if c.awaitOrder(1); c.get("SELECT n FROM shop.counter") != "0" {
		t.Error("it has applied the tail")
	}
}

func TestFollowReadsOnlyTheEndOfTheRelayLog(t *testing.T) {
	tier.Long(t)
	a, b := newPair(t)
	pauseReplay(a, b)
	a.count(2)
	b.do("FLUSH RELAY LOGS")
	a.do("INSERT INTO shop.orders VALUES (1, 'last')")
	b.crashAndStart(database.Replica)
	f, err := b.probe.db.facts(b.ctx())
	must(t, err)
	paths, _, err := b.role.replayer.relayFiles(f)
	must(t, err)
	read := 0
	must(t, logfile.ReadRelayEnd(b.ctx(), b.o.Data, paths, nil, func(logfile.Transaction) { read++ }))
	must(t, b.Follow(b.ctx(), a.peer, true))
	if b.awaitOrder(1); read != 1 || b.role.replayer.whole.current != nil {
		t.Errorf("it has read %d transactions, or the whole log", read)
	}
}

func TestRestartedReplicaKeepsFilterAndOwnDomain(t *testing.T) {
	tier.Long(t)
	a, b := newServers(t)
	b.do("SET gtid_domain_id = 7", "CREATE DATABASE reports", "SET gtid_domain_id = 0")
	must(t, writeControl(b.dir, 2, int(b.peer.Address.Port()), "--replicate-ignore-db=other"))
	b.crashAndStart(database.Replica)
	must(t, b.Follow(b.ctx(), a.peer, false))
	a.do("INSERT INTO shop.orders VALUES (1, 'next')")
	b.awaitOrder(1)

	b.do("CREATE DATABASE errant") // in the primary's domain
	b.crashAndStart(database.Replica)
	if err, errant := b.Follow(b.ctx(), a.peer, false), new(database.Errant); !errors.As(err, &errant) {
		t.Errorf("following with an errant transaction: %v", err)
	}
}

func TestInterruptedReplayRestoresWorkers(t *testing.T) {
	tier.Long(t)
	a, b := newPair(t, "--slave-parallel-threads=4")
	pauseReplay(a, b)
	a.count(1)
	a.do("INSERT INTO shop.orders VALUES (1, 'a')")
	b.crashAndStart(database.Replica)
	unlock := b.lockOrders()
	ctx, cancel := context.WithCancel(b.ctx())
	done := make(chan error, 1)
	go func() {
		done <- b.probe.db.withSession(ctx, func(c *session) error { return b.role.replayer.replay(ctx, c) })
	}()
	b.await("the applier is blocked", func() bool { return b.get("SELECT n FROM shop.counter") == "1" })
	cancel()
	<-done
	unlock()
	b.restartDaemon()
	must(t, b.Follow(b.ctx(), a.peer, true))
	if n := b.get("SELECT @@slave_parallel_threads"); n != "4" {
		t.Errorf("slave_parallel_threads is %s", n)
	}
}

func TestDetachLeavesAReplicaThatReplicates(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, interrupt := range map[string]func(a, b *node){
		"it has restarted": func(a, b *node) {
			must(a.t, a.Follow(a.ctx(), b.peer, false))
			a.startWithEmpty(sourceFile)
			if _, err := a.Detach(a.ctx(), false); err == nil {
				a.t.Error("a replica that has lost its source is detached")
			}
			must(a.t, a.Follow(a.ctx(), b.peer, false))
			a.crashAndStart(database.Replica)
		},
		"its source leads to its own commits": (*node).storeSource,
		"a refetch is running": func(a, b *node) {
			defer a.lockOrders()()
			a.followUntilBlocked(b, false)
		},
		"a restart has interrupted a refetch": func(a, b *node) {
			defer a.lockOrders()()
			a.followUntilBlocked(b, false)
			a.crashAndStart(database.Replica)
		},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := cutPrimary(t)
			interrupt(a, b)
			a.restartDaemon()
			a.o.Settings = a.dir + "/" + settingsName
			a.detach(false)
			b.do("INSERT INTO shop.orders VALUES (3, 'next')")
			a.awaitOrder(3)
			if got, id := a.orders(), a.get("SELECT @@global.server_id"); got != "1,2,3" || id != "1" {
				t.Fatalf("it has the orders %s, and the server_id %s", got, id)
			}
		})
	}
}

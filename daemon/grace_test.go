package daemon_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/hook"
)

// db1 holds two groups, one of which is moved away. Its demote hook fails once.
func TestAHookThatFailsOnceCostsNoMachine(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.shared = []string{"web"}
		fails := true
		c.hook = func(_ context.Context, node, stage string, f hook.Facts) error {
			if node == "db1" && stage == "demote" && f.Group == "db" && fails {
				fails = false
				return errors.New("busy")
			}
			return nil
		}
		c.held()
		if _, err := c.ledger.apply(arbiter.Move{Node: "arb", Group: "db", Epoch: 1, To: "db2"}); err != nil {
			t.Fatal(err)
		}
		c.await("db2 binds db epoch 2", claim.DemotePause+interval)
		c.want("shots", c.tape.count("db2 shoots db1"), 0)
		c.want("holder of the other group", c.ledger.record().Groups["web"].Holder.Node, "db1")
	})
}

// It fails for good: then the suspect is fenced, though it beats.
func TestAHookThatFailsForGoodIsFenced(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = func(_ context.Context, node, stage string, f hook.Facts) error {
			if node == "db1" && stage == "demote" {
				return errors.New("busy")
			}
			return nil
		}
		c.held()
		if _, err := c.ledger.apply(arbiter.Move{Node: "arb", Group: "db", Epoch: 1, To: "db2"}); err != nil {
			t.Fatal(err)
		}
		c.await("db2 binds db epoch 2", 2*2*time.Second+claim.DemotePause+2*time.Second)
		c.want("shots", c.tape.count("db2 shoots db1"), 1)
	})
}

// The ledger comes back from a backup, and both machines are well.
func TestRestoredLedgerShootsNobodyWell(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.kill("db1")
		c.kill("db2")
		time.Sleep(takeover)
		c.ledger.mu.Lock()
		c.ledger.rec = arbiter.Restored(c.ledger.rec)
		c.ledger.mu.Unlock()
		c.start("db2") // its operator begins with this one
		time.Sleep(time.Second)
		c.start("db1")
		time.Sleep(2 * takeover)
		c.want("shots", c.tape.count("db2 shoots db1"), 0)
	})
}

// An import makes a holder without hooks the suspect, and an election delays its release.
func TestAnElectionCostsNoSuspectItsPower(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.alter = func(_ string, o *daemon.Options) { o.Groups[0].Demote = hook.Hook{} }
		c.held()
		began := c.now()
		c.machine["db1"].running.replica.set(leaderless)
		c.ledger.mu.Lock()
		c.ledger.rec = arbiter.Restored(c.ledger.rec)
		c.ledger.rec.Origin.ID = "imported"
		c.ledger.mu.Unlock()
		c.machine["db2"].running.replica.set(reachable)
		c.awaitFrom(began, "ledger db2: take", ttl)
		time.Sleep(ttl / 2)
		c.machine["db1"].running.replica.set(reachable)
		time.Sleep(2 * takeover)
		c.want("shots", c.tape.count("db2 shoots db1"), 0)
		c.want("db2 holds the group", c.upOn("db2"), true)
	})
}

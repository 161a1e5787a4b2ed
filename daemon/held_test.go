package daemon_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/hook"
)

// seen is what both members say of the group: who holds it, whether it is held, and the exit code of status.
func (c *cluster) seen() string {
	c.t.Helper()
	word := func(s api.Status) string {
		return fmt.Sprintf("%s %v %d", s.Groups[0].Holder, s.Groups[0].Held, s.ExitCode())
	}
	return word(c.status("db1")) + ", " + word(c.status("db2"))
}

// slow makes a stage's hook take a minute.
func slow(stage string) func(context.Context, string, string, hook.Facts) error {
	return func(ctx context.Context, _, at string, _ hook.Facts) error {
		if at == stage {
			select {
			case <-time.After(time.Minute):
			case <-ctx.Done():
			}
		}
		return nil
	}
}

func TestGroupIsNotHeldWhileItsHolderPromotes(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = slow("promote")
		c.start("db1", "db2")
		c.await("db1 promote db", 2*takeover)
		time.Sleep(10 * time.Second)
		c.want("while it promotes", c.seen(), "db1 false 2, db1 false 2")
		c.want("reason", c.db("db2").Reason, "db1 is taking over the group")
		c.want("warnings of adverts that are not heard", len(c.status("db2").Warnings), 0)
		c.await("db1 announces db", time.Minute)
		time.Sleep(interval / 2) // the news don't wait for the next beat
		c.want("when it is up", c.seen(), "db1 true 0, db1 true 0")
	})
}

func TestGroupIsNotHeldWhileItsFormerHolderDemotes(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.hook = slow("demote")
		c.held()
		r := c.machine["db1"].running.replica
		if err := c.maintenance(time.Hour); err != nil { // else db2 would fence it
			t.Fatal(err)
		}
		r.set(silent)
		c.await("db1 demote db", 2*ttl)
		r.set(reachable)
		time.Sleep(2 * interval)
		c.want("while it demotes", c.seen(), "db1 false 2, db1 false 2")
	})
}

func TestGroupIsNotHeldByAHolderThatIsSilent(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		if err := c.maintenance(time.Hour); err != nil {
			t.Fatal(err)
		}
		c.kill("db1")
		c.want("at first", c.db("db2").Held, true)
		time.Sleep(takeover + interval)
		c.want("after its time", c.db("db2").Held, false)
		c.want("by the ledger", c.db("db2").Holder, "db1")
	})
}

func TestNobodyIsSaidToHoldAGroupWithoutAQuorum(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.want("with a quorum", c.seen(), "db1 true 0, db1 true 0")
		for _, m := range c.machine {
			m.running.replica.set(silent)
		}
		time.Sleep(30 * time.Second)
		c.want("addresses up", c.upOn("db1") || c.upOn("db2"), false)
		c.want("without one", c.seen(), "db1 false 1, db1 false 1")
	})
}

func TestARestartedDaemonGoesOnHoldingForOthers(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.kill("db1")
		time.Sleep(interval)
		c.start("db1")
		time.Sleep(interval / 2)
		c.want("right after it registered", c.seen(), "db1 true 0, db1 true 0")
	})
}

package daemon_test

import (
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon"
)

// renamedOn gives the group another name in the file of some nodes.
func (c *cluster) renamedOn(nodes ...string) {
	c.alter = func(node string, o *daemon.Options) {
		for _, n := range nodes {
			if node == n {
				o.Groups[0].Name = "database"
			}
		}
	}
}

// While the file was changed on one node only, that node shows who has the addresses, and under
// which name.
func TestStatusKnowsAGroupByItsFormerName(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.renamedOn("db2")
		c.start("db1")
		c.await("db1 announces db", 3*takeover)
		c.start("db2")
		time.Sleep(2 * interval)
		s := c.status("db2")
		g := s.Groups[0]
		c.want("name", g.Name, "database")
		c.want("known as", g.KnownAs, "db")
		c.want("holder", g.Holder, "db1")
		c.want("held", g.Held, true)
		c.want("exit code", s.ExitCode(), api.ExitHeld)
		c.want("reason", g.Reason, "db1 holds the group under the name db, and renews its lease")
	})
}

// The file is changed on one node after the other, the backup first. The address moves once, by an
// ordinary release.
func TestAGroupIsRenamedNodeByNode(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		if err := c.stop("db2"); err != nil {
			t.Fatal(err)
		}
		c.renamedOn("db1", "db2")
		c.start("db2")
		time.Sleep(2 * takeover)
		c.want("taken while db1 has it", c.tape.count("db2 binds"), 0)
		from := c.now()
		if err := c.stop("db1"); err != nil {
			t.Fatal(err)
		}
		c.awaitFrom(from, "db2 binds database epoch 2", 2*interval)
		c.start("db1")
		time.Sleep(2 * takeover)
		c.want("fences", c.tape.count("is cut off"), 0)
		c.want("holder", c.status("db1").Groups[0].Holder, "db2")
	})
}

// The holder is killed, and started with the new name after its lease. It gives the former name
// back, and the other node waits for that.
func TestAGroupIsRenamedAfterACrash(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.start("db1")
		c.await("db1 announces db", 3*takeover)
		c.kill("db1")
		time.Sleep(takeover)
		c.renamedOn("db1", "db2")
		c.start("db1")
		c.await("db1 demote database", takeover)
		c.awaitFrom(0, "db1 binds database epoch 2", 3*takeover)
	})
}

// A reload adds an address. It comes up, and is announced, once the ledger has it; the group stays
// where it is.
func TestAReloadAddsAnAddress(t *testing.T) {
	story(t, func(t *testing.T, c *cluster) {
		c.held()
		c.alter = func(_ string, o *daemon.Options) { o.Groups[0].Unique = append(o.Groups[0].Unique, "10.0.0.101") }
		from := c.now()
		c.replace("db1")
		recorded := c.awaitFrom(from, "ledger db1: assign 10.0.0.100 10.0.0.101 to db", 2*interval)
		c.awaitFrom(recorded, "db1 announces db", 2*interval)
		c.want("epoch", c.db("db1").Epoch, uint64(1))
		c.want("reason", c.db("db1").Reason, "holding")
		c.want("times that it came up", len(c.machine["db1"].kernel.history()), 1)
	})
}

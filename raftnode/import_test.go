package raftnode

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// imported ends a cluster with a holder, and starts a again with an imported ledger.
func imported(t *testing.T, c *cluster) arbiter.Record {
	t.Helper()
	c.startAll()
	c.leader()
	for _, name := range []string{"a", "b", "c"} {
		c.propose(arbiter.Register{Boot: boot(name)})
	}
	backup := c.propose(arbiter.Take{Group: "mysql", Boot: boot("b"), Protection: arbiter.ProtectFence})
	for _, name := range []string{"a", "b", "c"} {
		c.stop(name)
	}
	former, err := Import(filepath.Join(c.dir, "a"), "a", "orders", arbiter.Restored(backup), nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(former, "raft.db")); err != nil {
		t.Errorf("the former disk: %v", err)
	}
	c.start("a")
	return backup
}

func TestAnImportedLedgerActsWithAMajorityOfTheFile(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		backup := imported(t, c)
		time.Sleep(20 * time.Second)
		if s := c.nodes["a"].Status(); s.State != Leader || s.Quorum || !strings.Contains(s.Problem, "accepts no changes until 2 of the configured nodes have joined") {
			t.Errorf("alone: %+v", s)
		}
		if _, err := c.try(arbiter.Register{Boot: boot("a")}, 5*time.Second); err == nil {
			t.Error("it agreed alone")
		}
		c.startEmpty("b")
		c.until("b waits", 10*time.Second, func() bool { return c.nodes["b"].Status().State == Unlisted })
		if m, err := c.add("b", "b"); err != nil || len(m.Voters) != 2 {
			t.Fatalf("%+v, %v", m, err)
		}
		got := c.propose(arbiter.Renew{Boot: boot("b")})
		g := got.Groups["mysql"]
		if g.Epoch != 1+1<<32 || !g.Holder.IsZero() || g.Suspect != boot("b") || got.Index <= backup.Index {
			t.Errorf("the restored ledger is %+v", got)
		}
	})
}

// The others may come back with the disks of the former ledger: they have a majority there, and the
// imported one has none.
func TestAnImportedLedgerDoesNotActBesideTheFormer(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		imported(t, c)
		c.start("b", "c")
		c.propose(arbiter.Renew{Boot: boot("b")})
		time.Sleep(20 * time.Second)
		if _, err := c.try(arbiter.Renew{Boot: boot("a")}, 5*time.Second); err == nil {
			t.Error("two ledgers act")
		}
		if _, err := c.add("a", "b"); err == nil {
			t.Error("a disk of another ledger was added")
		}
	})
}

// startEmpty starts a node without its former disk.
func (c *cluster) startEmpty(name string) {
	c.t.Helper()
	if err := os.RemoveAll(filepath.Join(c.dir, name)); err != nil {
		c.t.Fatal(err)
	}
	c.start(name)
}

// importedWithTwo is an imported ledger in which a and b vote, and which has agreed to a command.
func importedWithTwo(t *testing.T, c *cluster) {
	t.Helper()
	imported(t, c)
	c.startEmpty("b")
	c.until("b waits", 10*time.Second, func() bool { return c.nodes["b"].Status().State == Unlisted })
	if _, err := c.add("a", "b"); err != nil {
		t.Fatal(err)
	}
	c.propose(arbiter.Renew{Boot: boot("b")})
}

// Two voters are no majority of a file with six nodes.
func TestAnImportedLedgerThatActedOnceIsAnOrdinaryOne(t *testing.T) {
	for name, meanwhile := range map[string]func(*testing.T, *cluster){
		"with its log": func(*testing.T, *cluster) {},
		"with a snapshot of all its commands": func(_ *testing.T, c *cluster) {
			c.snapshotAll()
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T, c *cluster) {
				importedWithTwo(t, c)
				meanwhile(t, c)
				c.stop("a")
				c.stop("b")
				for _, name := range []string{"d", "e", "f"} {
					c.list(name)
				}
				c.start("a", "b")
				c.propose(arbiter.Renew{Boot: boot("a")})
				c.rollingRestart() // each leads once
				c.propose(arbiter.Renew{Boot: boot("b")})
			})
		})
	}
}

func TestASnapshotDoesNotEndTheWaitOfAnImportedLedger(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		imported(t, c)
		if _, err := c.nodes["a"].Read(t.Context()); err != nil { // a read is an entry of the log
			t.Fatal(err)
		}
		_ = c.nodes["a"].state.Raft().Snapshot().Error() // what counts is what the ledger does afterwards
		if _, err := c.try(arbiter.Register{Boot: boot("a")}, 5*time.Second); err == nil {
			t.Error("it agreed alone")
		}
	})
}

func TestInvitedNodesJoinAnImportedLedgerByThemselves(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		_, err := Import(filepath.Join(c.dir, "a"), "a", "orders", arbiter.Record{Index: 7}, []string{"b", "c"})
		if err != nil {
			t.Fatal(err)
		}
		c.start("a")
		if _, err := c.try(arbiter.Register{Boot: boot("a")}, 10*time.Second); err == nil {
			t.Error("it agreed alone")
		}
		if records, err := Peek(t.Context(), c.options("b"), ""); err != nil || len(records) != 1 || records[0].Index != 8 {
			t.Errorf("b peeks at %+v, %v", records, err)
		}
		for _, name := range []string{"b", "c"} {
			time.Sleep(time.Minute)
			c.start(name)
			c.until(name+" votes", 10*time.Second, func() bool { return c.nodes[name].Status().Admitted })
			c.propose(arbiter.Register{Boot: boot(name)})
		}
		if s := c.nodes["c"].Status(); len(s.Voters) != 3 || len(s.Disagreements) > 0 {
			t.Errorf("in the end: %+v", s)
		}
		if _, err := c.remove("a", "c"); err != nil {
			t.Fatal(err)
		}
		c.stop("c")
		if cluster, err := ClusterOf(filepath.Join(c.dir, "c")); cluster != "orders" || err != nil {
			t.Errorf("c's disk is of cluster %q, %v", cluster, err)
		}
		c.startEmpty("c")
		time.Sleep(time.Minute)
		if s := c.nodes["c"].Status(); s.State != Unlisted {
			t.Errorf("a removed node came back: %+v", s)
		}
	})
}

// A node with an empty disk talks to the nodes of both ledgers, until it has joined the imported one.
func TestTwoLedgersStayApartWhileNodesMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c", "d", "e")
		defer c.stopAll()
		c.startAll()
		c.leader()
		sealed := c.propose(arbiter.Register{Boot: boot("e")})
		left := c.nodes["e"].Status().Ledger
		c.tuneup = func(o *Options) { o.Left = left }
		c.stop("a")
		next := arbiter.Record{Index: sealed.Index + 1e6, Version: 3, Origin: arbiter.Origin{ID: "i1"}}
		if _, err := Import(filepath.Join(c.dir, "a"), "a", "orders", next, []string{"b", "c", "d", "e"}); err != nil {
			t.Fatal(err)
		}
		for i, name := range []string{"b", "c", "d"} {
			c.stop(name)
			c.startEmpty(name)
			if i == 0 { // at first only the former ledger has a leader
				time.Sleep(5 * time.Second)
				c.start("a")
			}
			c.until(name+" votes", 30*time.Second, func() bool { return c.nodes[name].Status().Admitted })
			if got := c.nodes[name].Status().Ledger; got == left {
				t.Fatalf("%s is back in the ledger that it has left", name)
			}
		}
		c.stop("a") // so that a node leads that e was connected to
		c.propose(arbiter.Register{Boot: boot("b"), Knows: 3})
		if r, err := c.try(arbiter.Register{Boot: boot("e"), Knows: 3}, 10*time.Second); err == nil {
			t.Errorf("e acts in a ledger that its disk is no part of: %+v", r.Origin)
		}
	})
}

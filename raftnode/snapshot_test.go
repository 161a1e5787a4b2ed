package raftnode

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/engine"
	"github.com/solevip/solevip/raftnode/internal/proposal"
)

// Nodes beat for ever, so the log must not grow for ever: with the thresholds that a node runs with,
// only smaller.
func TestTheLogStaysBoundedAndSurvivesARestart(t *testing.T) {
	const threshold, trailing = 64, 32
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		for _, n := range c.nodes {
			c.until("a part in the ledger", 10*time.Second, func() bool { return n.state.Raft() != nil })
			rc := n.state.Raft().ReloadableConfig()
			rc.SnapshotThreshold, rc.TrailingLogs, rc.SnapshotInterval = threshold, trailing, time.Second
			if err := n.state.Raft().ReloadConfig(rc); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * engine.SnapshotEvery) // the new interval counts when the former has ended
		var last arbiter.Record
		for _, name := range []string{"a", "b", "c"} {
			last = c.propose(arbiter.Register{Boot: boot(name)})
		}
		const most = threshold + trailing + 40 // the beats of two snapshot intervals come on top
		for i := range 400 {
			last = c.propose(arbiter.Renew{Boot: boot("a")})
			time.Sleep(100 * time.Millisecond)
			for name, n := range c.nodes {
				first, err := n.store.Storage().FirstIndex()
				if err != nil {
					t.Fatal(err)
				}
				if kept := n.state.Raft().LastIndex() - first + 1; kept > most {
					t.Fatalf("after %d beats %s keeps %d entries", i, name, kept)
				}
			}
		}
		for name, n := range c.nodes {
			snaps, err := n.store.Snapshots().List()
			if err != nil || len(snaps) == 0 || len(snaps) > disk.KeepSnapshots {
				t.Errorf("%s has %d snapshots (%v)", name, len(snaps), err)
			}
		}
		for _, name := range []string{"a", "b", "c"} {
			c.crash(name)
		}
		c.startSettled()
		got := c.propose(arbiter.Renew{Boot: boot("a")})
		if want := last.Nodes["a"].Renewals + 1; got.Nodes["a"].Renewals != want {
			t.Errorf("after a restart of all the beat is %d, not %d", got.Nodes["a"].Renewals, want)
		}
		if diff := cmp.Diff(last.Nodes["b"], got.Nodes["b"]); diff != "" {
			t.Error(diff)
		}
	})
}

// A snapshot from the leader leaves a gap in the log, between what the node had before and what
// came after. A leader of an earlier release puts no notes there.
func TestANodeThatWasSentASnapshotStartsAgain(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.tuneup = func(o *Options) {
			o.disk = func(s storage) storage { return tap{s, func(l *raft.Log) { l.Extensions = nil }} }
		}
		c.startAll()
		leader, away := c.leader(), c.follower()
		c.propose(arbiter.Register{Boot: boot(leader)})
		c.crash(away)
		c.propose(arbiter.Renew{Boot: boot(leader)})
		c.propose(arbiter.Renew{Boot: boot(leader)})
		c.snapshotAll()
		for range 2 {
			c.start(away)
			last := c.propose(arbiter.Renew{Boot: boot(leader)})
			c.until("it has the ledger", 5*time.Second, func() bool { return c.nodes[away].machine.Own().Index >= last.Index })
			c.stop(away)
		}
	})
}

// hasTheLedger expects a node's own replica to apply a new entry soon.
func (c *cluster) hasTheLedger(name string) {
	c.t.Helper()
	last := c.propose(arbiter.Register{Boot: boot(c.leader())})
	c.until(name+" with the ledger", 5*time.Second, func() bool { return c.nodes[name].machine.Own().Index >= last.Index })
}

// The first append after a snapshot takes so long that the leader sends it again. The entry before
// it is in the snapshot, and not in the follower's log.
func TestAnAppendAfterASnapshotCanBeRepeated(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		leader, away := c.leader(), c.follower()
		c.members(leader)
		c.crash(away)
		c.renewFor(leader, c.ttl)
		snapshotNow(t, c.nodes[leader])
		next := c.nodes[leader].state.Raft().LastIndex() + 1
		c.renewFor(leader, c.ttl)
		c.tuneup = func(o *Options) {
			o.disk = func(s storage) storage {
				return tap{s, func(l *raft.Log) {
					if l.Index == next {
						time.Sleep(stallLimit * 8 / 10)
					}
				}}
			}
		}
		c.start(away)
		time.Sleep(2 * stallLimit)
		c.hasTheLedger(away)
	})
}

// A former leader has entries that were never agreed, and is sent a snapshot in their place. They
// must not keep it from following (hashicorp/raft issue 697), and it must never send them to
// another node.
func TestASnapshotReplacesEntriesThatWereNotAgreed(t *testing.T) {
	for name, row := range map[string]struct {
		stray   int
		agreed  int // entries of the next leader up to its snapshot: its first, and beats
		restart bool
	}{
		"they end before the snapshot": {stray: engine.MaxAppend, agreed: engine.MaxAppend + 2},
		"they end with it":             {stray: 4, agreed: 4},
		"they go beyond it":            {stray: 9, agreed: 4},
		"the node is restarted":        {stray: 9, agreed: 4, restart: true},
	} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T, c *cluster) {
				c.startSettled()
				former, beater := c.leader(), c.follower()
				time.Sleep(c.ttl) // all have made their first read
				c.members(beater)
				c.isolate(former)
				stray := entry(t, 0, in(proposal.Own, arbiter.Register{Boot: boot("stray")})).Data
				for range row.stray {
					c.nodes[former].state.Raft().Apply(stray, 0)
				}
				third := other(c, former, beater)
				for range row.agreed - 1 {
					c.propose(arbiter.Renew{Boot: boot(beater)})
				}
				snapshotNow(t, c.nodes[beater])
				snapshotNow(t, c.nodes[third])
				c.net.Heal()
				c.hasTheLedger(former)
				if row.restart {
					c.crash(former)
					c.start(former)
				}

				c.until("the former leader leading", 10*time.Second, func() bool {
					c.nodes[c.leader()].TransferLeadership(t.Context(), former)
					return c.leader() == former
				})
				c.crash(third)
				if err := os.RemoveAll(filepath.Join(c.dir, third)); err != nil {
					t.Fatal(err)
				}
				c.tuneup = func(o *Options) {
					o.disk = func(s storage) storage {
						return tap{s, func(l *raft.Log) {
							if bytes.Equal(l.Data, stray) {
								t.Errorf("entry %d was never agreed, and is sent to a new disk", l.Index)
							}
						}}
					}
				}
				c.start(third)
				c.until("the new disk votes", 10*time.Second, func() bool { return c.nodes[third].Status().Admitted })
				c.hasTheLedger(third)
			})
		})
	}
}

// A member's log is locked in its memory.
func TestAnIdleClustersLogStaysShort(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.propose(arbiter.Register{Boot: boot("a")})
		for range 1100 {
			c.propose(arbiter.Renew{Boot: boot("a")})
		}
		time.Sleep(2*engine.SnapshotEvery + time.Second)
		for name, n := range c.nodes {
			if snaps, err := n.store.Snapshots().List(); len(snaps) == 0 {
				t.Errorf("%s has no snapshot after the beats of five minutes (%v)", name, err)
			}
		}
	})
}

package raftnode

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/raftnode/internal/disk"
)

func TestTwoOfThreeFormNoLedger(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.start("a", "b")
		time.Sleep(time.Minute)
		for _, name := range []string{"a", "b"} {
			s := c.nodes[name].Status()
			if s.State != Forming || s.Quorum || s.Ledger != "" || !strings.Contains(s.Problem, "waiting for c") {
				t.Errorf("%s without c: %+v", name, s)
			}
		}
		if _, err := c.try(arbiter.Register{Boot: boot("a")}, time.Second); err == nil {
			t.Error("a proposal was agreed without a ledger")
		}
		c.start("c")
		c.propose(arbiter.Register{Boot: boot("a")})
		ledgers := map[string]bool{}
		for _, n := range c.nodes {
			ledgers[n.Status().Ledger] = true
		}
		if len(ledgers) != 1 || ledgers[""] {
			t.Errorf("ledgers %v: one is wanted", ledgers)
		}
	})
}

// A node that pledged keeps its word even when a peer comes back with another disk, so no two
// nodes can form different ledgers.
func TestADiskReplacedWhileFormingStopsTheForming(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		// All three had pledged when the power failed, and c's disk didn't survive it.
		stores := map[string]*disk.Store{}
		var ids []string
		for _, name := range []string{"a", "b", "c"} {
			s, err := disk.Open(filepath.Join(c.dir, name), name, "orders", c.log)
			if err != nil {
				t.Fatal(err)
			}
			stores[name], ids = s, append(ids, string(s.ID()))
		}
		for _, s := range stores {
			if err := errors.Join(s.SetPledge(ids), s.Close()); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.RemoveAll(filepath.Join(c.dir, "c")); err != nil {
			t.Fatal(err)
		}
		c.startAll()
		time.Sleep(time.Minute)
		for name, n := range c.nodes {
			if s := n.Status(); s.Ledger != "" || s.State != Forming {
				t.Errorf("%s: %+v", name, s)
			}
		}
		if p := c.nodes["a"].Status().Problem; !strings.Contains(p, "move the raft directory away") {
			t.Errorf("no way out is told: %q", p)
		}
		for _, name := range []string{"a", "b", "c"} {
			c.stop(name)
			if err := os.RemoveAll(filepath.Join(c.dir, name, "raft")); err != nil {
				t.Fatal(err)
			}
		}
		c.startAll()
		c.propose(arbiter.Register{Boot: boot("c")})
	})
}

func TestFormingResumesAfterAPowerCut(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.until("a ledger at a", time.Second, func() bool { return c.nodes["a"].state.Raft() != nil })
		for _, name := range []string{"a", "b", "c"} {
			c.crash(name)
		}
		c.startAll()
		c.propose(arbiter.Register{Boot: boot("b")})
	})
}

// A Raft that outlived Close would go on with a store that is closed.
func TestCloseStopsARaftThatIsJustStarting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a")
		defer c.stopAll()
		hang := make(chan struct{})
		c.tuneup = func(o *Options) { o.disk = func(s storage) storage { return &sickDisk{storage: s, hang: hang} } }
		c.start("a")
		n := c.nodes["a"]
		synctest.Wait() // Raft saves its term before the node knows of it
		time.AfterFunc(time.Millisecond, func() { close(hang) })
		c.stop("a")
		if state := n.state.Raft().State(); state != raft.Shutdown {
			t.Errorf("after Close, Raft is a %v", state)
		}
	})
}

// A peer joins the ledger that an introduction names. Without an id it would not notice the disk of
// another cluster, and would pass the empty id on to every disk that it admits.
func TestAnIntroductionWithServersNamesTheLedger(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		var n *Node
		var once sync.Once
		// The warning about an unreadable pledge comes halfway through the answer.
		c.log = slog.New(slog.NewTextHandler(onWrite(func(line []byte) {
			if bytes.Contains(line, []byte("ledger disk")) {
				once.Do(func() {
					n.state.SetLedger("0123456789abcdef")
					if err := n.engine.Start([]string{string(n.store.ID()), "b/disk"}); err != nil {
						t.Error(err)
					}
				})
			}
		}), nil))
		c.start("a")
		n = c.nodes["a"]
		if err := n.store.Storage().Set([]byte("solevip/pledge"), []byte("{")); err != nil {
			t.Fatal(err)
		}
		if a := n.describe(); n.state.Raft() == nil || len(a.Servers) > 0 && a.Ledger == "" {
			t.Errorf("%+v, with Raft %v", a, n.state.Raft())
		}
	})
}

// onWrite is a writer that calls a function.
type onWrite func([]byte)

func (f onWrite) Write(b []byte) (int, error) { f(b); return len(b), nil }

func TestFilesThatDifferFormNoLedger(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.start("a", "b")
		c.peers = append(c.peers, Peer{Name: "d", Address: "d:7420"})
		c.start("c")
		time.Sleep(10 * time.Second)
		if s := c.nodes["a"].Status(); s.Ledger != "" || !strings.Contains(s.Problem, "use the same configuration on every node") {
			t.Errorf("a: %+v", s)
		}
	})
}

func TestALostDiskIsReadmittedAndDoesNotVoteBefore(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		leader, lost := c.leader(), c.follower()
		c.propose(arbiter.Register{Boot: boot(leader)})
		old := c.nodes[lost].Status().Disk
		c.crash(lost)
		third := other(c, leader, lost)
		c.crash(third)
		if err := os.RemoveAll(filepath.Join(c.dir, lost)); err != nil {
			t.Fatal(err)
		}
		// With the third away, the old leader and a forgetful voter must not make a quorum.
		c.start(lost)
		time.Sleep(20 * time.Second)
		s := c.nodes[lost].Status()
		if s.State != Lost || s.Admitted || s.Quorum || !strings.Contains(s.Problem, "a new Raft state directory") {
			t.Errorf("without a majority of the others: %+v", s)
		}
		if r, err := c.try(arbiter.Renew{Boot: boot(leader)}, time.Second); err == nil {
			t.Errorf("a voter without its disk was counted: %v", r)
		}

		c.start(third)
		last := c.propose(arbiter.Renew{Boot: boot(leader)})
		if m, err := c.add(third, lost); err != nil || m.Changed { // who asks for its vote learns when it has it
			t.Errorf("%+v, %v", m, err)
		}
		vote := raft.Server{Suffrage: raft.Voter, ID: c.nodes[lost].store.ID(), Address: raft.ServerAddress(c.nodes[lost].store.ID())}
		if s := c.nodes[c.leader()].state.Raft().GetConfiguration().Configuration().Servers; !slices.Contains(s, vote) {
			t.Errorf("%s was said to vote again, and the servers are %v", lost, s)
		}
		c.until("the lost node a voter again", 10*time.Second, func() bool {
			s := c.nodes[lost].Status()
			return s.Admitted && s.State == Follower && s.Problem == ""
		})
		s = c.nodes[lost].Status()
		if s.Disk == old {
			t.Errorf("the new disk has the old id %s", old)
		}
		for name, n := range c.nodes {
			if v := n.Status().Voters; !slices.Equal(v, []string{"a", "b", "c"}) {
				t.Errorf("%s knows the voters %v", name, v)
			}
			for _, srv := range n.state.Raft().GetConfiguration().Configuration().Servers {
				if string(srv.ID) == old {
					t.Errorf("%s still lists the lost disk", name)
				}
			}
		}
		// It counts again, and has the ledger.
		c.crash(third)
		got := c.propose(arbiter.Renew{Boot: boot(leader)})
		if got.Nodes[leader].Renewals != last.Nodes[leader].Renewals+1 {
			t.Errorf("beat %d after %d", got.Nodes[leader].Renewals, last.Nodes[leader].Renewals)
		}
		c.until("the ledger on the new disk", time.Second, func() bool {
			return cmp.Equal(c.nodes[lost].machine.Own(), got)
		})
	})
}

func TestADiskOfAnotherClusterIsToldApart(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		c.propose(arbiter.Register{Boot: boot("a")})
		c.crash("a")
		s, err := disk.Open(filepath.Join(c.dir, "a"), "a", "orders", c.log)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.SetLedger("0123456789abcdef"); err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		c.start("a")
		c.until("the mix-up told", 10*time.Second, func() bool {
			return strings.Contains(c.nodes["a"].Status().Problem, "in different Raft clusters")
		})
		c.propose(arbiter.Register{Boot: boot("b")})
	})
}

// snapshotNow makes a node write a snapshot and forget the log before it.
func snapshotNow(t testing.TB, n *Node) {
	t.Helper()
	newest, _ := n.feed.Record()
	for n.machine.Own().Index < newest.Index { // its own log learns of a commit later than it does
		time.Sleep(time.Millisecond)
	}
	r := n.state.Raft()
	rc := r.ReloadableConfig()
	rc.TrailingLogs = 1
	if err := r.ReloadConfig(rc); err != nil {
		t.Fatal(err)
	}
	if err := r.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
}

// snapshotAll calls snapshotNow for every node, once all have applied the same commands. A node
// that lags would be sent the leader's snapshot, and then have nothing for one of its own.
func (c *cluster) snapshotAll() {
	c.t.Helper()
	last := c.nodes[c.leader()].machine.Own().Index
	for _, n := range c.nodes {
		c.until("all entries everywhere", time.Second, func() bool { return n.machine.Own().Index == last })
	}
	for _, n := range c.nodes {
		snapshotNow(c.t, n)
	}
}

func TestSnapshotsRestoreANodeAndFeedANewDisk(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		leader, lost := c.leader(), c.follower()
		c.propose(arbiter.Register{Boot: boot(leader)})
		var last arbiter.Record
		for range 20 {
			last = c.propose(arbiter.Renew{Boot: boot(leader)})
		}
		c.snapshotAll()
		c.crash(lost)
		if err := os.RemoveAll(filepath.Join(c.dir, lost)); err != nil {
			t.Fatal(err)
		}
		c.start(lost)
		c.until("the new disk admitted", 10*time.Second, func() bool { return c.nodes[lost].Status().Admitted })
		if got := c.nodes[lost].machine.Own(); got.Nodes[leader] != last.Nodes[leader] {
			t.Errorf("from a snapshot came %+v, not %+v", got, last)
		}

		c.crash(leader)
		c.start(leader)
		c.leader()
		got := c.propose(arbiter.Renew{Boot: boot(leader)})
		if want := last.Nodes[leader].Renewals + 1; got.Nodes[leader].Renewals != want {
			t.Errorf("after a restart from a snapshot the beat is %d, not %d", got.Nodes[leader].Renewals, want)
		}
	})
}

func TestALogWithoutItsSnapshotIsRefused(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		name := c.follower()
		c.propose(arbiter.Register{Boot: boot(name)})
		for range 5 {
			c.propose(arbiter.Renew{Boot: boot(name)})
		}
		snapshotNow(t, c.nodes[name])
		c.crash(name)
		if err := os.RemoveAll(filepath.Join(c.dir, name, "raft", "snapshots")); err != nil {
			t.Fatal(err)
		}
		_, err := Start(context.Background(), c.options(name))
		if err == nil || !strings.Contains(err.Error(), "snapshot before it is missing") || !strings.Contains(err.Error(), "move that directory away") {
			t.Errorf("start without the snapshot: %v", err)
		}
	})
}

// A raft id is a name and a disk; a stream meant for a former disk is not for the new one.
func TestAStreamForAFormerDiskIsRefused(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		leader, other := c.leader(), c.follower()
		conn, err := c.nodes[leader].port.Dial(t.Context(), wire.KindRaft, other+"/former")
		if err == nil {
			conn.Close()
			t.Fatal("a stream to a former disk was accepted")
		}
		if !strings.Contains(err.Error(), "not "+other+"/former") {
			t.Error(err)
		}
	})
}

func TestProblemsHaveCodesAndNameAPeerOnce(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startSettled()
		c.stop("b")
		c.stop("c")
		time.Sleep(5 * time.Second)
		s := c.nodes["a"].Status()
		if len(s.Problems) != 1 || s.Problems[0].Code != problem.NoQuorum || s.Problems[0].String() != s.Problem || s.Problems[0].Remedy == "" {
			t.Fatalf("%#v", s.Problems)
		}
		if what := s.Problems[0].What; !strings.HasPrefix(what, "no quorum: Raft has no leader (b: ") || strings.Contains(what, " to b") {
			t.Error(what)
		}
	})
}

// The peer has agreed to form the ledger with another disk, so it will not agree with this one.
func TestNoConnectionErrorIsShownOfAPeerThatAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a", "b")
		defer c.stopAll()
		c.isolate("b")
		c.start("a", "b")
		if err := c.nodes["b"].store.SetPledge([]string{"a/other", "b/other"}); err != nil {
			t.Fatal(err)
		}
		c.until("a waits for b", 5*time.Second, func() bool { return strings.Contains(c.nodes["a"].Status().Problem, "waiting for b (b: ") })
		c.net.Heal()
		time.Sleep(5 * time.Second)
		if all := c.nodes["a"].Status().Problems; len(all) != 1 || all[0].Code != problem.LedgerNotFormed || !strings.Contains(all[0].What, "b is reachable") {
			t.Errorf("%#v", all)
		}
	})
}

package raftnode

import (
	"context"
	"errors"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/election"
	"github.com/solevip/solevip/test/kit/memdir"
)

// copyDisk stops a node, copies its disk and starts it again. The function that it returns puts the
// copy back.
func (c *cluster) copyDisk(name string) (putBack func()) {
	c.t.Helper()
	// The others may have agreed without it so far, and an empty log would not know the voters.
	c.until(name+" votes", 10*time.Second, func() bool { return c.nodes[name].Status().Admitted })
	c.stop(name)
	at, kept := filepath.Join(c.dir, name), filepath.Join(memdir.New(c.t), name)
	if err := os.CopyFS(kept, os.DirFS(at)); err != nil {
		c.t.Fatal(err)
	}
	c.start(name)
	return func() {
		c.t.Helper()
		c.forgets.Store(true)
		if err := errors.Join(os.RemoveAll(at), os.CopyFS(at, os.DirFS(kept))); err != nil {
			c.t.Fatal(err)
		}
	}
}

// renewFor renews a node's lease for a while, so that the log grows and the notes come into it.
func (c *cluster) renewFor(name string, until time.Duration) arbiter.Record {
	c.t.Helper()
	var r arbiter.Record
	for began := time.Now(); time.Since(began) < until; time.Sleep(c.ttl / 4) {
		r = c.propose(arbiter.Renew{Boot: boot(name)})
	}
	return r
}

// members registers the nodes that may hold.
func (c *cluster) members(names ...string) {
	c.t.Helper()
	for _, name := range names {
		c.propose(arbiter.Register{Boot: boot(name)})
	}
}

func pair(t *testing.T, test func(t *testing.T, c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "arb")
		defer c.stopAll()
		c.startSettled()
		c.members("a", "b")
		test(t, c)
	})
}

func take(r arbiter.Record, name string) arbiter.Take {
	return arbiter.Take{Group: "mysql", Boot: boot(name), Protection: arbiter.ProtectFence, Seen: arbiter.See(r, "mysql")}
}

// mayBeACopy is the hint for whoever cloned a machine.
const mayBeACopy = "If arb runs on another machine as well, the machine that reports this is the clone: stop it"

// The arbiter alone knows, beside the holder, that the group was taken. With its disk put back it
// would give the same epoch to the other node.
func TestAVoterThatForgotDoesNotVote(t *testing.T) {
	pair(t, func(t *testing.T, c *cluster) {
		putBack := c.copyDisk("arb")
		seen := c.renewFor("b", 5*time.Second)
		c.isolate("b")
		held := c.propose(take(seen, "a"))
		c.crash("a")
		c.stop("arb")
		putBack()
		c.start("arb")
		c.net.Heal()

		c.until("the arbiter says what it waits for", 10*time.Second, func() bool {
			return strings.Contains(c.nodes["arb"].Status().Problem, "so arb doesn't vote until a responds; start the daemon there")
		})
		c.until("so does the other node", 10*time.Second, func() bool {
			return strings.Contains(c.nodes["b"].Status().Problem, "arb: arb's disk was rolled back")
		})
		if s := c.nodes["arb"].Status().Disagreements; !strings.Contains(strings.Join(s, " "), mayBeACopy) {
			t.Errorf("nothing says that it may be a copy: %q", s)
		}
		if r, err := c.try(take(seen, "b"), 20*time.Second); err == nil {
			t.Errorf("epoch %d was given to a, and again to b: %+v", held.Groups["mysql"].Epoch, r.Groups["mysql"])
		}
		if s := c.nodes["arb"].Status(); s.Admitted || s.Quorum {
			t.Errorf("the arbiter votes: %+v", s)
		}

		c.start("a")
		got := c.propose(arbiter.Renew{Boot: boot("b")})
		if d := cmp.Diff(held.Groups, got.Groups); d != "" {
			t.Errorf("the ledger forgot (-before +after):\n%s", d)
		}
		c.crash("a") // the arbiter's vote counts again
		c.propose(arbiter.Renew{Boot: boot("b")})
	})
}

func TestAVoterThatForgotComesBackByItself(t *testing.T) {
	pair(t, func(t *testing.T, c *cluster) {
		putBack := c.copyDisk("arb")
		c.renewFor("b", 5*time.Second)
		c.stop("arb")
		putBack()
		c.start("arb")
		c.until("it votes", 10*time.Second, func() bool { s := c.nodes["arb"].Status(); return s.Admitted && s.Quorum && s.Problem == "" })
		for _, name := range []string{"a", "arb"} {
			c.until(name+" says so", 5*time.Second, func() bool {
				return strings.Contains(strings.Join(c.nodes[name].Status().Disagreements, " "), "arb's disk was rolled back or lost writes (detected at 00:00:")
			})
		}
		if s := c.nodes["arb"].Status().Disagreements; strings.Contains(strings.Join(s, " "), mayBeACopy) {
			t.Errorf("it votes, and is called a copy: %q", s)
		}
		c.crash(c.leaderOf("a", "b"))
		c.startAllMissing()
		c.renewFor("a", time.Second)
	})
}

// leaderOf is the one of two that leads, or the first.
func (c *cluster) leaderOf(a, b string) string {
	if c.leader() == b {
		return b
	}
	return a
}

// Everybody's disk is put back, each to a copy of another age: what the newest has is all there is.
func TestAClusterThatForgotAsAWholeGoesOn(t *testing.T) {
	for _, names := range [][]string{{"a", "b"}, {"a", "b", "arb"}} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, names...)
			defer c.stopAll()
			c.startAll()
			c.members("a", "b")
			var last arbiter.Record
			var putBack []func()
			for _, name := range names {
				last = c.renewFor("a", 3*time.Second)
				putBack = append(putBack, c.copyDisk(name))
			}
			c.renewFor("b", 3*time.Second)
			for i, name := range names {
				c.stop(name)
				putBack[i]()
			}
			c.startAll()
			r := c.propose(arbiter.Renew{Boot: boot("a")})
			if r.Nodes["a"].Renewals <= last.Nodes["a"].Renewals {
				t.Errorf("%v: the newest copy had beat %d, and now it is %d", names, last.Nodes["a"].Renewals, r.Nodes["a"].Renewals)
			}
			if !c.forgot.Load() {
				t.Errorf("%v: nobody noticed", names)
			}
		})
	}
}

// Of two voters, one that forgot needs the other one, and the other one needs its vote.
func TestOneOfTwoVotersForgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a", "b")
		defer c.stopAll()
		c.startAll()
		c.members("a", "b")
		putBack := c.copyDisk("a")
		last := c.renewFor("b", 5*time.Second)
		c.stop("a")
		putBack()
		c.startSettled()
		if r := c.propose(arbiter.Renew{Boot: boot("b")}); r.Nodes["b"].Renewals != last.Nodes["b"].Renewals+1 {
			t.Errorf("beat %d after %d", r.Nodes["b"].Renewals, last.Nodes["b"].Renewals)
		}
	})
}

// Marks that were too high for everybody would be a fault of this program. It mustn't cost the
// quorum.
func TestMarksThatAreTooHighCostNoQuorum(t *testing.T) {
	pair(t, func(t *testing.T, c *cluster) {
		c.forgets.Store(true)
		for _, n := range c.nodes {
			c.nodes["a"].marks.Raise(string(n.store.ID()), 1000)
		}
		c.renewFor("a", 3*time.Second)
		c.crash(c.leaderOf("b", "arb"))
		c.startAllMissing()
		c.renewFor("a", 3*time.Second)
	})
}

// A machine that is restored with its memory doesn't know that it has lost entries. So the
// candidate that asks for its vote checks that.
func TestAVoteIsChecked(t *testing.T) {
	pair(t, func(t *testing.T, c *cluster) {
		c.renewFor("a", 2*time.Second)
		a, arb := c.nodes["a"], c.nodes["arb"].store.ID()
		if had := a.marks.Of(arb); had == 0 || a.examiner.CheckVote(t.Context(), arb, 1) != nil {
			t.Errorf("with the mark at %d the vote is worth %v", had, a.examiner.CheckVote(t.Context(), arb, 1))
		}
		c.forgets.Store(true)
		a.marks.Raise(string(arb), 1000)
		if err := a.examiner.CheckVote(t.Context(), arb, 1); !errors.Is(err, election.ErrLostEntries) {
			t.Errorf("a vote of who forgot: %v", err)
		}
	})
}

// While one host is dead, it takes a heartbeat to ask everybody, and the others may elect a leader
// and go on meanwhile.
func TestNobodyIsSuspectedForWhatWasWrittenSince(t *testing.T) {
	pair(t, func(t *testing.T, c *cluster) {
		c.renewFor("a", 2*time.Second)
		for i := range 10 {
			c.isolate("b")
			c.isolate("arb")
			time.Sleep(2*time.Second + time.Duration(i)*17*time.Millisecond)
			c.net.Heal("arb")
			c.isolate("b")
			for began := time.Now(); time.Since(began) < 2*time.Second; time.Sleep(5 * time.Millisecond) {
				for _, name := range []string{"a", "arb"} {
					problem := c.nodes[name].joiner.Problem().String()
					if strings.Contains(problem, election.ErrLostEntries.Error()) {
						t.Fatalf("%s after %v: %s", name, time.Since(began), problem)
					}
				}
			}
		}
	})
}

// mute is a connection on which requests to a busy machine go unanswered for a while. Raft's own
// don't.
type mute struct {
	net.Conn
	busy    *atomic.Bool
	once    sync.Once
	request bool
}

func (m *mute) Write(b []byte) (int, error) {
	m.once.Do(func() { m.request = b[0] == wire.KindRequest })
	if m.request && m.busy.Load() {
		return len(b), nil
	}
	return m.Conn.Write(b)
}

// A machine that is too busy to say how far its log goes may still vote, or a healthy cluster has
// no leader for as long as that lasts.
func TestAVoteOfABusyMachineCounts(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		var busy atomic.Bool
		c.tuneup = func(o *Options) {
			dial := o.Dial
			o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				conn, err := dial(ctx, address)
				if err != nil {
					return nil, err
				}
				return &mute{Conn: conn, busy: &busy}, nil
			}
		}
		c.startAll()
		leader := c.leader()
		c.propose(arbiter.Register{Boot: boot("a")})
		c.renewFor("a", 2*time.Second)
		busy.Store(true)
		c.crash(leader)
		took := c.until("another leader", 20*time.Second, func() bool {
			return slices.ContainsFunc(slices.Collect(maps.Values(c.nodes)), func(n *Node) bool { return n.state.Raft().State() == raft.Leader })
		})
		if took > 4*c.timing().Heartbeat {
			t.Errorf("the election took %v", took)
		}
		busy.Store(false)
	})
}

// A node starts before its network is up, and then follows the leader that was there all along.
func TestANodeThatFoundItsLeaderLateTakesOverWithoutAnElection(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		leader, late := c.leader(), c.follower()
		c.crash(late)
		c.isolate(late)
		c.start(late)
		time.Sleep(c.ttl)
		c.net.Heal()
		time.Sleep(4 * c.ttl)
		term := c.nodes[leader].state.Raft().CurrentTerm()
		if err := c.nodes[leader].TransferLeadership(t.Context(), late); err != nil {
			t.Fatal(err)
		}
		if now, next := c.leader(), c.nodes[late].state.Raft().CurrentTerm(); now != late || next != term+1 {
			t.Errorf("after term %d, %s leads in term %d", term, now, next)
		}
	})
}

func TestARestartedNodeCostsNoElection(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		leader, again := c.leader(), c.follower()
		term := c.nodes[leader].state.Raft().CurrentTerm()
		c.crash(again)
		c.start(again)
		c.until("it votes", 5*time.Second, func() bool { return c.nodes[again].Status().Quorum })
		time.Sleep(2 * time.Second)
		if now := c.nodes[again].state.Raft().CurrentTerm(); now != term {
			t.Errorf("term %d became %d", term, now)
		}
		c.crash(leader)
		took := c.until("another leader", 20*time.Second, func() bool {
			return c.nodes[again].state.Raft().State() == raft.Leader || c.nodes[other(c, leader, again)].state.Raft().State() == raft.Leader
		})
		if took > 4*c.timing().Heartbeat {
			t.Errorf("the election took %v", took)
		}
	})
}

package raftnode

import (
	"context"
	"errors"
	"fmt"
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

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/routing"
)

// walled is a cluster whose connections can be dropped by who opened them, as a firewall does. Node a
// holds a group, and the arbiter leads.
type walled struct{ *cluster }

func newWalled(t *testing.T, ttl time.Duration, names ...string) walled {
	c := walled{newCluster(t, names...)}
	c.ttl = ttl
	c.tuneup = func(o *Options) {
		o.Dial = c.net.Dialer("from " + o.Self)
		o.listen = func(_ context.Context, address string) (net.Listener, error) {
			host, _, err := net.SplitHostPort(address)
			return c.net.Listen(host), err
		}
		o.Listener.Close()
		o.Listener = nil
	}
	c.startSettled()
	r := c.propose(arbiter.Register{Boot: boot("a")})
	c.propose(arbiter.Take{Group: "mysql", Boot: boot("a"), Protection: arbiter.ProtectLease, Seen: arbiter.See(r, "mysql")})
	c.until("the arbiter leading", time.Minute, func() bool { return c.leader() == "arb" })
	return c
}

// drop swallows what one node sends on its connections to another, old and new.
func (c walled) drop(from, to string) { c.net.Cut("from "+from, to) }

func (c walled) close(name string) {
	for _, p := range c.peers {
		c.drop(p.Name, name)
	}
}

func (c walled) part(x, y string) {
	for _, ends := range [][2]string{{x, y}, {y, x}} {
		c.drop(ends[0], ends[1])
		c.net.Cut(ends[1], "from "+ends[0])
	}
}

// renews has a node beat as a holder does for some leases, and fails the test if its lease ends. The
// fault comes at the worst instant: just before the second beat.
func (c walled) renews(name string, leases int, fault func()) {
	c.t.Helper()
	var faults sync.WaitGroup
	defer faults.Wait()
	n, last := c.nodes[name], time.Now()
	c.propose(arbiter.Renew{Boot: boot(name)})
	for i := range 4 * leases {
		time.Sleep(time.Until(last.Add(c.ttl / 4)))
		if i == 0 {
			faults.Go(fault)
			synctest.Wait()
		}
		ctx, cancel := context.WithDeadline(c.t.Context(), last.Add(c.ttl-timingMargin))
		last = time.Now()
		_, err := n.Propose(ctx, arbiter.Renew{Boot: boot(name)})
		cancel()
		if err != nil {
			c.t.Fatalf("%s is well, and lost its lease at beat %d: %v", name, i, err)
		}
	}
}

// warns waits until every running node warns with a text; with "", until none warns.
func (c walled) warns(text string) {
	c.t.Helper()
	c.until(fmt.Sprintf("the warning %q on all nodes", text), 20*c.timing().Heartbeat, func() bool {
		for _, n := range c.nodes {
			if all := strings.Join(n.Status().Disagreements, "\n"); !strings.Contains(all, text) || text == "" && all != "" {
				return false
			}
		}
		return true
	})
}

// takesPart checks that a node gets the others' records, and can read, release and take.
func (c walled) takesPart(name string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), c.ttl)
	defer cancel()
	n := c.nodes[name]
	newest := c.propose(arbiter.Register{Boot: boot("b")})
	c.until("the newest record", c.timing().Heartbeat, func() bool { return n.Status().Index >= newest.Index })
	newest = c.propose(arbiter.Renew{Boot: boot("b")})
	r, err := n.Read(ctx)
	if err != nil || r.Index < newest.Index {
		c.t.Fatalf("%s read index %d after %d: %v", name, r.Index, newest.Index, err)
	}
	r = c.propose(arbiter.Release{Group: "mysql", Boot: boot(name), Epoch: r.Groups["mysql"].Epoch})
	c.propose(arbiter.Take{Group: "mysql", Boot: boot(name), Protection: arbiter.ProtectLease, Seen: arbiter.See(r, "mysql")})
	if s := n.Status(); !s.Quorum || s.Problem != "" {
		c.t.Errorf("%s has all that it asks for agreed, and says %+v", name, s)
	}
}

func TestAHolderRenewsByAnyPathThatIsLeft(t *testing.T) {
	const closed = "a is running, but can't be reached at a:7420 from arb and b, so it doesn't count for the quorum"
	for name, row := range map[string]struct {
		fault   func(walled)
		warning string
		calm    bool // no election is needed
	}{
		"nobody can connect to it":          {func(c walled) { c.close("a") }, closed, true},
		"it can't connect to the leader":    {func(c walled) { c.drop("a", "arb") }, "arb is running, but can't be reached at arb:7420 from a; check", true},
		"it can connect to a follower only": {func(c walled) { c.close("a"); c.part("a", "arb") }, closed, true},
		"its link to the leader is cut":     {func(c walled) { c.part("a", "arb") }, "is running, but can't be reached at", false},
		"nobody can connect to the leader":  {func(c walled) { c.close("arb") }, "arb is running, but can't be reached at arb:7420 from a and b, so", false},
		"the leader hands over meanwhile": {func(c walled) {
			c.close("a")
			_ = c.nodes["arb"].TransferLeadership(c.t.Context(), "b")
		}, closed, false},
	} {
		for _, ttl := range []time.Duration{1500 * time.Millisecond, 3 * time.Second} {
			t.Run(fmt.Sprint(name, " ", ttl), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newWalled(t, ttl, "a", "b", "arb")
					defer c.stopAll()
					term := c.nodes["arb"].state.Raft().CurrentTerm()
					c.renews("a", 3, func() { row.fault(c) })
					c.warns(row.warning)
					c.takesPart("a")
					c.net.Heal()
					c.renews("a", 1, func() {})
					c.warns("")
					if now := c.nodes["arb"].state.Raft().CurrentTerm(); row.calm && now != term {
						t.Errorf("an election: term %d, and before %d", now, term)
					}
					if to, _ := c.nodes["a"].routes.Route(); to.Via != "" {
						t.Errorf("all is well again, and %s still relays", to.Via)
					}
				})
			})
		}
	}
}

func TestAHolderThatCannotBeReachedFindsTheSuccessorOfADeadLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWalled(t, 5*time.Second, "a", "b", "c", "d", "arb")
		defer c.stopAll()
		c.renews("a", 1, func() { c.close("a") })
		c.renews("a", 1, func() {
			for _, p := range c.peers {
				c.part("arb", p.Name)
			}
		})
	})
}

// The leader's own beats need no connection to it. Those of the others do.
func TestALeaderThatCannotBeReachedKeepsItsLeaseAndEndsNobodys(t *testing.T) {
	for _, name := range []string{"a", "b"} {
		synctest.Test(t, func(t *testing.T) {
			c := newWalled(t, 3*time.Second, "a", "b", "arb")
			defer c.stopAll()
			c.propose(arbiter.Register{Boot: boot("b")})
			c.until("a leading", time.Minute, func() bool {
				_ = c.nodes["arb"].TransferLeadership(t.Context(), "a") // a refuses while its own hand-over ends
				return c.leader() == "a"
			})
			c.renews(name, 3, func() { c.close("a") })
		})
	}
}

// A dead node makes each of the leader's rounds of questions last a heartbeat. The fault comes at
// any instant of such a round.
func TestALeaderThatCannotBeReachedHandsOverInTimeBesideADeadNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWalled(t, 3*time.Second, "a", "b", "c", "d", "arb")
		defer c.stopAll()
		for eighths := range time.Duration(8) {
			c.net.Heal()
			time.Sleep(c.ttl)
			c.until("the arbiter leading", time.Minute, func() bool {
				_ = c.nodes[c.leader()].TransferLeadership(t.Context(), "arb")
				return c.leader() == "arb"
			})
			for _, p := range c.peers {
				c.part("d", p.Name)
			}
			c.until("the end of a round", c.ttl, func() bool { return !slices.Contains(c.nodes["arb"].mesh.Reached(), "d") })
			time.Sleep(eighths * c.timing().Heartbeat / 4)
			c.renews("a", 1, func() { c.close("arb") })
		}
	})
}

// far is a connection whose writes arrive after a delay, in order. A write doesn't wait for that.
type far struct {
	net.Conn
	delay *atomic.Int64
	last  atomic.Pointer[chan struct{}] // is closed when the previous write has arrived
}

func (f *far) Write(b []byte) (int, error) {
	b, arrived := slices.Clone(b), make(chan struct{})
	before := f.last.Swap(&arrived)
	time.AfterFunc(time.Duration(f.delay.Load()), func() {
		defer close(arrived)
		if before != nil {
			<-*before
		}
		_, _ = f.Conn.Write(b) // the reader notices a failure
	})
	return len(b), nil
}

// Renewals take so long that the leader is sought, and a relay answers too. It is slower still, and a
// change of route would end the beat that is under way.
func TestASlowNetworkIsNoReasonForARelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "arb")
		defer c.stopAll()
		var delay atomic.Int64
		defer func() { delay.Store(0); time.Sleep(time.Second) }()
		c.ttl = 3 * time.Second
		c.tuneup = func(o *Options) {
			dial := o.Dial
			o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				conn, err := dial(ctx, address)
				if err != nil {
					return nil, err
				}
				return &far{Conn: conn, delay: &delay}, nil
			}
		}
		keepsItsLeader(t, c, func() {
			delay.Store(int64(c.timing().Heartbeat * 3 / 10))
			time.Sleep(c.ttl) // Raft's calls now overlap, so it opens more connections, which delays one entry
			for range 24 {
				sent := time.Now()
				if _, err := c.try(arbiter.Renew{Boot: boot("a")}, c.ttl/4); err != nil {
					t.Error(err)
				}
				time.Sleep(c.ttl/4 - time.Since(sent))
			}
		})
	})
}

func TestANodeThatCannotBeReachedTakesPartAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWalled(t, 3*time.Second, "a", "b", "arb")
		defer c.stopAll()
		c.renews("a", 1, func() { c.close("a") })
		term := c.nodes["arb"].state.Raft().CurrentTerm()
		c.stop("a")
		c.start("a")
		if _, err := c.try(arbiter.Renew{Boot: boot("a")}, c.timing().Heartbeat); err != nil {
			t.Fatalf("the first beat: %v", err)
		}
		c.renews("a", 2, func() {})
		c.takesPart("a")
		if now := c.nodes["arb"].state.Raft().CurrentTerm(); now != term {
			t.Errorf("an election: term %d, and before %d", now, term)
		}
	})
}

func TestALeaderFoundByAskingGrantsNothingWithoutAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWalled(t, 3*time.Second, "a", "b", "arb")
		defer c.stopAll()
		c.renews("a", 1, func() { c.close("a") })
		c.part("arb", "b")
		ctx, cancel := context.WithTimeout(t.Context(), c.ttl)
		defer cancel()
		if r, err := c.nodes["a"].Read(ctx); err == nil {
			t.Errorf("read %v", r)
		}
		if r, err := c.try(arbiter.Renew{Boot: boot("a")}, c.ttl); err == nil {
			t.Errorf("agreed on %v", r)
		}
		if s := c.nodes["a"].Status(); s.Quorum || s.Leader != "" {
			t.Errorf("%+v", s)
		}
	})
}

// No leader connects to a copy of a machine either. It must not renew beside the original.
func TestACopyOfANodeFindsNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWalled(t, 3*time.Second, "a", "b", "arb")
		defer c.stopAll()
		c.forgets.Store(true)
		c.stop("a")
		o := c.options("a")
		o.Listen, o.Dir = "elsewhere:7420", t.TempDir()
		if err := os.CopyFS(o.Dir, os.DirFS(filepath.Join(c.dir, "a"))); err != nil {
			t.Fatal(err)
		}
		c.start("a")
		c.renews("a", 1, func() {})
		twin, err := Start(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		defer twin.Close()
		ctx, cancel := context.WithTimeout(t.Context(), c.ttl)
		defer cancel()
		if _, err := twin.Propose(ctx, arbiter.Renew{Boot: boot("a")}); !errors.Is(err, arbiter.ErrNotProposed) {
			t.Errorf("the copy's beat: %v", err)
		}
	})
}

func TestANodeThatIsDownIsNotCalledUnreachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWalled(t, 3*time.Second, "a", "b", "arb")
		defer c.stopAll()
		for _, change := range []func(){func() { c.part("b", "a"); c.part("b", "arb") }, func() { c.net.Heal() }} {
			change()
			for range 100 {
				time.Sleep(c.timing().Heartbeat / 5)
				if all := slices.Concat(c.nodes["a"].Status().Disagreements, c.nodes["b"].Status().Disagreements); len(all) > 0 {
					t.Fatal(all)
				}
			}
		}
	})
}

func TestARelayReachesOnlyTheNodesOfItsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWalled(t, 3*time.Second, "a", "b", "arb")
		defer c.stopAll()
		a := c.nodes["a"]
		if _, err := a.port.DialVia(t.Context(), "stranger", "b"); err == nil || !strings.Contains(err.Error(), `no other node "stranger"`) {
			t.Errorf("relay to a stranger: %v", err)
		}
		cmd := wire.Proposal{Command: arbiter.Encode(arbiter.Register{Boot: boot("b")})}
		if err := a.mesh.Link(routing.Route{Leader: "arb", Via: "b"}).Call(t.Context(), wire.AskPropose, cmd, nil); !wire.Refused(err) {
			t.Errorf("a proposes in the name of its relay: %v", err)
		}
	})
}

package raftnode

import (
	"context"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/tier"
)

// lease is what a holder's daemon knows of its renewals.
type lease struct {
	mu   sync.Mutex
	sent time.Time     // the last beat that was agreed
	most time.Duration // that was ever used up
}

// used is how much of the lease is used up now, and was at most.
func (l *lease) used() (now, most time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now = time.Since(l.sent)
	return now, max(now, l.most)
}

// renew beats until the node closes.
func (l *lease) renew(ctx context.Context, n *Node) {
	for ctx.Err() == nil && n.state.Ended() == nil {
		sent := time.Now()
		if _, err := n.Propose(ctx, arbiter.Renew{Boot: boot(n.opt.Self)}); err != nil {
			time.Sleep(time.Millisecond)
			continue
		}
		l.mu.Lock()
		l.sent, l.most = sent, max(l.most, time.Since(l.sent))
		l.mu.Unlock()
		time.Sleep(time.Until(sent.Add(n.opt.TTL / 4)))
	}
}

// A script reloads the next daemon as soon as the last one answers. That one may not follow a leader
// yet, and a leader may be about to hand over.
func TestRollingReloadsCostNoLease(t *testing.T) {
	for seed := range tier.Size[uint64](6, 30) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { reloadAtRandom(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func reloadAtRandom(t *testing.T, rng *rand.Rand) {
	upTo := func(d time.Duration) time.Duration { return time.Duration(rng.Int64N(int64(d))) }
	c, disks := held(t)
	defer c.stopAll()
	ctx, cancel := context.WithCancel(t.Context())
	var renewals sync.WaitGroup
	defer renewals.Wait()
	defer cancel()
	l := &lease{sent: time.Now()}
	renew := func() {
		n, began := c.nodes["a"], time.Now()
		renewals.Go(func() { l.renew(ctx, n) })
		c.until("a renewal", time.Minute, func() bool { now, _ := l.used(); return now <= time.Since(began) })
	}
	renew()
	write := upTo(20 * time.Millisecond)
	for _, d := range disks {
		d.slowDown(write)
	}
	for range 12 {
		name := c.peers[rng.IntN(len(c.peers))].Name
		time.Sleep(upTo(100 * time.Millisecond))
		t.Log(time.Now().Format("05.000"), "reload", name)
		c.nodes[name].StepDown(ctx)
		c.until("a fresh lease", time.Minute, func() bool { now, _ := l.used(); return name != "a" || now < c.ttl/4 })
		c.stop(name)
		time.Sleep(upTo(200 * time.Millisecond))
		c.start(name)
		disks[name].slowDown(write)
		if name == "a" {
			renew()
		}
	}
	time.Sleep(2 * c.ttl)
	if _, most := l.used(); most > c.ttl*3/4 {
		t.Errorf("%v of a lease of %v were used up, with writes of %v", most, c.ttl, write)
	}
}

// A node that starts during an election spoils it, so a holder keeps leading while one may return.
func TestAnOptionalHandOverWaitsForAReloadingNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := held(t)
		defer c.stopAll()
		time.Sleep(time.Minute) // earlier hand-overs no longer delay the next
		if err := c.nodes["arb"].TransferLeadership(t.Context(), "a"); err != nil {
			t.Fatal(err)
		}
		c.stop("b")
		if time.Sleep(c.ttl); c.leader() != "a" {
			t.Error("the holder handed over while b could have been reloading")
		}
		c.until("the arbiter leading without b", c.ttl, func() bool { return c.leader() == "arb" })
	})
}

// What the other follower knows of the one that ended is older than what the leader knows.
func TestAFollowerThatEndsMovesNoLeadership(t *testing.T) {
	for pause := time.Duration(0); pause < 400*time.Millisecond; pause += 50 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			c, _ := held(t)
			defer c.stopAll()
			time.Sleep(c.ttl + pause)
			term := c.nodes["arb"].state.Raft().CurrentTerm()
			c.stop("a")
			c.nodes["arb"].mesh.Poll(t.Context())
			time.Sleep(c.ttl)
			if now := c.nodes["arb"].state.Raft().CurrentTerm(); now != term {
				t.Errorf("%s leads in term %d, after the arbiter in %d", c.leader(), now, term)
			}
		})
	}
}

// The node starts after the leader has tried it, and before the other follower does.
func TestAFollowerThatReturnsMovesNoLeadership(t *testing.T) {
	const refusalTakes = 10 * time.Millisecond
	for away := refusalTakes / 2; away < 4*refusalTakes; away += refusalTakes {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, "a", "b", "arb")
			defer c.stopAll()
			c.tuneup = func(o *Options) {
				dial := o.Dial
				o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
					conn, err := dial(ctx, address)
					if err != nil {
						time.Sleep(refusalTakes)
					}
					return conn, err
				}
			}
			c.startSettled()
			c.until("the arbiter leading", 10*time.Second, func() bool { return c.leader() == "arb" })
			time.Sleep(c.ttl)
			term := c.nodes["arb"].state.Raft().CurrentTerm()
			c.stop("a")
			c.nodes["arb"].mesh.Poll(t.Context())
			time.Sleep(away)
			c.start("a")
			time.Sleep(c.ttl)
			if now := c.nodes["arb"].state.Raft().CurrentTerm(); now != term {
				t.Errorf("away for %v: %s leads in term %d, after the arbiter in %d", away, c.leader(), now, term)
			}
		})
	}
}

func TestANodeDoesNotWaitForTheDeadBeforeItEnds(t *testing.T) {
	for _, dead := range [][]string{{"b"}, {"b", "arb"}} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := held(t)
			defer c.stopAll()
			for _, name := range dead {
				c.isolate(name)
			}
			began := time.Now()
			c.nodes["a"].StepDown(t.Context())
			if took := time.Since(began); took > c.timing().Heartbeat {
				t.Errorf("without %v it took %v", dead, took)
			}
		})
	}
}

func TestALeaderStepsDownThoughAVoterDoesNotFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c", "d", "e")
		defer c.stopAll()
		c.startAll()
		leader, stuck := c.leader(), c.follower()
		c.propose(arbiter.Register{Boot: boot(leader)})
		time.Sleep(c.ttl)
		if err := c.nodes[stuck].engine.Stop(); err != nil { // it answers, and says that nobody leads
			t.Fatal(err)
		}
		began := time.Now()
		c.nodes[leader].StepDown(t.Context())
		if s, took := c.nodes[leader].Status(), time.Since(began); s.State == Leader || took > c.timing().Heartbeat {
			t.Errorf("%s leads after %v", s.Leader, took)
		}
	})
}

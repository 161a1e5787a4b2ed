package raftnode

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/engine"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
)

// stage is a cluster whose arbiter leads, and whose node b renews as a daemon does.
type stage struct {
	*cluster
	times *nodeconf.Config
	disks map[string]*sickDisk
	hang  chan struct{} // closed when the test ends

	longestRenewal atomic.Int64 // from when it was sent until it was agreed
	renewalsAgreed atomic.Int64
}

// atEveryTTL runs a test at the ttls that the docs name. Tune may change the options of each node.
func atEveryTTL(t *testing.T, names []string, tune func(*Options), test func(t *testing.T, s *stage)) {
	for _, row := range []struct{ ttl, heartbeat time.Duration }{
		{1500 * time.Millisecond, 0}, {3 * time.Second, 0}, {5 * time.Second, 0}, {10 * time.Second, 1200 * time.Millisecond},
	} {
		t.Run(row.ttl.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &stage{cluster: newCluster(t, names...), hang: make(chan struct{})}
				defer s.stopAll()
				defer close(s.hang)
				s.ttl, s.disks = row.ttl, frail(s.cluster)
				withDisk := s.tuneup
				s.tuneup = func(o *Options) {
					withDisk(o)
					if o.Heartbeat = row.heartbeat; tune != nil {
						tune(o)
					}
				}
				s.startAll()
				s.until("the arbiter leading", time.Minute, func() bool { return s.leader() == "arb" })
				s.times = s.nodes["arb"].cfg
				s.members("a", "b")
				time.Sleep(3 * s.times.Pace) // all know whom they reach
				defer s.renew()()
				test(t, s)
			})
		})
	}
}

var twoAndArbiter = []string{"a", "b", "arb"}

func (s *stage) renew() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	b := s.nodes["b"]
	wg.Go(func() {
		for ctx.Err() == nil {
			sent := time.Now()
			if _, err := b.Propose(ctx, arbiter.Renew{Boot: boot("b")}); err == nil {
				s.longestRenewal.Store(max(s.longestRenewal.Load(), int64(time.Since(sent))))
				s.renewalsAgreed.Add(1)
			}
			time.Sleep(s.ttl/4 - time.Since(sent))
		}
	})
	return func() { cancel(); wg.Wait() }
}

// renewalsGoOn expects two leases' worth of renewals from now on, and that none so far took longer
// than limit.
func (s *stage) renewalsGoOn(limit time.Duration) {
	s.t.Helper()
	want := s.renewalsAgreed.Load() + 8
	s.until("eight more beats", 4*s.ttl, func() bool { return s.renewalsAgreed.Load() >= want })
	if took := time.Duration(s.longestRenewal.Load()); took > limit {
		s.t.Errorf("a beat took %v, and %v is the limit", took, limit)
	}
}

// slowOnce makes one write of the leader slow enough for a hand-over.
func (s *stage) slowOnce() {
	s.disks["arb"].delayNext.Store(int64(s.times.Slow * 11 / 10))
	s.propose(arbiter.Renew{Boot: boot("b")})
}

// hangInAnAppend leaves a with an entry that its disk never takes.
func (s *stage) hangInAnAppend() {
	s.disks["a"].set(s.hang, nil)
	s.propose(arbiter.Renew{Boot: boot("b")})
}

func (s *stage) leads(name string) bool { return s.nodes[name].state.Raft().State() == raft.Leader }

// Shared storage has trouble: two of three voters are well, and the first choice as successor is
// not.
func TestASlowLeaderPassesOverAHangingDisk(t *testing.T) {
	atEveryTTL(t, twoAndArbiter, nil, func(t *testing.T, s *stage) {
		s.disks["a"].set(s.hang, nil)
		s.slowOnce()
		s.renewalsGoOn(2 * s.times.Heartbeat)
		if !s.leads("b") {
			t.Error("b has the only quick disk, and doesn't lead")
		}
	})
}

func TestHandOversToAHangingDiskDelayNoRenewal(t *testing.T) {
	atEveryTTL(t, twoAndArbiter, nil, func(t *testing.T, s *stage) {
		s.hangInAnAppend()
		arb := s.nodes["arb"]
		for range 3 {
			var wg sync.WaitGroup
			wg.Go(func() {
				if err := arb.engine.HandOverTo(t.Context(), arb.state.Raft(), s.nodes["a"].store.ID()); !errors.Is(err, engine.ErrBehind) {
					t.Errorf("hand-over to a: %v", err)
				}
			})
			synctest.Wait()
			if _, err := s.try(arbiter.Renew{Boot: boot("b")}, s.times.Heartbeat/10); err != nil {
				t.Errorf("a beat meanwhile: %v", err)
			}
			wg.Wait()
		}
		s.renewalsGoOn(s.times.Heartbeat / 10)
	})
}

func TestANodeWhoseWriteHangsIsNotFitToLead(t *testing.T) {
	atEveryTTL(t, twoAndArbiter, nil, func(t *testing.T, s *stage) {
		arb := s.nodes["arb"]
		s.hangInAnAppend()
		time.Sleep(s.times.Slow + time.Millisecond)
		if !s.nodes["a"].describe().Slow { // a leader of an older release knows no more than this
			t.Error("a doesn't call its disk slow")
		}
		time.Sleep(s.times.Heartbeat - s.times.Slow)
		if _, err := arb.steerer.CheckSuccessor(t.Context(), arb.state.Raft(), "a"); !errors.Is(err, engine.ErrBehind) {
			t.Errorf("a is fit: %v", err)
		}
	})
}

// The successor has the whole log, and its disk hangs at the write of the new term.
func TestAHandOverThatFailsAtTheEndPausesRenewalsOnce(t *testing.T) {
	atEveryTTL(t, twoAndArbiter, nil, func(t *testing.T, s *stage) {
		time.Sleep(time.Millisecond) // a has the first beat
		s.disks["a"].set(s.hang, nil)
		if err := s.nodes["arb"].TransferLeadership(t.Context(), "a"); !errors.Is(err, engine.ErrNotElected) {
			t.Errorf("hand-over to a: %v", err)
		}
		if err := s.nodes["arb"].TransferLeadership(t.Context(), "b"); err != nil {
			t.Errorf("hand-over to b: %v", err)
		}
		s.renewalsGoOn(2 * s.times.Heartbeat)
	})
}

func TestALeaderThatLeavesPassesOverAHangingDisk(t *testing.T) {
	for name, leave := range map[string]func(*stage) error{
		"it stops":      func(s *stage) error { s.nodes["arb"].StepDown(context.Background()); return nil },
		"it is removed": func(s *stage) error { _, err := s.remove("b", "arb"); return err },
	} {
		t.Run(name, func(t *testing.T) {
			atEveryTTL(t, []string{"a", "b", "c", "d", "arb"}, nil, func(t *testing.T, s *stage) {
				s.hangInAnAppend()
				if err := leave(s); err != nil || !s.leads("b") && !s.leads("c") && !s.leads("d") {
					t.Errorf("no sound node took over: %v", err)
				}
				s.renewalsGoOn(s.times.Heartbeat)
			})
		})
	}
}

// Each try pauses the beats, so a node that looks well and doesn't take over must not be tried for
// ever.
func TestASlowLeaderAsksANodeOnceToStartAnElection(t *testing.T) {
	var gagged atomic.Bool
	var elections atomic.Int64
	tune := func(o *Options) {
		self, dial := o.Self, o.Dial
		o.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			conn, err := dial(ctx, to)
			if err != nil || self != "arb" || to != "a:7420" {
				return conn, err
			}
			return &noTimeoutNow{Conn: conn, lose: &gagged, lost: &elections}, nil
		}
	}
	atEveryTTL(t, twoAndArbiter, tune, func(t *testing.T, s *stage) {
		elections.Store(0)
		gagged.Store(true)
		defer gagged.Store(false)
		s.slowOnce()
		s.renewalsGoOn(3 * s.times.Heartbeat)
		if n := elections.Load(); n != 1 || !s.leads("b") {
			t.Errorf("a was asked %d times; b leads: %v", n, s.leads("b"))
		}
	})
}

// noTimeoutNow is a connection that breaks when it is to carry that request.
type noTimeoutNow struct {
	net.Conn
	lose *atomic.Bool
	lost *atomic.Int64
}

func (c *noTimeoutNow) Write(b []byte) (int, error) {
	const timeoutNow = 3 // the first byte of the request, in Raft's network transport
	if c.lose.Load() && len(b) > 1 && b[0] == timeoutNow {
		c.lost.Add(1)
		c.Close()
	}
	return c.Conn.Write(b)
}

// An entry that the successor lacks would cost it the election, and leave its proposer in doubt.
func TestAHandOverUnderLoadLosesNoElectionAndNoAnswer(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		disks := frail(c)
		c.startSettled()
		for _, d := range disks {
			d.slowDown(7 * time.Millisecond)
		}
		for round := range 4 {
			from, to := c.nodes[c.leader()], c.follower()
			ctx, stop := context.WithCancel(t.Context())
			var wg sync.WaitGroup
			for i := range 3 {
				wg.Go(func() {
					for time.Sleep(time.Duration(i*5) * time.Millisecond); ctx.Err() == nil; time.Sleep(time.Millisecond) {
						if _, err := from.committer.Read(t.Context(), ""); err != nil && !nothingProposed(err) {
							t.Errorf("round %d: %v", round, err)
						}
					}
				})
			}
			time.Sleep(50 * time.Millisecond)
			err := from.TransferLeadership(t.Context(), to)
			stop()
			wg.Wait()
			time.Sleep(c.timing().Heartbeat / 2)
			if err != nil || c.nodes[to].state.Raft().State() != raft.Leader {
				t.Fatalf("round %d: %s doesn't lead: %v", round, to, err)
			}
		}
	})
}

func nothingProposed(err error) bool {
	w, answered := errors.AsType[*wire.Error](err)
	return answered && w.Code == wire.Nothing
}

// slowDrops is a disk that takes long to drop entries, and keeps them.
type slowDrops struct {
	storage
	takes time.Duration
}

func (d slowDrops) DeleteRange(_, _ uint64) error {
	time.Sleep(d.takes)
	return nil
}

// The parts of a compaction follow each other without a gap while nothing is appended.
func TestAHandOverDoesNotWaitForACompaction(t *testing.T) {
	tune := func(o *Options) {
		disk, takes := o.disk, o.TTL/20
		o.disk = func(s storage) storage { return slowDrops{disk(s), takes} }
	}
	atEveryTTL(t, twoAndArbiter, tune, func(t *testing.T, s *stage) {
		const parts = 20
		arb := s.nodes["arb"]
		for range parts {
			s.propose(arbiter.Renew{Boot: boot("b")})
		}
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() {
			for i := range uint64(parts) {
				_ = arb.monitor.DeleteRange(i+1, i+1)
			}
		})
		synctest.Wait()
		if err := arb.TransferLeadership(t.Context(), "a"); err != nil {
			t.Error(err)
		}
		s.renewalsGoOn(s.times.Heartbeat)
	})
}

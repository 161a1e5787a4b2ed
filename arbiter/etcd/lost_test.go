package etcd

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/arbitertest"
	"github.com/solevip/solevip/test/kit/tier"
)

// preferred is the member that a ledger asks first.
func (e *members) preferred(l *Ledger) *member {
	url := l.ends.pick().url
	for _, m := range e.members {
		if "http://"+m.clients.Address() == url {
			return m
		}
	}
	e.t.Fatalf("no member at %s", url)
	return nil
}

// doubted returns the members that have not answered a ledger since they missed a request.
func (e *members) doubted(l *Ledger) []*member {
	return slices.DeleteFunc(slices.Clone(e.members), func(m *member) bool {
		return !slices.ContainsFunc(l.ends.links, func(k *link) bool { return k.url == "http://"+m.clients.Address() && k.inDoubt() })
	})
}

// hops is how many answers of etcd an operation may take, beside the one that is lost.
const hops = 4

// A take whose answer is lost is carried out all the same, and the next attempt, at another member,
// must find that out instead of being refused by its own success.
func TestALostAnswerIsFoundOut(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	e := startEtcd(t, debianEtcd(t))
	ls := newCluster(t, e, slowTTL, "a", "b") // half of it must be enough for what is asked twice, however busy the machine is
	for _, n := range []string{"a", "b"} {
		must(t, ls[n], arbiter.Register{Boot: arbitertest.Boot(n)})
	}
	var last arbiter.Record
	for round, c := range []arbiter.Command{
		arbiter.Take{Group: "mysql", Boot: arbitertest.Boot("a"), Protection: arbiter.ProtectFence},
		arbiter.Renew{Boot: arbitertest.Boot("a")},
		arbiter.Release{Group: "mysql", Boot: arbitertest.Boot("a"), Epoch: 1},
	} {
		var m *member
		var r arbiter.Record
		var took time.Duration
		lag := e.lag(func() {
			began := time.Now() // before the stall, which the ledger's own probe may be the first to meet
			m = e.preferred(ls["a"])
			m.clients.StallAnswers()
			r = must(t, ls["a"], c)
			took = time.Since(began)
		})
		if took < ls["a"].timing.attempt {
			t.Errorf("%v: answered after %v: nothing was lost", c, took)
		} else if took > tier.Limit(ls["a"].opt.TTL/2+hops*lag) {
			t.Errorf("%v: answered after %v, and etcd took %v: that is too late for a ttl of %v", c, took, lag, ls["a"].opt.TTL)
		}
		m.clients.Heal()
		if g := r.Groups["mysql"]; g.Epoch != 1 || round == 0 && g.Holder != arbitertest.Boot("a") || round == 2 && !g.Holder.IsZero() {
			t.Errorf("%v: %+v", c, g)
		}
		last = r
	}
	if renewals := last.Nodes["a"].Renewals; renewals != 3 {
		t.Errorf("a registered, took and beat, once each, and its count is %d", renewals)
	}
}

// A renewal's answer is lost for so long that the node's later commands push it out of the ledger's
// memory. It still counts once, whatever its sender learns in the end.
func TestALostRenewalThatWasOverwrittenCountsOnce(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	e := startEtcd(t, debianEtcd(t))
	other := newCluster(t, e, slowTTL, "a")["a"]
	o := testOptions(t, e, slowTTL, other.opt.Cluster, "a")
	o.Endpoints = nil
	var wires []*arbitertest.Wire
	for _, m := range e.members {
		w := arbitertest.NewWire(t, arbitertest.Local(m.client), nil)
		wires, o.Endpoints = append(wires, w), append(o.Endpoints, "http://"+w.Address())
	}
	l := opened(t, o)
	before := must(t, other, arbiter.Register{Boot: arbitertest.Boot("a")}).Nodes["a"].Renewals
	must(t, l, arbiter.Renew{Boot: arbitertest.Boot("a")})
	for _, w := range wires {
		w.StallAnswers()
	}
	answered := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		_, err := l.Propose(ctx, arbiter.Renew{Boot: arbitertest.Boot("a")})
		answered <- err
	}()
	e.until("the beat to be carried out", func(ctx context.Context) bool {
		r, err := other.Read(ctx)
		return err == nil && r.Nodes["a"].Renewals == before+2
	})
	for range trailLength {
		must(t, other, arbiter.Renew{Boot: arbitertest.Boot("a")})
	}
	for _, w := range wires {
		w.Heal()
	}
	err := <-answered
	if r, readErr := other.Read(t.Context()); readErr != nil || r.Nodes["a"].Renewals != before+2+trailLength {
		t.Errorf("%d beats were made, and %d count (%v); the lost one: %v", 2+trailLength, r.Nodes["a"].Renewals-before, readErr, err)
	}
}

// A node whose connections carried nothing while the others went on, and while the revisions that it
// would go on from were compacted, must see the newest when they do again, and nothing older.
func TestAWatchSurvivesCompaction(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	e := startEtcd(t, debianEtcd(t))
	ls := newCluster(t, e, longTTL, "a")
	// c has wires of its own.
	o := testOptions(t, e, longTTL, ls["a"].opt.Cluster, "c")
	o.Endpoints = nil
	var wires []*arbitertest.Wire
	for _, m := range e.members {
		w := arbitertest.NewWire(t, arbitertest.Local(m.client), nil)
		wires, o.Endpoints = append(wires, w), append(o.Endpoints, "http://"+w.Address())
	}
	c := opened(t, o)
	must(t, ls["a"], arbiter.Register{Boot: arbitertest.Boot("a")})
	watch := c.Watch(t.Context())
	first := <-watch
	for _, w := range wires {
		w.Stall()
	}
	e.until("c to miss the quorum", func(context.Context) bool { return !c.Status().Quorum })
	var last arbiter.Record
	for range 20 {
		last = must(t, ls["a"], arbiter.Renew{Boot: arbitertest.Boot("a")})
	}
	e.compact()
	for _, w := range wires {
		w.Heal()
	}
	limit := time.After(patience)
	for at := first.Index; ; {
		select {
		case r := <-watch:
			if r.Index <= at {
				t.Fatalf("index %d after %d", r.Index, at)
			}
			if at = r.Index; r.Nodes["a"].Renewals == last.Nodes["a"].Renewals {
				// And it goes on by watching, not only by probing.
				r := must(t, ls["a"], arbiter.Renew{Boot: arbitertest.Boot("a")})
				for got := range watch {
					if got.Index == r.Index {
						return
					}
				}
			}
		case <-limit:
			t.Fatal("c never saw the newest")
		}
	}
}

// A member that hangs keeps its connections; only time tells.
func TestAMemberThatHangsIsLeft(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	e := startEtcd(t, debianEtcd(t))
	ls := newCluster(t, e, longTTL, "a")
	l := ls["a"]
	must(t, l, arbiter.Register{Boot: arbitertest.Boot("a")})
	for round, left := 0, 0; left < 3; round++ {
		if round == 30 {
			t.Fatalf("the member that hangs was put in doubt in only %d of %d rounds", left, round)
		}
		m := e.preferred(l)
		if m == e.leader() { // the election is another story: faults
			for _, o := range e.members {
				if o != m {
					for _, link := range l.ends.links {
						if link.url == "http://"+o.clients.Address() {
							l.ends.answered(link, 0)
						}
					}
				}
			}
			m = e.preferred(l)
		}
		var took time.Duration
		lag := e.lag(func() {
			m.clients.Stall()
			l.ends.mu.Lock()
			l.ends.lately = 0 // after a slow answer the ledger rightly waits longer
			l.ends.mu.Unlock()
			began := time.Now()
			must(t, l, arbiter.Renew{Boot: arbitertest.Boot("a")})
			took = time.Since(began)
		})
		if took > tier.Limit(l.opt.TTL/4+hops*lag) {
			t.Errorf("a beat took %v past a member that hangs, and etcd %v; the next is due after %v", took, lag, l.opt.TTL/4)
		}
		// On a busy machine the preference may move before the beat is sent, or all members may miss
		// a request. The ledger then has no reason to avoid this one, and the round is repeated.
		if doubted := e.doubted(l); slices.Contains(doubted, m) && len(doubted) < len(e.members) {
			left++
			if e.preferred(l) == m {
				t.Error("the member that hangs is asked again")
			}
		}
		m.clients.Heal()
	}
}

func TestWithoutAMajorityNothingIsAgreed(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	e := startEtcd(t, debianEtcd(t))
	ls := newCluster(t, e, longTTL, "a")
	must(t, ls["a"], arbiter.Register{Boot: arbitertest.Boot("a")})
	e.until("the status to show the quorum", func(context.Context) bool {
		s := ls["a"].Status()
		return s.Quorum && s.Problem == "" && s.Leader == e.leader().name
	})
	e.kill(e.members[0])
	e.kill(e.members[1])
	if r, err := try(ls["a"], arbiter.Renew{Boot: arbitertest.Boot("a")}, 2*time.Second); err == nil {
		t.Errorf("one of three agreed on %v", r)
	}
	e.until("the status to show it", func(context.Context) bool {
		s := ls["a"].Status()
		return !s.Quorum && s.Problem != ""
	})
	e.start(e.members[0])
	must(t, ls["a"], arbiter.Renew{Boot: arbitertest.Boot("a")})
	e.until("the quorum to be back", func(context.Context) bool { return ls["a"].Status().Quorum })
}

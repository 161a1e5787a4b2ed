package remote_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/remote"
	"github.com/solevip/solevip/test/kit/tier"
)

// slowEntries delays long messages between arbiters, so that they agree slowly and keep their leader.
type slowEntries struct {
	net.Conn
	delay, perByte *atomic.Int64
	begun          atomic.Bool // a message, which may be written in several parts
}

func (c *slowEntries) Read(b []byte) (int, error) {
	c.begun.Store(false)
	return c.Conn.Read(b)
}

func (c *slowEntries) Write(b []byte) (int, error) {
	if len(b) > 400 && !c.begun.Swap(true) {
		time.Sleep(time.Duration(c.delay.Load()))
	}
	if len(b) > 400 {
		time.Sleep(time.Duration(c.perByte.Load()) * time.Duration(len(b)))
	}
	return c.Conn.Write(b)
}

func (q *quorum) dialer(name string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		c, err := q.net.Dialer(name)(ctx, address)
		if err != nil {
			return nil, err
		}
		return &slowEntries{Conn: c, delay: &q.delay, perByte: &q.perByte}, nil
	}
}

// renew beats as a daemon does, and calls lost while the lease has run out.
func renew(ctx context.Context, l *remote.Ledger, agreed *atomic.Int64, lost func(error)) {
	for granted := time.Now(); ctx.Err() == nil; {
		sent := time.Now()
		limit, cancel := context.WithTimeout(ctx, l.RenewalTimeout())
		_, err := l.Propose(limit, arbiter.Renew{Boot: boot("db1")})
		cancel()
		if time.Since(granted) >= guestTTL {
			lost(err)
		}
		if err != nil {
			time.Sleep(100 * time.Millisecond)
			continue
		}
		granted = sent
		agreed.Add(1)
		time.Sleep(guestTTL/4 - time.Since(sent))
	}
}

// With so many guests beacons are rare. No lease runs out when one of them loses its way to the
// leader, or when the arbiters are overloaded.
func TestACrowdKeepsItsLeases(t *testing.T) {
	virtual(t, guestTTL, func(t *testing.T, q *quorum) {
		crowd := q.crowdOf(t, 110)
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer stop()
		var agreed atomic.Int64
		for _, l := range crowd {
			wg.Go(func() {
				renew(ctx, l, &agreed, func(err error) { t.Errorf("a lease ran out: %v, %+v", err, l.Status()) })
			})
			time.Sleep(guestTTL / 4 / 110)
		}
		inOneTTL := func() int64 {
			before := agreed.Load()
			time.Sleep(guestTTL)
			return agreed.Load() - before
		}

		q.cut(host("c0", "db1"), q.leader())
		usual := inOneTTL()

		q.delay.Store(int64(180 * time.Millisecond))
		until(t, "a warning, also by way of a follower", func() bool {
			return !slices.ContainsFunc(crowd, func(l *remote.Ledger) bool {
				return !strings.Contains(fmt.Sprint(l.Status().Warnings), "overloaded")
			})
		})
		late := q.guest("late", "db1")
		if got := inOneTTL(); got > usual*2/3 {
			t.Errorf("%d beats in a ttl under overload, and %d before", got, usual)
		}
		if s := late.Status(); s.Quorum || !strings.Contains(s.Problem, "accept no new cluster") {
			t.Errorf("a new cluster has the status %+v", s)
		}
		propose(t, q.guest("c1", "db2"), arbiter.Register{Boot: boot("db2")}) // a known cluster may grow
		q.delay.Store(0)
		time.Sleep(time.Second)
	})
}

// Arbiters that can agree a quarter of the beats keep all leases, at the cost of the nodes without one.
// With less than that they lose some and not all, and everybody is served again afterwards.
func TestStarvedArbitersKeepTheLeasesThatTheyCan(t *testing.T) {
	tier.Long(t)
	virtual(t, guestTTL, func(t *testing.T, q *quorum) {
		const nodes, holders = 400, 200
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer stop()
		var agreed atomic.Int64
		var lapsed [nodes]atomic.Bool
		for i := range nodes {
			l := q.guest(fmt.Sprint("c", i), "db1")
			wg.Go(func() {
				propose(t, l, arbiter.Register{Boot: boot("db1"), TTLMS: guestTTL.Milliseconds()})
				if i%2 == 0 {
					propose(t, l, arbiter.Take{Group: "db", Boot: boot("db1"), Protection: arbiter.ProtectLease})
				}
				renew(ctx, l, &agreed, func(error) { lapsed[i].Store(true) })
			})
			time.Sleep(guestTTL / nodes)
		}
		with := func(perByte, ttls time.Duration) (leases, others int) {
			q.perByte.Store(int64(perByte))
			time.Sleep(ttls * guestTTL)
			var count [2]int
			for i := range lapsed {
				if lapsed[i].Swap(false) {
					count[i%2]++
				}
			}
			t.Logf("%v a byte: %d beats; %d holders and %d others were late", perByte, agreed.Swap(0), count[0], count[1])
			return count[0], count[1]
		}
		time.Sleep(guestTTL)
		agreed.Store(0)
		if leases, others := with(32*time.Microsecond, 3); leases > holders/10 || others == 0 {
			t.Error("the holders don't come first")
		}
		if leases, _ := with(55*time.Microsecond, 3); leases == 0 || leases > holders*3/4 {
			t.Error("some leases have to end, and some can last")
		}
		with(0, 10)
		if leases, others := with(0, 1); leases+others > 0 {
			t.Error("the overload outlasts its cause")
		}
		q.delay.Store(int64(400 * time.Millisecond))
		if leases, _ := with(0, 3); leases > 0 {
			t.Error("arbiters that take long for each entry must put more into it")
		}
		q.delay.Store(0)
		time.Sleep(time.Second)
	})
}

func TestALargeClusterLeavesRoomForASmallOneAtAFollower(t *testing.T) {
	virtual(t, guestTTL, func(t *testing.T, q *quorum) {
		leader := q.leader()
		unreached := slices.DeleteFunc(slices.Sorted(maps.Keys(q.nodes)), func(name string) bool { return name == leader })[0]
		guest := func(cluster string) *remote.Ledger {
			q.cut(host(cluster, "db1"), leader)
			q.cut(host(cluster, "db1"), unreached)
			l := q.guest(cluster, "db1")
			propose(t, l, arbiter.Register{Boot: boot("db1")})
			return l
		}
		large, small := guest("large"), guest("small")
		q.delay.Store(int64(100 * time.Millisecond))
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		release := arbiter.Release{Group: "g", Boot: boot("db1"), Epoch: 1} // it is agreed to refuse that
		for range 600 {
			wg.Go(func() {
				for ctx.Err() == nil {
					_, _ = large.Propose(ctx, release)
				}
			})
		}
		time.Sleep(333 * time.Millisecond)
		limit, cancel := context.WithTimeout(ctx, guestTTL/4)
		defer cancel()
		if r, err := small.Propose(limit, release); r.Index == 0 {
			t.Error(err)
		}
		stop()
		wg.Wait()
		q.delay.Store(0)
		time.Sleep(time.Second)
	})
}

// crowdOf registers guests of so many clusters.
func (q *quorum) crowdOf(t *testing.T, clusters int) (crowd []*remote.Ledger) {
	for i := range clusters {
		crowd = append(crowd, q.guest(fmt.Sprint("c", i), "db1"))
		propose(t, crowd[i], arbiter.Register{Boot: boot("db1")})
	}
	return crowd
}

// A crowd is sent few beacons. Still nobody takes an arbiter for lost, whether it asks or is silent,
// and all hear of a new leader.
func TestACrowdStaysInTouch(t *testing.T) {
	virtual(t, guestTTL, func(t *testing.T, q *quorum) {
		crowd := q.crowdOf(t, 110)
		for range 60 {
			time.Sleep(200 * time.Millisecond)
			propose(t, crowd[0], arbiter.Renew{Boot: boot("db1")})
			for i, l := range crowd[:2] {
				if s := l.Status(); len(s.Warnings) > 0 || !s.Quorum {
					t.Fatalf("guest %d has the status %+v", i, s)
				}
			}
		}
		former := q.leader()
		q.nodes[former].StepDown(t.Context())
		time.Sleep(300 * time.Millisecond) // less than beacons are apart
		for i, l := range crowd {
			if s := l.Status(); s.Leader == former || s.Leader == "" {
				t.Fatalf("guest %d has the status %+v after %s stepped down", i, s, former)
			}
		}
	})
}

// Guests that leave an overloaded leader together don't all reach it through a follower. One that
// needed the follower before goes on, and so do releases.
func TestFollowersShieldAnOverloadedLeader(t *testing.T) {
	virtual(t, guestTTL, func(t *testing.T, q *quorum) {
		crowd, leader := q.crowdOf(t, 170), q.leader()
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer stop()
		var agreed atomic.Int64
		q.cut(host("c0", "db1"), leader)
		time.Sleep(guestTTL)
		wg.Go(func() {
			renew(ctx, crowd[0], &agreed, func(err error) { t.Errorf("the guest that was cut off first lost its lease: %v", err) })
		})
		for _, l := range crowd[61:] {
			wg.Go(func() { renew(ctx, l, &agreed, func(error) {}) })
			time.Sleep(guestTTL / 4 / 110)
		}
		time.Sleep(guestTTL)
		q.delay.Store(int64(180 * time.Millisecond))
		until(t, "an overload", func() bool { return strings.Contains(fmt.Sprint(crowd[61].Status().Warnings), "overloaded") })
		for i := 1; i <= 60; i++ {
			q.cut(host(fmt.Sprint("c", i), "db1"), leader)
		}
		time.Sleep(4 * guestTTL) // until they miss its beacons
		turnedAway := func(c arbiter.Command) int64 {
			var asked sync.WaitGroup
			var count atomic.Int64
			for _, l := range crowd[1:61] {
				asked.Go(func() {
					limit, cancel := context.WithTimeout(ctx, guestTTL)
					defer cancel()
					if r, _ := l.Propose(limit, c); r.Index == 0 {
						count.Add(1)
					}
				})
			}
			asked.Wait()
			return count.Load()
		}
		if n := turnedAway(arbiter.Release{Group: "g", Boot: boot("db1"), Epoch: 1}); n > 0 {
			t.Errorf("%d releases were turned away", n)
		}
		if n := turnedAway(arbiter.Renew{Boot: boot("db1")}); n == 0 || n == 60 {
			t.Errorf("%d of 60 beats were turned away", n)
		}
		q.delay.Store(0)
		time.Sleep(time.Second)
	})
}

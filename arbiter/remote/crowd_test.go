package remote_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/remote"
)

// slowEntries delays long messages between arbiters, so that they agree slowly and keep their leader.
type slowEntries struct {
	net.Conn
	delay *atomic.Int64
	begun atomic.Bool // a message, which may be written in several parts
}

func (c *slowEntries) Read(b []byte) (int, error) {
	c.begun.Store(false)
	return c.Conn.Read(b)
}

func (c *slowEntries) Write(b []byte) (int, error) {
	if len(b) > 400 && !c.begun.Swap(true) {
		time.Sleep(time.Duration(c.delay.Load()))
	}
	return c.Conn.Write(b)
}

func (q *quorum) dialer(name string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		c, err := q.net.Dialer(name)(ctx, address)
		if err != nil {
			return nil, err
		}
		return &slowEntries{Conn: c, delay: &q.delay}, nil
	}
}

// renew beats as a daemon does, and fails when the lease runs out.
func renew(ctx context.Context, t *testing.T, l *remote.Ledger, agreed *atomic.Int64) {
	for granted := time.Now(); ctx.Err() == nil; {
		sent := time.Now()
		limit, cancel := context.WithTimeout(ctx, guestTTL/4)
		_, err := l.Propose(limit, arbiter.Beat{Boot: boot("db1")})
		cancel()
		if time.Since(granted) >= guestTTL {
			t.Errorf("a lease ran out: %v, %+v", err, l.Status())
			return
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
		var crowd []*remote.Ledger
		for i := range 110 {
			crowd = append(crowd, q.guest(fmt.Sprint("c", i), "db1"))
			propose(t, crowd[i], arbiter.Register{Boot: boot("db1")})
		}
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer stop()
		var agreed atomic.Int64
		for _, l := range crowd {
			wg.Go(func() { renew(ctx, t, l, &agreed) })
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

package remote_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/remote"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/test/kit/arbitertest"
)

// joined opens a registered node's ledger; a holder takes a group, too.
func joined(t *testing.T, o remote.Options, holder bool) *remote.Ledger {
	l := open(t, o)
	r := propose(t, l, arbiter.Register{Boot: boot(o.Node)})
	if holder {
		mustTake(t, l, arbiter.Take{Group: "mysql", Boot: boot(o.Node), Protection: arbiter.ProtectFence, Seen: arbiter.See(r, "mysql")})
	}
	return l
}

// Only the way to one arbiter comes back. A backup pauses as every node of earlier releases does.
func TestANodeIsBackWithinItsReconnection(t *testing.T) {
	for role, holder := range map[string]bool{"backup": false, "holder": true} {
		t.Run(role, func(t *testing.T) {
			virtual(t, guestTTL, func(t *testing.T, q *quorum) {
				l, self := joined(t, q.options("shop", "db1"), holder), host("shop", "db1")
				cutFrom := func(names []string) {
					for _, name := range names {
						q.cut(self, name)
					}
				}
				o := arbitertest.Outage{TTL: guestTTL, Cut: func() { cutFrom(q.names) }, Heal: func() { q.net.Heal(q.names[2]) }}
				o.Renew = func(ctx context.Context) error {
					_, err := l.Propose(ctx, arbiter.Renew{Boot: boot("db1")})
					return err
				}
				for length := time.Second; length < 20*time.Second; length = length * 7 / 4 {
					_, before := l.Reconnection()
					took := o.Play(length)
					longest, losses := l.Reconnection()
					if holder { // a dial that was lost, or the turn of that arbiter
						longest = guestTTL
					}
					if took > longest || losses == before {
						t.Errorf("after an outage of %v: back in %v, %v are promised; %d losses", length, took, longest, losses-before)
					}
				}
			})
		})
	}
}

func TestAnElectionOfTheArbitersIsNoLoss(t *testing.T) {
	virtual(t, guestTTL, func(t *testing.T, q *quorum) {
		l := joined(t, q.options("shop", "db1"), false)
		time.Sleep(guestTTL)
		_, before := l.Reconnection()
		q.kill(q.leader())
		propose(t, l, arbiter.Renew{Boot: boot("db1")})
		if _, losses := l.Reconnection(); losses != before {
			t.Errorf("%d losses", losses-before)
		}
	})
}

func TestOnlyAHolderDialsOncePerRenewal(t *testing.T) {
	const interval, renewals = guestTTL / 4, 40
	refuse := func() (net.Conn, error) { return nil, errors.New("connection refused") }
	hangUp := func() (net.Conn, error) {
		here, there := net.Pipe()
		return here, there.Close()
	}
	for _, row := range []struct {
		name        string
		holder      bool
		answer      func() (net.Conn, error)
		least, most int64 // dials; the usual pauses of 2.5 to 5 s make 36 at most
	}{
		{"a holder whose arbiters are down", true, refuse, renewals, 3 * renewals / 2},
		{"a backup whose arbiters are down", false, refuse, 15, 36},
		{"a holder whose arbiters have no time for a handshake", true, hangUp, 15, 36},
	} {
		t.Run(row.name, func(t *testing.T) {
			virtual(t, guestTTL, func(t *testing.T, q *quorum) {
				var down atomic.Bool
				var dials atomic.Int64
				o := q.options("shop", "db1")
				dial := o.Dial
				o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
					if !down.Load() {
						return dial(ctx, address)
					}
					dials.Add(1)
					return row.answer()
				}
				joined(t, o, row.holder)
				down.Store(true)
				for _, name := range q.names {
					q.stop(name)
				}
				synctest.Sleep(15 * time.Second)
				dials.Store(0)
				time.Sleep(renewals * interval)
				if n := dials.Load(); n < row.least || n > row.most {
					t.Errorf("%d dials in %d beats, want %d to %d", n, renewals, row.least, row.most)
				}
			})
		})
	}
}

// The pauses between dials have grown in an outage, and are still long just after it.
func TestAHolderIsBackSoonWhenItsNewConnectionsAreBroken(t *testing.T) {
	virtual(t, guestTTL, func(t *testing.T, q *quorum) {
		var down atomic.Bool
		var conns wire.Conns
		o := q.options("shop", "db1")
		dial := o.Dial
		o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if down.Load() {
				return nil, errors.New("connection refused")
			}
			c, err := dial(ctx, address)
			if err == nil {
				c, _ = conns.Add(c)
			}
			return c, err
		}
		l := joined(t, o, true)
		down.Store(true)
		conns.HangUp()
		time.Sleep(15 * time.Second)
		down.Store(false)
		until(t, "all arbiters", func() bool { s := l.Status(); return s.Leader != "" && len(s.Warnings) == 0 })
		conns.HangUp()
		began := time.Now()
		propose(t, l, arbiter.Renew{Boot: boot("db1")})
		if took := time.Since(began); took > guestTTL/2 {
			t.Errorf("the next beat took %v", took)
		}
	})
}

// sourced is a connection from an address. Once it is lost, it carries nothing and reports no error.
type sourced struct {
	net.Conn
	from net.IP
	lost func() bool
}

func (c sourced) LocalAddr() net.Addr { return &net.TCPAddr{IP: c.from} }

func (c sourced) Write(b []byte) (int, error) {
	if c.lost() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c sourced) Read(b []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(b); err != nil || !c.lost() {
			return n, err
		}
	}
}

func TestOnlyAConnectionFromARemovedAddressIsGivenUpEarly(t *testing.T) {
	own := net.IPv4(203, 0, 113, 5)
	for _, row := range []struct {
		name    string
		from    net.IP
		renewed bool
	}{
		{"the machine has lost the address", net.IPv4(203, 0, 113, 77), true},
		{"the machine still has it, so the arbiters may be busy", own, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			virtual(t, shortTTL, func(t *testing.T, q *quorum) {
				var lost atomic.Bool
				o := q.options("shop", "db1").At(own)
				dial := o.Dial
				o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
					c, err := dial(ctx, address)
					if err != nil || lost.Load() {
						return c, err
					}
					return sourced{c, row.from, lost.Load}, nil
				}
				l := joined(t, o, true)
				until(t, "all arbiters", func() bool { return len(l.Status().Warnings) == 0 })
				lost.Store(true)
				ctx, cancel := context.WithTimeout(t.Context(), guestTTL/4)
				defer cancel()
				if _, err := l.Propose(ctx, arbiter.Renew{Boot: boot("db1")}); (err == nil) != row.renewed {
					t.Errorf("the next beat: %v", err)
				}
			})
		})
	}
}

// A firewall that is restarted again and again forgets the connections each time, and drops their packets.
func TestEachForgottenConnectionIsReplacedAsFastAsTheFirst(t *testing.T) {
	const patience = 2 * time.Second
	virtual(t, shortTTL, func(t *testing.T, q *quorum) {
		var restarts atomic.Int64
		o := q.options("shop", "db1")
		dial := o.Dial
		o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			c, err := dial(ctx, address)
			if err != nil {
				return nil, err
			}
			known := restarts.Load()
			return sourced{Conn: c, lost: func() bool { return restarts.Load() > known }}, nil
		}
		l := joined(t, o, true)
		for range 6 {
			until(t, "all arbiters", func() bool { s := l.Status(); return s.Leader != "" && len(s.Warnings) == 0 })
			restarts.Add(1)
			began := time.Now()
			propose(t, l, arbiter.Renew{Boot: boot("db1")})
			if took := time.Since(began); took > patience+guestTTL/8 {
				t.Errorf("after restart %d the next beat took %v", restarts.Load(), took)
			}
		}
	})
}

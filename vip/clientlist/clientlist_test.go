package clientlist

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var vip, otherVIP = netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("2001:db8::10")

func client(to netip.Addr, n int) Connection {
	from := netip.AddrFrom4([4]byte{10, 0, byte(n >> 16), 1})
	return Connection{Local: netip.AddrPortFrom(to, 5432), Remote: netip.AddrPortFrom(from, uint16(n))}
}

func clients(n int) (all []Connection) {
	for i := range n {
		all = append(all, client(vip, i))
	}
	return all
}

// cluster is three members on an imaginary network.
type cluster struct {
	t       *testing.T
	mu      sync.Mutex
	members map[string]*member
	dir     string
}

// member is a node's kernel and link. The cluster's lock protects it.
type member struct {
	c       *cluster
	name    string
	keeper  *Keeper // nil while it is off
	ctx     context.Context
	stop    func()
	old     bool // it runs a release without lists
	cutOff  bool
	conns   []net.Conn
	dials   int
	up      map[netip.Addr]bool
	open    []Connection
	tickled map[Connection][]time.Time
}

func inCluster(t *testing.T, test func(a, b, c *member)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, dir: t.TempDir(), members: map[string]*member{}}
		for _, name := range []string{"a", "b", "c"} {
			c.members[name] = &member{c: c, name: name}
		}
		for _, m := range c.members {
			m.start()
			defer m.crash()
		}
		test(c.members["a"], c.members["b"], c.members["c"])
	})
}

func (m *member) locked(f func()) {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	f()
}

func (m *member) start() {
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(m.c.members)), func(n string) bool { return n == m.name })
	k := New(Options{
		Kernel: m, Link: m, Successors: others, TTL: 3 * time.Second, File: filepath.Join(m.c.dir, m.name),
		Log: slog.New(slog.DiscardHandler),
	})
	m.locked(func() {
		m.ctx, m.stop = context.WithCancel(context.Background())
		m.keeper, m.up, m.open, m.tickled = k, map[netip.Addr]bool{}, nil, map[Connection][]time.Time{}
		go k.Run(m.ctx)
	})
}

func (m *member) crash() {
	m.locked(func() { m.stop(); m.keeper = nil })
	synctest.Wait()
}

func (m *member) cut(off bool) {
	m.locked(func() {
		m.cutOff = off
		for _, conn := range m.conns {
			conn.Close()
		}
	})
}

func (m *member) take(addr netip.Addr) {
	m.locked(func() { m.up[addr] = true })
	m.keeper.Announced([]netip.Addr{addr})
}

func (m *member) lose(addr netip.Addr) { m.locked(func() { delete(m.up, addr) }) }

// serve replaces the open connections, and waits for as long as the manual demands.
func (m *member) serve(all ...Connection) {
	m.locked(func() { m.open = all })
	time.Sleep(2 * time.Second)
}

// tickles checks which clients have got a tickle after a time.
func (m *member) tickles(after time.Duration, want ...Connection) {
	m.c.t.Helper()
	time.Sleep(after)
	m.locked(func() {
		missing := slices.ContainsFunc(want, func(c Connection) bool { return m.tickled[c] == nil })
		if missing || len(m.tickled) != len(want) {
			m.c.t.Errorf("%s tickled %d clients, want %d; one is missing: %v", m.name, len(m.tickled), len(want), missing)
		}
	})
}

func (m *member) Dial(_ context.Context, node string) (conn net.Conn, err error) {
	m.locked(func() {
		m.dials++
		switch to := m.c.members[node]; {
		case m.cutOff || to.cutOff || to.keeper == nil:
			err = errors.New("no route")
		case to.old:
			err = ErrUnsupported
		default:
			here, there := net.Pipe()
			conn, m.conns, to.conns = here, append(m.conns, here), append(to.conns, there)
			go to.keeper.Receive(to.ctx, m.name, there)
		}
	})
	return conn, err
}

func (m *member) Protects(a netip.Addr) bool { return a == vip || a == otherVIP }

func (m *member) Serves(a netip.Addr) (up bool) {
	m.locked(func() { up = m.up[a] })
	return up
}

func (m *member) Connections(each func(Connection)) (listed bool, _ error) {
	m.locked(func() {
		for _, c := range m.open {
			if m.up[c.Local.Addr()] {
				each(c)
			}
		}
		listed = len(m.up) > 0
	})
	return listed, nil
}

func (m *member) Tickle(all []Connection) error {
	m.locked(func() {
		for _, c := range all {
			m.tickled[c] = append(m.tickled[c], time.Now())
		}
	})
	return nil
}

const soon = 50 * time.Millisecond

func TestTheNextHolderTicklesTheClients(t *testing.T) {
	one := client(vip, 1)
	for name, story := range map[string]func(a, b, c *member) (next *member){
		"the holder crashes": func(a, b, _ *member) *member { a.crash(); return b },
		"the holder is cut off": func(a, b, _ *member) *member {
			a.cut(true)
			a.lose(vip)
			return b
		},
		"the holder closes its connections, and the failover is blocked for a day": func(a, b, _ *member) *member {
			a.take(otherVIP)
			a.serve()
			a.lose(vip)
			time.Sleep(24 * time.Hour)
			a.crash()
			return b
		},
		"the holder's daemon restarts, and keeps another VIP": func(a, b, c *member) *member {
			a.crash()
			a.start()
			a.take(otherVIP)
			a.serve(client(otherVIP, 2))
			return b
		},
		"the standby has restarted": func(a, b, c *member) *member {
			c.crash()
			b.crash()
			b.start()
			a.serve(one)
			a.crash()
			return b
		},
		"the only standby reloads while the failover is blocked": func(a, b, c *member) *member {
			a.crash()
			c.crash()
			for range 2 {
				time.Sleep(4 * time.Second)
				b.crash()
				b.start()
			}
			return b
		},
		"only the third member has the list": func(a, b, _ *member) *member {
			a.crash()
			b.crash()
			b.start()
			return b
		},
		"the holder reboots, and takes the VIP again": func(a, _, _ *member) *member {
			a.crash()
			a.start()
			return a
		},
		"a lone holder loses the VIP for a while": func(a, b, c *member) *member {
			b.crash()
			c.crash()
			a.lose(vip)
			a.serve()
			return a
		},
		"the next holder crashes at once": func(a, b, c *member) *member {
			a.crash()
			b.take(vip)
			time.Sleep(time.Millisecond)
			b.crash()
			return c
		},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(a, b, c *member) {
				a.take(vip)
				a.serve(one)
				a.serve(one)
				a.tickles(0)
				next := story(a, b, c)
				next.take(vip)
				next.tickles(soon, one)
				time.Sleep(2 * time.Second)
				if _, err := os.Stat(next.keeper.o.File); err == nil {
					t.Error("the file of the lists is left")
				}
			})
		})
	}
}

func TestAConnectionIsCoveredAfterTwoSeconds(t *testing.T) {
	for phase := range 10 {
		inCluster(t, func(a, b, _ *member) {
			a.take(vip)
			a.take(otherVIP)
			time.Sleep(time.Duration(phase) * 110 * time.Millisecond)
			a.serve(client(vip, 1), client(otherVIP, 2))
			a.crash()
			b.take(vip)
			b.tickles(soon, client(vip, 1))
		})
	}
}

func TestClosedConnectionsAreForgotten(t *testing.T) {
	inCluster(t, func(a, b, c *member) {
		old, brief, open := client(vip, 1), client(vip, 2), client(vip, 3)
		a.take(vip)
		a.serve(old, open)
		a.serve(open)
		time.Sleep(time.Minute + scanInterval/2)
		a.locked(func() { a.open = []Connection{open, brief} })
		time.Sleep(scanInterval)
		a.serve(open)
		a.lose(vip)
		b.take(vip)
		b.tickles(2*time.Minute, open)
		b.lose(vip)
		c.take(vip)
		c.tickles(soon) // b has released that client
	})
}

func TestTicklesAreLimitedAndEndWithThePermit(t *testing.T) {
	inCluster(t, func(a, b, _ *member) {
		all := clients(MaxConnections + 1000)
		a.take(vip)
		a.serve(all...)
		a.crash()
		b.take(vip)
		b.tickles(5*time.Second, all[:MaxConnections]...)
		b.lose(vip)
		time.Sleep(time.Hour)
		perSecond := map[int64]int{}
		b.locked(func() {
			for c, times := range b.tickled {
				if len(times) > 2 {
					t.Fatalf("%v got %d tickles", c, len(times))
				}
				for _, at := range times {
					perSecond[at.Unix()]++
				}
			}
		})
		if most := slices.Max(slices.Collect(maps.Values(perSecond))); most > ticklesPerSecond+ticklesAtOnce {
			t.Errorf("%d tickles in one second", most)
		}
	})
}

func TestOpenConnectionsReplaceClosedOnesInAFullList(t *testing.T) {
	l, now, all := newOwnList(time.Second, func(Connection) {}), time.Now(), clients(MaxConnections+1)
	serves := func(netip.Addr) bool { return true }
	l.update(now, all[1:], serves)
	l.update(now.Add(time.Minute), all[:MaxConnections], serves)
	if l.entries[all[0]] == nil || len(l.entries) != MaxConnections {
		t.Errorf("%d entries; the new one: %v", len(l.entries), l.entries[all[0]])
	}
}

func TestALongListIsClaimedWhole(t *testing.T) {
	inCluster(t, func(a, _, _ *member) {
		all := clients(2*perMessage + 1)
		a.take(vip)
		a.serve(all...)
		a.crash()
		a.start()
		a.take(vip)
		a.tickles(time.Second, all...)
	})
}

func TestAWaitingSYNIsTickledOnceByTheNextHolder(t *testing.T) {
	inCluster(t, func(a, b, c *member) {
		attempt := func(n int) Connection {
			w := client(vip, n)
			w.SYN = 7
			a.keeper.Waiting(w)
			return w
		}
		a.take(vip)
		attempt(1) // of a move that was cancelled
		time.Sleep(time.Minute)
		early := attempt(2)
		a.lose(vip)
		time.Sleep(200 * time.Millisecond)
		b.take(vip)
		b.tickles(soon, early)
		late := attempt(3)
		b.tickles(soon, early, late)
		c.tickles(time.Hour)
		b.locked(func() {
			if n := len(b.tickled[early]); n != 1 {
				t.Errorf("%d tickles", n)
			}
		})
	})
}

func TestTheNextHolderExpectsEachClientThatStillWaits(t *testing.T) {
	inCluster(t, func(a, b, _ *member) {
		for _, n := range []int{1, 2, 3, 2} { // the first has given up by the end, and the second repeats its SYN
			a.keeper.Waiting(client(vip, n))
			a.keeper.Waiting(client(otherVIP, n))
			time.Sleep(1500 * time.Millisecond)
		}
		want := []Connection{client(vip, 2), client(vip, 3)}
		if got := b.keeper.Expected([]netip.Addr{vip}); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

func TestADaemonLingersOnlyForWaitingClients(t *testing.T) {
	inCluster(t, func(a, _, _ *member) {
		for _, want := range []time.Duration{0, lingerTime} {
			began := time.Now()
			if a.keeper.Linger(); time.Since(began) != want {
				t.Errorf("lingered for %v, want %v", time.Since(began), want)
			}
			a.keeper.Waiting(client(vip, 1))
		}
	})
}

func TestOnlyANewClientOfAHolderThatIsCutOffIsStranded(t *testing.T) {
	inCluster(t, func(a, b, _ *member) {
		old, recent := client(vip, 1), client(vip, 2)
		stranded := func(when string, want bool) {
			t.Helper()
			if a.keeper.Stranded(old) || a.keeper.Stranded(recent) != want {
				t.Errorf("%s: want only the recent client, and %v", when, want)
			}
		}
		a.take(vip)
		a.serve(old)
		stranded("with working links", false)
		b.crash()
		a.serve(old)
		stranded("with one member left", false)
		a.cut(true)
		a.serve(old, recent)
		stranded("when cut off", true)
	})
}

func TestAHostWithManyConnectionsGetsMoreRounds(t *testing.T) {
	if few, many := len(connectionRounds(clients(10))), len(connectionRounds(clients(10000))); few != 6 || many*answersPerSecond < 10000 {
		t.Errorf("%d and %d rounds", few, many)
	}
}

func TestALateClaimTakesNothingFromALaterHolder(t *testing.T) {
	inCluster(t, func(a, b, c *member) {
		a.cut(true)
		a.take(vip)
		time.Sleep(time.Second)
		a.lose(vip)
		b.take(vip)
		b.serve(client(vip, 1))
		a.cut(false)
		time.Sleep(time.Minute)
		a.crash()
		b.crash()
		c.take(vip)
		c.tickles(soon, client(vip, 1))
	})
}

func TestAnIdleHolderAndAnOlderReleaseCostFewDials(t *testing.T) {
	inCluster(t, func(a, b, _ *member) {
		dials := func(after time.Duration, most int) {
			t.Helper()
			time.Sleep(after)
			a.locked(func() {
				if a.dials > most {
					t.Errorf("%d dials, want at most %d", a.dials, most)
				}
			})
		}
		dials(time.Hour, 0)
		a.take(vip)
		dials(time.Hour, 2)
		b.locked(func() { b.old = true })
		b.cut(false)
		a.serve(client(vip, 1))
		dials(time.Minute, 35)
	})
}

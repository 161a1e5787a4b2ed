package vip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

// strictFirewall tracks connections and drops invalid packets, as ufw and firewalld do.
const strictFirewall = `table inet fw { chain in { type filter hook input priority 0;
	ct state established,related accept; meta l4proto tcp ct state invalid drop; tcp dport != 5432 drop; }; }`

// firewalls are what may stand between a client and the server.
var firewalls = map[string]func(*stage){
	"no firewall": func(*stage) {},
	"NAT": func(s *stage) {
		s.onClient("nft", `table inet nat { chain out { type nat hook postrouting priority 100;
			meta l4proto tcp masquerade to :2000-2999; }; }`)
	},
	"firewalls": func(s *stage) {
		s.onClient("nft", strictFirewall)
		s.onNode("nft", strictFirewall)
	},
}

// clientEvents records what a ClientObserver learns.
type clientEvents struct {
	announced chan []netip.Addr
	waiting   chan Connection
	expected  *[]Connection
}

func observe(k *Kernel) clientEvents {
	e := clientEvents{make(chan []netip.Addr, 100), make(chan Connection, 100), new([]Connection)}
	k.Clients().Observe(e)
	return e
}

func (e clientEvents) Announced(addrs []netip.Addr) { e.announced <- addrs }
func (e clientEvents) Waiting(c Connection)         { e.waiting <- c }

func (e clientEvents) Expected([]netip.Addr) []Connection { return *e.expected }

// Stranded is true for the clients of port 81.
func (clientEvents) Stranded(c Connection) bool { return c.Local.Port() == 81 }

func (s *stage) connections(k *Kernel) (all []Connection, listed bool) {
	s.t.Helper()
	listed, err := k.Clients().Connections(func(c Connection) { all = append(all, c) })
	s.must(err)
	return all, listed
}

func (s *stage) takeOver(k *Kernel) {
	s.t.Helper()
	s.bind(k, "db", time.Minute)
	s.must(k.Announce(s.t.Context(), "db"))
}

func TestATickleResetsTheClientsOfThePreviousHolder(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, install := range firewalls {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			install(s)
			k := s.kernel()
			s.takeOver(k)
			clients := []pair{s.connect(s.clientFile, vip4, heldPort), s.connect(s.clientFile, vip6, heldPort)}
			s.answer(clients...)
			s.arrives(patience, clients...)
			list, _ := s.connections(k)

			s.must(k.Clients().Tickle(list)) // this node has them
			s.answer(clients...)
			s.arrives(patience, clients...)

			s.must(k.Unbind("db")) // no reset passes the guard, as after a power cut
			s.takeOver(k)
			for _, p := range clients {
				if err := p.read(100 * time.Millisecond); errors.Is(err, syscall.ECONNRESET) {
					t.Fatalf("%s needs no tickle", p.name)
				}
			}
			for _, p := range clients {
				within(t, patience, p.name+" is reset", func() bool {
					s.must(k.Clients().Tickle(list))
					return errors.Is(p.read(100*time.Millisecond), syscall.ECONNRESET)
				})
			}
		})
	}
}

func TestOnlyAnAnnouncedAddressWithAPermitTickles(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	s.onClient("nft", "table inet seen { chain in { type filter hook input priority 0; tcp dport 9 counter; }; }")
	k := s.kernel()
	events := observe(k)
	s.bind(k, "web", time.Minute)
	tickles := func(when string, want string) {
		t.Helper()
		client := netip.MustParseAddrPort("10.99.0.2:9")
		for _, from := range []netip.Addr{vip4, spare4, netip.MustParseAddr("10.99.0.1")} {
			s.must(k.Clients().Tickle([]Connection{{Local: netip.AddrPortFrom(from, heldPort), Remote: client}}))
		}
		s.onNode("ping", "-c1", "-W10", client.Addr().String()) // it follows the tickles
		if rules := s.onClient("nft", "list", "table", "inet", "seen"); !strings.Contains(rules, "packets "+want+" ") {
			t.Errorf("%s, want %s tickles in all:\n%s", when, want, rules)
		}
	}
	tickles("without a permit", "0")
	s.bind(k, "db", time.Minute)
	tickles("before the announcement", "0")
	s.must(k.Announce(t.Context(), "db"))
	tickles("after it", "1")
	s.takeOver(k) // a renewal and a refresh
	s.must(k.Unbind("db"))
	tickles("when the group is down", "1")
	if len(events.announced) != 1 || !slices.Contains(<-events.announced, vip4) {
		t.Error("want one report of the announcement, with the VIP")
	}
}

func TestOnlyTheClientsOfVIPsThatAreUpAreListed(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	s.takeOver(k)
	s.connect(s.clientFile, netip.MustParseAddr("10.99.0.1"), heldPort)
	s.connect(s.nodeFile, vip4, heldPort) // it ends with the address
	var want []Connection
	for _, addr := range []netip.Addr{vip4, vip6} {
		p := s.connect(s.clientFile, addr, 80)
		want = append(want, Connection{Local: netip.AddrPortFrom(addr, 80), Remote: netip.MustParseAddrPort(p.client.LocalAddr().String())})
		got, _ := s.connections(k)
		slices.SortFunc(got, func(a, b Connection) int { return a.Local.Compare(b.Local) })
		if !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	within(t, patience, "a scan is skipped while no connection is opened", func() bool {
		_, listed := s.connections(k)
		return !listed
	})
	s.must(k.Unbind("db"))
	if got, listed := s.connections(k); listed || len(got) > 0 {
		t.Errorf("a group that is down lists %v", got)
	}
}

// waiter is a client whose SYN has been dropped.
type waiter struct {
	Connection
	ended chan error
}

func (s *stage) wait(e clientEvents, addr netip.Addr) waiter {
	s.t.Helper()
	return s.waitFrom(s.clientFile, e, addr)
}

func (s *stage) waitFrom(from namespace, e clientEvents, addr netip.Addr) waiter {
	s.t.Helper()
	w := waiter{ended: make(chan error, 1)}
	go s.inside(from, func() {
		conn, err := net.DialTimeout("tcp", netip.AddrPortFrom(addr, heldPort).String(), patience)
		if err == nil {
			conn.Close()
		}
		w.ended <- err
	})
	for w.Local.Addr() != addr {
		select {
		case w.Connection = <-e.waiting:
		case err := <-w.ended:
			s.t.Fatalf("a connection to %v doesn't wait: %v", addr, err)
		}
	}
	return w
}

func (s *stage) suspend(k *Kernel, how Suspension) {
	s.t.Helper()
	var err error
	s.inside(s.nodeFile, func() { err = k.ServerPort("db", heldPort).Suspend(how) })
	s.must(err)
}

// Both ways to end a wait must beat TCP's timer of one second. A busy machine gets several tries.
func TestClientsThatWaitedConnectAtOnce(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	ends := map[string]func(*stage, *Kernel, []Connection){
		"the move is cancelled": func(s *stage, k *Kernel, _ []Connection) {
			s.must(k.ServerPort("db", heldPort).Resume(nil))
		},
		"the move succeeds": func(s *stage, k *Kernel, waiting []Connection) {
			s.inside(s.nodeFile, func() { s.must(k.ServerPort("db", heldPort).Disconnect()) })
			s.must(k.Unbind("db"))
			s.takeOver(k)
			s.must(k.Clients().Tickle(waiting))
		},
	}
	for firewall, install := range firewalls {
		for name, end := range ends {
			t.Run(name+", "+firewall, func(t *testing.T) {
				t.Parallel()
				s := newStage(t)
				install(s)
				s.listen(heldPort)
				k := s.kernel()
				events := observe(k)
				within(t, 3*patience, "the clients connect within a second", func() bool {
					s.takeOver(k)
					s.suspend(k, Suspension{})
					for len(events.waiting) > 0 {
						<-events.waiting
					}
					began := time.Now()
					four, six := s.wait(events, vip4), s.wait(events, vip6)
					end(s, k, []Connection{four.Connection, six.Connection})
					s.must(errors.Join(<-four.ended, <-six.ended))
					return time.Since(began) < 900*time.Millisecond
				})
				if changes := s.reconcile(k); len(changes) > 0 {
					t.Errorf("the guard is repaired: %v", changes)
				}
			})
		}
	}
}

func (s *stage) listen(port int) {
	s.t.Helper()
	s.listenAt(s.nodeFile, fmt.Sprintf(":%d", port))
}

func TestASuspensionStopsOnlyNewConnectionsToOnePort(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	s.takeOver(k)
	s.bind(k, "web", time.Minute)
	all := s.clients()
	s.suspend(k, Suspension{ExceptLocal: true})
	s.bind(k, "db", time.Minute)
	if err, is := errors.AsType[net.Error](s.attempt(vip4, heldPort, 200*time.Millisecond)); !is || !err.Timeout() {
		t.Errorf("after a renewal a new connection ends with %v", err)
	}
	all = append(all, s.connect(s.nodeFile, vip4, heldPort), s.connect(s.clientFile, vip4, heldPort+1),
		s.connect(s.clientFile, spare4, heldPort), s.connect(s.clientFile, netip.MustParseAddr("10.99.0.1"), heldPort))
	s.answer(all...)
	s.arrives(patience, all...)

	s.must(k.Close())
	s.must(s.kernel().Sweep([]string{"db"}))
	s.must(s.attempt(vip4, heldPort, patience)) // the suspension has ended with its daemon
}

func TestOnlyANewClientIsANewcomer(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	s.takeOver(k)
	newcomers := func() (all []Newcomer) {
		s.inside(s.nodeFile, func() { all = k.ServerPort("db", heldPort).Newcomers() })
		return all
	}
	s.connect(s.clientFile, netip.MustParseAddr("10.99.0.1"), heldPort)
	s.must(s.connect(s.clientFile, vip4, heldPort).server.Close()) // its client keeps it open
	busy := s.connect(s.clientFile, vip4, heldPort)
	if all := newcomers(); len(all) != 1 || all[0].Remote.String() != busy.client.LocalAddr().String() {
		t.Errorf("the newcomers are %v, want %v", all, busy.client.LocalAddr())
	}
	within(t, patience, "a busy client is none", func() bool {
		_, err := busy.client.Write([]byte("x"))
		s.must(err)
		return len(newcomers()) == 0
	})
}

func TestASuspensionEndsEvenAfterALateRenewal(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	s.takeOver(k)
	s.suspend(k, Suspension{})
	k.mu.Lock()
	k.groups.byName["db"].openUntil = 0 // as just before the permit ends
	k.mu.Unlock()
	s.bind(k, "db", time.Minute)
	s.must(k.ServerPort("db", heldPort).Resume(nil))
	s.must(s.attempt(vip4, heldPort, patience))
}

// A busy machine may miss the moment, and gets several tries.
func TestOnlyStrandedClientsAreResetBeforeTheGuardCloses(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	observe(k)
	within(t, 3*patience, "the stranded clients are reset", func() bool {
		s.must(k.Unbind("db"))
		s.takeOver(k)
		known, four, six := s.connect(s.clientFile, vip4, 80), s.connect(s.clientFile, vip4, 81), s.connect(s.clientFile, vip6, 81)
		s.answer(four)
		s.arrives(patience, four)
		_ = k.Bind(s.permit("db", 500*time.Millisecond)) // the last renewal
		reset := errors.Is(four.read(time.Second), syscall.ECONNRESET) && errors.Is(six.read(time.Second), syscall.ECONNRESET)
		if errors.Is(known.read(100*time.Millisecond), syscall.ECONNRESET) {
			t.Errorf("%s is reset, although a late renewal could have saved it", known.name)
		}
		return reset
	})
}

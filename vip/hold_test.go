package vip

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

const heldPort = 5432

func withPort(o *Options) { o.Ports = map[string]uint16{"db": heldPort} }

// pair is both ends of a connection.
type pair struct {
	name           string
	client, server net.Conn
}

// connect has a client in a namespace connect to a server on the node that listens on all addresses.
func (s *stage) connect(from namespace, addr netip.Addr, port uint16) (p pair) {
	s.t.Helper()
	var err error
	listener := s.listenAt(s.nodeFile, fmt.Sprintf(":%d", port))
	defer listener.Close()
	s.inside(from, func() {
		p.client, err = net.DialTimeout("tcp", netip.AddrPortFrom(addr, port).String(), patience)
	})
	s.must(err)
	p.server, err = listener.Accept()
	s.must(err)
	s.t.Cleanup(func() { p.client.Close(); p.server.Close() })
	p.name = p.client.LocalAddr().String() + " to " + p.client.RemoteAddr().String()
	return p
}

func (s *stage) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// clients are those that a hold concerns: of both families, from afar and on the node itself.
func (s *stage) clients() []pair { return append(s.clientsOfVIPs(), s.directClients()...) }

func (s *stage) clientsOfVIPs() (all []pair) {
	for _, from := range []namespace{s.clientFile, s.nodeFile} {
		all = append(all, s.connect(from, vip4, heldPort), s.connect(from, vip6, heldPort))
	}
	return all
}

var ownAddress4, ownAddress6 = netip.MustParseAddr("10.99.0.1"), netip.MustParseAddr("fd99::1")

// directClients come by the node's own addresses, and by loopback.
func (s *stage) directClients() []pair {
	return []pair{
		s.connect(s.clientFile, ownAddress4, heldPort), s.connect(s.clientFile, ownAddress6, heldPort),
		s.connect(s.nodeFile, netip.MustParseAddr("127.0.0.1"), heldPort),
		s.connect(s.nodeFile, netip.IPv6Loopback(), heldPort),
	}
}

func (s *stage) answer(all ...pair) {
	s.t.Helper()
	for _, p := range all {
		_, err := p.server.Write([]byte("x"))
		s.must(err)
	}
}

func (p pair) read(limit time.Duration) error {
	p.client.SetDeadline(time.Now().Add(limit))
	_, err := io.ReadFull(p.client, make([]byte, 1))
	return err
}

func (s *stage) nothingArrives(all ...pair) {
	s.t.Helper()
	for _, p := range all {
		if p.read(25*time.Millisecond) == nil {
			s.t.Errorf("%s got the answer", p.name)
		}
	}
}

func (s *stage) arrives(limit time.Duration, all ...pair) {
	s.t.Helper()
	for _, p := range all {
		if err := p.read(limit); err != nil {
			s.t.Errorf("%s: %v", p.name, err)
		}
	}
}

func TestAHoldConcernsOnePortOnEveryAddress(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	// TCP's own next attempt comes too late for this test, as it does after a long hold.
	s.onNode("ip", "route", "replace", "10.99.0.0/24", "dev", "wire", "rto_min", "60s")
	s.onNode("ip", "route", "add", "fd99::2", "dev", "wire", "rto_min", "60s")
	k := s.kernel(withPort)
	s.bind(k, "db", time.Minute)
	s.bind(k, "web", time.Minute)
	held := s.clients()
	s.must(k.Hold("db"))
	held = append(held, s.clients()...) // they can still connect
	held = append(held, s.connect(s.clientFile, spare4, heldPort))
	others := []pair{s.connect(s.clientFile, vip4, heldPort+1), s.connect(s.clientFile, ownAddress4, heldPort+1)}
	s.answer(append(others, held...)...)
	s.arrives(patience, others...)
	s.nothingArrives(held...)
	if changes := s.reconcile(k); len(changes) > 0 || !k.Holds("db") || k.Holds("web") {
		t.Errorf("changes %v; holds db: %v, web: %v", changes, k.Holds("db"), k.Holds("web"))
	}

	s.must(k.Release("db"))
	s.arrives(patience, held...)
	if changes := s.reconcile(k); len(changes) > 0 || strings.Contains(s.onNode("nft", "list", "ruleset"), "hold_") {
		t.Errorf("the hold left something behind; changes: %v", changes)
	}
}

func TestHeldAnswersNeverLeak(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	successor := func(s *stage, k *Kernel, keep []string, change ...func(*Options)) *Kernel {
		s.must(k.disconnect())
		k = s.kernel(change...)
		s.must(k.Sweep(keep))
		return k
	}
	for name, end := range map[string]func(*stage, *Kernel) *Kernel{
		"the hold is discarded": func(s *stage, k *Kernel) *Kernel {
			s.must(k.Discard("db"))
			return k
		},
		"the address goes, and comes back": func(s *stage, k *Kernel) *Kernel {
			s.must(k.Unbind("db"))
			s.bind(k, "db", time.Minute)
			s.must(k.Release("db"))
			return k
		},
		"a successor doesn't keep the group": func(s *stage, k *Kernel) *Kernel { return successor(s, k, nil, withPort) },
		"a successor holds nothing back":     func(s *stage, k *Kernel) *Kernel { return successor(s, k, []string{"db"}) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			k := s.kernel(withPort)
			s.bind(k, "db", time.Minute)
			living, dead := s.clients(), s.clients()
			s.must(k.Hold("db"))
			s.answer(append(living, dead...)...)
			for _, p := range dead {
				p.server.Close() // the socket outlives a server that is killed
			}
			if name == "the address goes, and comes back" { // that ends only the connections to the VIPs
				living, dead = living[:4], dead[:4]
			}
			k = end(s, k)
			s.bind(k, "db", time.Minute)
			if strings.Contains(s.onNode("nft", "list", "ruleset"), "hold_") {
				t.Error("the hold stays")
			}
			for _, p := range append(living, dead...) {
				p.client.Write([]byte("?")) // a socket that survived would send its answer now
				if err := p.read(patience); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
					t.Errorf("%s was not reset: %v", p.name, err)
				}
			}
		})
	}
}

func TestAHoldStaysWhereConnectionsCannotBeDestroyed(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(withPort)
	s.bind(k, "db", time.Minute)
	held := s.clients()
	s.must(k.Hold("db"))
	s.answer(held...)
	s.must(k.ports.sockets.Close())
	if k.Discard("db") == nil || !k.Holds("db") {
		t.Error("the hold ended")
	}
	s.nothingArrives(held...)
}

func TestAHoldOutlastsItsProcessAndAFirewallReload(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(withPort, shared)
	s.bind(k, "db", time.Minute)
	held := s.clients()
	s.must(k.Hold("db"))
	s.answer(held...)
	saved := filepath.Join(t.TempDir(), "ruleset")
	rules := "flush ruleset\n"
	for _, set := range []string{"exempt4_5432", "exempt6_5432", "login4_5432", "login6_5432"} {
		rules += s.onNode("nft", "list", "set", "inet", "solevip_test", set)
	}
	rules += s.onNode("nft", "list", "chain", "inet", "solevip_test", "hold_5432")
	s.must(os.WriteFile(saved, []byte(rules), 0o600))

	s.must(k.Close())
	k = s.kernel(withPort, shared)
	s.must(k.Sweep([]string{"db"}))
	s.bind(k, "db", time.Minute)
	s.onNode("nft", "-f", saved)
	if changes := s.reconcile(k); len(changes) == 0 {
		t.Error("the reload was not noticed")
	}
	for _, p := range held {
		p.client.Write([]byte("?"))
	}
	s.nothingArrives(held...)
	s.must(k.Release("db"))
	s.arrives(patience, held...)

	s.onNode("nft", "-f", saved) // that brings back a hold that has ended
	s.reconcile(k)
	s.answer(held...)
	s.arrives(patience, held...)
}

func TestANarrowedHoldWidensByItself(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(withPort, shared)
	s.bind(k, "db", time.Minute)
	first, second, readers := s.clients()[:2], s.clients()[:2], s.clients()[:2]
	holdOnly := func(lasts time.Duration, held ...pair) {
		ports := []uint16{0}
		for port := range uint16(5000) { // a busy server
			ports = append(ports, port+1)
		}
		for _, p := range held {
			ports = append(ports, uint16(p.client.LocalAddr().(*net.TCPAddr).Port))
		}
		s.must(k.HoldOnly("db", ports, k.clock()+lasts))
	}
	holdOnly(time.Minute, slices.Concat(first, second)...)
	s.answer(slices.Concat(first, second, readers)...)
	s.arrives(patience, readers...)
	s.nothingArrives(slices.Concat(first, second)...)

	holdOnly(time.Minute, second...)
	s.arrives(patience, first...)
	if changes := s.reconcile(k); len(changes) > 0 {
		t.Errorf("changes: %v", changes)
	}
	saved := filepath.Join(t.TempDir(), "ruleset")
	s.must(os.WriteFile(saved, []byte("flush ruleset\n"+s.onNode("nft", "list", "ruleset")), 0o600))
	s.onNode("nft", "--check", "-f", saved)

	holdOnly(100*time.Millisecond, second...)
	time.Sleep(200 * time.Millisecond) // as if the daemon had died
	s.answer(readers...)
	s.nothingArrives(readers...)
	holdOnly(time.Minute, second...)
	s.arrives(patience, readers...)

	s.must(k.Close())
	k = s.kernel(withPort, shared)
	s.must(k.Sweep([]string{"db"}))
	s.bind(k, "db", time.Minute)
	s.answer(readers...)
	s.nothingArrives(slices.Concat(second, readers)...)
	s.must(k.Release("db"))
	s.arrives(patience, slices.Concat(second, readers)...)
}

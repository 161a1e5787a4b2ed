package vip

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/network/screen"
	"github.com/solevip/solevip/test/kit/tier"
)

func screenOf(k *Kernel) PortScreen { return k.PortScreen("db") }

func (p pair) remote() netip.AddrPort {
	a := netip.MustParseAddrPort(p.server.RemoteAddr().String())
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}

// message is one of PostgreSQL's first messages, with a code and some more bytes.
func message(code uint32, more int) []byte {
	head := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(8+more)), code)
	return append(head, bytes.Repeat([]byte{7}, more)...)
}

const cancelCode, sslCode, gssCode = 80877102, 80877103, 80877104

// reaches fails unless the server gets a message.
func (s *stage) reaches(p pair, want []byte) {
	s.t.Helper()
	got := make([]byte, len(want))
	p.server.SetReadDeadline(time.Now().Add(patience))
	if _, err := io.ReadFull(p.server, got); err != nil || !bytes.Equal(got, want) {
		s.t.Fatalf("%s: the server got %x (%v), want %x", p.name, got, err, want)
	}
}

func (s *stage) sendsFreely(p pair, request []byte) {
	s.t.Helper()
	must(p.client.Write(request))
	s.reaches(p, request)
}

// isStopped sends a request, and returns it as the daemon gets it.
func (s *stage) isStopped(k *Kernel, p pair, request []byte) screen.Request {
	s.t.Helper()
	for len(screenOf(k).Requests()) > 0 { // repetitions of earlier ones
		<-screenOf(k).Requests()
	}
	must(p.client.Write(request))
	p.server.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
	if n, _ := p.server.Read(make([]byte, 1)); n > 0 {
		s.t.Fatalf("%s: the request %x was not stopped", p.name, request)
	}
	for limit := time.After(patience); ; {
		select {
		case r := <-screenOf(k).Requests():
			if r.From == p.remote() {
				return r
			}
		case <-limit:
			s.t.Fatalf("%s: the request was not reported", p.name)
		}
	}
}

// withoutRetransmission makes the remote client's own repetitions come too late for a test.
func (s *stage) withoutRetransmission() {
	for _, to := range []string{"10.99.0.1", "fd99::1"} {
		s.onClient("ip", "route", "replace", to, "dev", "wire", "rto_min", "60s")
	}
}

func TestACancelWaitsUntilItIsPassed(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(withPort)
	s.bind(k, "db", time.Hour)
	s.must(screenOf(k).Screen(screen.Rules{Cancels: true}))
	for _, kind := range []struct {
		before     []uint32
		key        int
		timestamps string
	}{{nil, 4, "1"}, {[]uint32{gssCode, sslCode}, 4, "1"}, {[]uint32{sslCode}, 255, "0"}} {
		s.onNode("sysctl", "-q", "net.ipv4.tcp_timestamps="+kind.timestamps)
		for _, p := range s.clients() {
			for _, code := range kind.before {
				s.sendsFreely(p, message(code, 0))
			}
			cancel := message(cancelCode, 4+kind.key)
			r := s.isStopped(k, p, cancel)
			if !r.Cancel {
				t.Errorf("%s: not reported as a cancel", p.name)
			}
			s.must(screenOf(k).Pass([]screen.Request{r}))
			s.reaches(p, cancel)
		}
	}
	p := s.directClients()[0]
	r := s.isStopped(k, p, message(cancelCode, 8))
	r.Segment = nil // so only the client's repetition can arrive
	s.must(screenOf(k).Pass([]screen.Request{r}))
	s.reaches(p, message(cancelCode, 8))
	if changes := s.reconcile(k); len(changes) > 0 {
		t.Errorf("changes: %v", changes)
	}
}

func TestAPassedRequestNeedsNoRetransmission(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	s.withoutRetransmission()
	k := s.kernel(nodePortAt(5000))
	s.bind(k, "db", time.Hour)
	s.must(screenOf(k).Screen(screen.Rules{Cancels: true}))
	direct := s.directClients()
	hosts := map[namespace][]string{s.clientFile: {"10.99.0.1", "fd99::1"}}
	ports := portStage{s, s.listenAt(s.nodeFile, ":5432"), hosts}
	for _, p := range append(direct, ports.accepted("5000")...) {
		cancel := message(cancelCode, 9) // an odd length
		s.must(screenOf(k).Pass([]screen.Request{s.isStopped(k, p, cancel)}))
		s.reaches(p, cancel)
		s.answer(p)
		s.arrives(patience, p)
	}
}

// The daemon's copy of a request arrives on the loopback interface, which most firewalls trust.
func TestARequestThatTheFirewallDropsIsNotPassed(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(withPort)
	s.bind(k, "db", time.Hour)
	s.must(screenOf(k).Screen(screen.Rules{Cancels: true}))
	all := s.directClients()
	remote, local := all[:2], all[2]
	s.onNode("nft", `table inet wall { chain in { type filter hook input priority filter + 10;
		iif lo accept; tcp dport 5432 drop; }; }`)
	for _, p := range remote {
		must(p.client.Write(message(cancelCode, 8)))
	}
	must(local.client.Write(message(cancelCode, 8)))
	var stopped []screen.Request
	for len(stopped) == 0 || stopped[len(stopped)-1].From != local.remote() {
		select {
		case r := <-screenOf(k).Requests():
			stopped = append(stopped, r)
		case <-time.After(patience):
			t.Fatal("the local request was not reported")
		}
	}
	s.must(screenOf(k).Pass(stopped))
	s.reaches(local, message(cancelCode, 8))
	for _, p := range remote {
		p.server.SetReadDeadline(time.Now().Add(25 * time.Millisecond))
		if n, _ := p.server.Read(make([]byte, 1)); n > 0 {
			t.Errorf("%s: the request has bypassed the firewall", p.name)
		}
	}
}

func TestAScreenEndsWithItsCause(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	successor := func(s *stage, k *Kernel, keep []string, change ...func(*Options)) {
		s.must(k.disconnect())
		s.must(s.kernel(append(change, shared)...).Sweep(keep))
	}
	for name, end := range map[string]func(*stage, *Kernel){
		"it is removed":                      func(s *stage, k *Kernel) { s.must(screenOf(k).Screen(screen.Rules{})) },
		"a successor doesn't keep the group": func(s *stage, k *Kernel) { successor(s, k, nil, withPort) },
		"a successor has no database":        func(s *stage, k *Kernel) { successor(s, k, []string{"db"}) },
		"nobody renews it": func(s *stage, _ *Kernel) {
			set := s.onNode("nft", "list", "set", "inet", "solevip_test", "screened_5432")
			if !strings.Contains(set, "timeout 15s") {
				s.t.Errorf("it doesn't expire:\n%s", set)
			}
			s.onNode("nft", "flush", "set", "inet", "solevip_test", "screened_5432")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			k := s.kernel(withPort, shared)
			s.bind(k, "db", time.Hour)
			s.must(screenOf(k).Screen(screen.Rules{Cancels: true, NewConnections: true, Logins: true}))
			end(s, k)
			for _, p := range s.directClients() {
				s.sendsFreely(p, message(cancelCode, 8))
			}
		})
	}
}

func TestOnlyNewConnectionsAreStopped(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(withPort)
	s.bind(k, "db", time.Hour)
	old, kill := s.clients(), []byte("KILL QUERY 7")
	s.must(screenOf(k).Screen(screen.Rules{NewConnections: true}))
	for _, p := range old {
		s.sendsFreely(p, kill)
	}
	for _, addr := range []netip.Addr{vip4, vip6, ownAddress4, ownAddress6} {
		p := s.connect(s.clientFile, addr, heldPort)
		s.must(screenOf(k).Pass([]screen.Request{s.isStopped(k, p, kill)}))
		s.reaches(p, kill)
	}
}

func TestALoginGoesOnDuringAHoldUntilItIsAClients(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(withPort)
	s.bind(k, "db", time.Hour)
	begun := s.directClients()
	s.must(screenOf(k).Screen(screen.Rules{Logins: true}))
	s.must(k.Hold("db"))
	for i := range 2 * len(begun) {
		var p pair
		if i < len(begun) {
			p = begun[i]
			s.answer(p)
			s.nothingArrives(p)
			s.must(screenOf(k).Screen(screen.Rules{Logins: true, LoggingIn: []netip.AddrPort{p.remote()}}))
		} else {
			p = s.directClients()[i-len(begun)]
			s.answer(p)
		}
		s.arrives(patience, p)
		for _, login := range []bool{true, true, false} {
			r := s.isStopped(k, p, []byte("?"))
			r.Login = login
			s.must(screenOf(k).Pass([]screen.Request{r}))
			s.reaches(p, []byte("?"))
			if s.answer(p); login {
				s.arrives(patience, p)
			}
		}
		s.nothingArrives(p)
	}
	atVIP := s.connect(s.clientFile, vip4, heldPort)
	s.answer(atVIP)
	s.nothingArrives(atVIP)
}

func TestExemptConnectionsAreNeitherHeldNorReset(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(withPort)
	s.bind(k, "db", time.Hour)
	replicas, former, atVIP := s.directClients(), s.directClients(), s.connect(s.clientFile, vip4, heldPort)
	exempt := func(all ...pair) {
		s.must(screenOf(k).Screen(screen.Rules{Logins: true, Exempt: convert(all, pair.remote)}))
	}
	exempt(slices.Concat(replicas, former)...)
	s.must(k.Hold("db"))
	exempt(append(replicas, atVIP)...)
	s.answer(slices.Concat(replicas, former, []pair{atVIP})...)
	s.arrives(patience, replicas...)
	s.nothingArrives(append(former, atVIP)...)
	listed := must(screenOf(k).Connections())
	if want := (screen.Connection{From: replicas[2].remote(), Own: true}); len(listed) != 9 ||
		!slices.Contains(listed, want) || !slices.Contains(listed, screen.Connection{From: atVIP.remote()}) {
		t.Errorf("connections: %v", listed)
	}

	s.must(k.Discard("db"))
	s.answer(replicas...)
	s.arrives(patience, replicas...)
	portStage{stage: s}.wereReset(append(former, atVIP))
}

func TestAKernelThatCannotStopRequestsStillLetsMembersLogIn(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(withPort)
	k.ports.cannotStop[heldPort] = errors.New("no netfilter log")
	s.bind(k, "db", time.Hour)
	s.must(k.Hold("db"))
	p := s.directClients()[0]
	s.must(screenOf(k).Screen(screen.Rules{Cancels: true, Logins: true, LoggingIn: []netip.AddrPort{p.remote()}}))
	s.sendsFreely(p, message(cancelCode, 8))
	s.answer(p)
	s.arrives(patience, p)
	s.must(screenOf(k).Screen(screen.Rules{Cancels: true, Logins: true}))
	s.answer(p)
	s.nothingArrives(p)
}

func TestTheHoldOfAStandbyThatLeftIsDiscarded(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(withPort)
	s.bind(k, "db", time.Hour)
	clients, standby := s.clients(), s.connect(s.clientFile, ownAddress4, heldPort)
	must(k.WatchStandby("db", standby.remote(), time.Hour))
	s.must(standby.client.Close())
	standby.server.Read(make([]byte, 1)) // until the kernel has seen it
	s.answer(clients...)
	blocked := screenOf(k).Blocks()
	s.must(k.Discard("db"))
	must(k.WatchStandby("db", netip.AddrPort{}, time.Hour))
	if blocks := screenOf(k).Blocks(); !blocked || blocks {
		t.Errorf("Blocks is %v during the hold, and %v after it", blocked, blocks)
	}
	portStage{stage: s}.wereReset(clients)
}

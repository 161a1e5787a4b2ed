package vip

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

func TestAStandbyThatLeavesStartsAHold(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(withPort, shared)
	s.bind(k, "db", time.Hour)
	clients := s.clients()
	leave := func(p pair) {
		s.must(p.client.Close())
		p.server.Read(make([]byte, 1)) // until the kernel has seen it
		s.answer(clients...)
	}
	watch := func(p pair, lasts time.Duration) (holds bool) {
		return must(k.WatchStandby("db", netip.MustParseAddrPort(p.client.LocalAddr().String()), lasts))
	}
	own4, own6 := netip.MustParseAddr("10.99.0.1"), netip.MustParseAddr("fd99::1")
	for own, linger := range map[netip.Addr]int{own4: -1, own6: 0} { // FIN and RST
		standby := s.connect(s.clientFile, own, heldPort)
		s.must(standby.client.(*net.TCPConn).SetLinger(linger))
		watch(standby, time.Hour)
		s.must(k.guard.Install())
		if strings.Contains(s.onNode("nft", "list", "ruleset"), "chain standby_") {
			t.Error("the watch has outlasted an installation")
		}
		watch(standby, time.Hour)
		leave(s.connect(s.clientFile, own, heldPort)) // another connection of the standby's node
		s.arrives(patience, clients...)

		leave(standby)
		if !watch(standby, time.Hour) {
			t.Error("the hold is not reported")
		}
		if changes := s.reconcile(k); len(changes) > 0 {
			t.Errorf("changes: %v", changes)
		}
		s.nothingArrives(clients...)
		must(k.WatchStandby("db", netip.AddrPort{}, time.Hour))
		s.arrives(patience, clients...)
	}

	standby := s.connect(s.clientFile, own4, heldPort)
	watch(standby, 100*time.Millisecond)
	leave(standby)
	s.arrives(patience, clients...)

	for _, left := range []bool{false, true} {
		standby = s.connect(s.clientFile, own4, heldPort)
		if watch(standby, time.Hour); left {
			leave(standby)
		}
		s.must(k.disconnect())
		k = s.kernel(withPort, shared)
		if s.must(k.Sweep([]string{"db"})); k.Holds("db") != left {
			t.Errorf("the standby has left: %v, but the next process holds: %v", left, !left)
		}
	}
	s.nothingArrives(clients...)
}

// A daemon that was frozen has started no hold, so only the expired guard stops the answers.
func TestAnswersBehindAnExpiredGuardNeverLeak(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(withPort)
	s.bind(k, "db", time.Minute)
	living, dead := s.clientsOfVIPs(), s.clientsOfVIPs()
	s.bind(k, "db", 2*time.Second)
	time.Sleep(2 * time.Second)
	s.answer(append(living, dead...)...)
	for _, p := range dead {
		p.server.Close()
	}
	s.bind(k, "db", time.Minute)
	for _, p := range append(living, dead...) {
		p.client.Write([]byte("?")) // a socket that survived would send its answer now
		if p.read(time.Second) == nil {
			t.Errorf("%s got the answer", p.name)
		}
	}
}

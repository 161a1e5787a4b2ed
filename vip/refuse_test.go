package vip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

func (s *stage) refuse(k *Kernel) {
	s.t.Helper()
	var err error
	s.inside(s.nodeFile, func() { err = k.Refuse("db", heldPort) })
	s.must(err)
}

// attempt is how a client's connection ends while a server listens on the node.
func (s *stage) attempt(addr netip.Addr, port uint16, limit time.Duration) (err error) {
	s.t.Helper()
	listener := s.listenAt(s.nodeFile, fmt.Sprintf(":%d", port))
	defer listener.Close()
	s.inside(s.clientFile, func() {
		var conn net.Conn
		if conn, err = net.DialTimeout("tcp", netip.AddrPortFrom(addr, port).String(), limit); err == nil {
			conn.Close()
		}
	})
	return err
}

func (s *stage) isRefused(when string) {
	s.t.Helper()
	for _, addr := range []netip.Addr{vip4, vip6} {
		if err := s.attempt(addr, heldPort, refuseTime); !errors.Is(err, syscall.ECONNREFUSED) {
			s.t.Errorf("%s a connection to %v ends with %v", when, addr, err)
		}
	}
}

func TestRefusedClientsWaitForNoTimer(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	for range 2 { // the group comes back
		s.bind(k, "db", time.Minute)
		clients := s.clientsOfVIPs()
		s.refuse(k)
		s.isRefused("while the addresses are up")
		s.must(k.Unbind("db"))
		s.isRefused("when they are down")
		for _, p := range clients {
			if err := p.read(patience); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("%s waits for an answer, and gets %v", p.name, err)
			}
		}
		if changes := s.reconcile(k); len(changes) > 0 {
			t.Errorf("the guard is repaired: %v", changes)
		}
	}
}

func TestARefusalConcernsOnePortOfOneGroup(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	s.bind(k, "db", time.Minute)
	s.bind(k, "web", time.Minute)
	others := func() []pair {
		return []pair{
			s.connect(s.clientFile, vip4, heldPort+1), s.connect(s.clientFile, spare4, heldPort),
			s.connect(s.clientFile, netip.MustParseAddr("10.99.0.1"), heldPort),
		}
	}
	all := others()
	s.refuse(k)
	s.bind(k, "db", time.Minute)
	s.isRefused("after a renewal")
	all = append(all, others()...)
	s.answer(all...)
	s.arrives(patience, all...)
}

func TestClientsOfTheNextHolderAreNotRefused(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	s.onClient("ip", "neigh", "replace", vip4.String(), "lladdr", "02:00:00:00:00:77", "dev", "wire")
	s.bind(k, "db", time.Minute)
	s.refuse(k)
	s.must(k.Unbind("db"))
	if err, is := errors.AsType[net.Error](s.attempt(vip4, heldPort, 200*time.Millisecond)); !is || !err.Timeout() {
		t.Errorf("a frame for another node is answered: %v", err)
	}
}

func TestARefusalEndsWithItsDaemon(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	s.bind(k, "db", time.Minute)
	s.refuse(k)
	s.must(k.Close())
	s.must(s.kernel().Sweep([]string{"db"}))
	s.must(s.attempt(vip4, heldPort, patience))
}

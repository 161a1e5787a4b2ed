package vip

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

// A deaf address is found by its neighbours, takes no packets, and is a router nevertheless: Accept_Mode false (RFC 9568 section 6.1).
func TestDeafAddress(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(func(o *Options) {
		db := o.Addresses["db"]
		o.Addresses = map[string][]Address{"db": {db[0], db[1]}, "web": o.Addresses["web"]}
		o.Addresses["db"][0].Deaf, o.Addresses["db"][1].Deaf = true, true
	})
	s.bind(k, "db", time.Minute)
	s.bind(k, "web", time.Minute)
	if !s.serves(s.client, spare4) {
		t.Fatal("an address that isn't deaf doesn't answer")
	}
	s.onNode("ip", "addr", "add", "10.77.0.1/32", "dev", "lo")
	s.onNode("ip", "addr", "add", "fd77::1/128", "dev", "lo")
	for _, way := range []struct{ to, via string }{{"10.77.0.1", vip4.String()}, {"fd77::1", vip6.String()}} {
		s.run("ip", "-n", s.client, "neigh", "flush", "dev", "wire")
		s.onClient("ip", "route", "add", way.to, "via", way.via, "dev", "wire", "onlink")
		within(t, patience, "it is the way to "+way.to, func() bool { return s.answers(way.to) })
		if got := s.onClient("ip", "neigh", "show", way.via); !strings.Contains(got, s.nodeMAC.String()) {
			t.Errorf("neighbours don't find %s: %s", way.via, got)
		}
		if s.answers(way.via) {
			t.Errorf("%s answers to a ping", way.via)
		}
		s.inside(s.clientFile, func() {
			c, err := net.DialTimeout("tcp", net.JoinHostPort(way.via, "9"), 300*time.Millisecond)
			if err == nil {
				c.Close()
			}
			if timeout, ok := err.(net.Error); !ok || !timeout.Timeout() {
				t.Errorf("%s takes packets: %v", way.via, err)
			}
		})
	}
	if changes := s.reconcile(k); len(changes) > 0 {
		t.Errorf("nothing differs, but Reconcile did %v", changes)
	}
}

// answers reports whether the address answers to one of a few pings.
func (s *stage) answers(to string) bool {
	return s.try("ping", "-n", "-c3", "-i0.1", "-W0.2", to)
}

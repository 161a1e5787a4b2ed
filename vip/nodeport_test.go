package vip

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

func nodePortAt(port uint16) func(*Options) {
	return func(o *Options) {
		withPort(o)
		o.NodePorts = map[string]NodePort{"db": {port, heldPort}, "web": {5001, heldPort}}
	}
}

func withoutVIPs(o *Options) { o.Addresses = map[string][]Address{"db": nil, "web": nil} }

// portStage has a server, and each way by which a client can come to a node port.
type portStage struct {
	*stage
	server net.Listener
	hosts  map[namespace][]string
}

func (s portStage) dial(from namespace, host, port string) (c net.Conn, err error) {
	s.inside(from, func() { c, err = net.DialTimeout("tcp", net.JoinHostPort(host, port), patience) })
	if err == nil {
		s.t.Cleanup(func() { c.Close() })
	}
	return c, err
}

func (s portStage) accepted(port string) (all []pair) {
	s.t.Helper()
	for from, hosts := range s.hosts {
		for _, host := range hosts {
			var client net.Conn
			within(s.t, patience, host+" accepts", func() bool { // the kernel adds an IPv6 address in the background
				client, _ = s.dial(from, host, port)
				return client != nil
			})
			server := must(s.server.Accept())
			s.t.Cleanup(func() { server.Close() })
			if !server.RemoteAddr().(*net.TCPAddr).IP.Equal(client.LocalAddr().(*net.TCPAddr).IP) {
				s.t.Errorf("the server sees %v as %v", client.LocalAddr(), server.RemoteAddr())
			}
			all = append(all, pair{client.LocalAddr().String() + " to " + host, client, server})
		}
	}
	return all
}

func (s portStage) refused(port string) {
	s.t.Helper()
	for from, hosts := range s.hosts {
		for _, host := range hosts {
			if _, err := s.dial(from, host, port); !errors.Is(err, syscall.ECONNREFUSED) {
				s.t.Fatalf("%s, from the node: %v: got %v, want a refusal", host, from == s.nodeFile, err)
			}
		}
	}
}

func (s portStage) wereReset(all []pair) {
	s.t.Helper()
	for _, p := range all {
		if err := p.read(patience); !errors.Is(err, syscall.ECONNRESET) {
			s.t.Fatalf("%s: got %v, want a reset", p.name, err)
		}
	}
}

func (s portStage) send(all []pair) []pair {
	for _, p := range all {
		p.client.SetDeadline(time.Time{})
		must(p.client.Write([]byte("x")))
	}
	return all
}

// playNodePort plays a scene with rules that rewrite headers, and without.
func playNodePort(t *testing.T, name string, scene func(*testing.T, portStage)) {
	for way, keepHeaders := range map[string]bool{"": false, " and keeps headers": true} {
		t.Run(name+way, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			s.keepHeaders = keepHeaders
			scene(t, portStage{s, s.listenAt(s.nodeFile, ":5432"), map[namespace][]string{
				s.clientFile: {"10.99.0.1", "fd99::1"}, s.nodeFile: {"10.99.0.1", "fd99::1", "127.0.0.1", "::1"},
			}})
		})
	}
}

func TestNodePort(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	play := func(name string, scene func(*testing.T, portStage)) { playNodePort(t, name, scene) }
	play("is open only while its group is up", func(t *testing.T, s portStage) {
		s.listenAt(s.nodeFile, ":5000") // without the guard, this would accept
		k := s.kernel(nodePortAt(5000), withoutVIPs)
		s.refused("5000")
		s.bind(k, "db", time.Hour)
		writers := s.accepted("5000")
		s.refused("5001")
		s.bind(k, "web", time.Hour)
		readers := s.accepted("5001")
		s.must(errors.Join(k.Ask("db"), k.Announce(t.Context(), "db")))
		s.inside(s.nodeFile, func() { s.must(k.Refuse("db", heldPort)) })
		s.wereReset(writers)
		s.refused("5000")
		s.must(k.Unbind("db"))
		s.refused("5000")
		s.answer(readers...)
		s.arrives(patience, readers...)
		s.must(k.Unbind("web"))
		s.wereReset(readers)
		s.bind(k, "db", time.Hour)
		s.accepted("5000")
		if changes := s.reconcile(k); len(changes) > 0 {
			t.Errorf("changes: %v", changes)
		}
		s.onNode("ip", "addr", "flush", "dev", "lo", "dynamic")
		if !k.guard.Rewrites() { // without a route, the kernel drops a SYN's copy before any rule can refuse it
			s.onNode("sh", "-ec", "ip route add default via 10.99.0.2; ip route add default via fd99::2")
		}
		delete(s.hosts, s.nodeFile)
		s.refused("5000")
	})
	play("closes without a daemon", func(t *testing.T, s portStage) {
		k := s.kernel(nodePortAt(5000), withoutVIPs)
		s.bind(k, "db", time.Hour)
		clients := s.accepted("5000")
		s.bind(k, "db", 2*time.Second)
		s.must(k.disconnect())
		within(t, patience, "the guard closes", func() bool { return !strings.Contains(s.onNode("nft", "list", "ruleset"), "expires") })
		s.answer(clients...)
		s.nothingArrives(clients...)
		s.refused("5000")
		s.wereReset(s.send(clients))
	})
	play("leaves outgoing connections alone", func(t *testing.T, s portStage) {
		k := s.kernel(nodePortAt(5000))
		s.bind(k, "db", time.Hour)
		for port, own := range map[string]int{"5000": 5001, "5001": 5000} {
			other := s.listenAt(s.clientFile, ":"+port).(*net.TCPListener)
			s.must(other.SetDeadline(time.Now().Add(patience)))
			d := net.Dialer{LocalAddr: &net.TCPAddr{Port: own}, Timeout: patience}
			s.inside(s.nodeFile, func() { must(d.Dial("tcp", "10.99.0.2:"+port)).Close() })
			must(other.Accept()).Close()
		}
	})
	play("holds answers", func(t *testing.T, s portStage) {
		// Only a tickle gets an answer out in time.
		s.onNode("ip", "route", "replace", "10.99.0.0/24", "dev", "wire", "rto_min", "60s")
		s.onNode("ip", "route", "add", "fd99::2", "dev", "wire", "rto_min", "60s")
		k := s.kernel(nodePortAt(5000))
		s.bind(k, "db", time.Hour)
		s.must(k.Hold("db"))
		waiting, others := s.accepted("5000"), s.accepted("5000")
		s.answer(append(waiting, others...)...)
		s.nothingArrives(append(waiting, others...)...)
		portOf := func(p pair) uint16 { return netip.MustParseAddrPort(p.server.RemoteAddr().String()).Port() }
		ports := convert(waiting, portOf)
		s.must(k.HoldOnly("db", ports, s.now()+time.Hour))
		s.arrives(patience, slices.DeleteFunc(others, func(p pair) bool { return slices.Contains(ports, portOf(p)) })...)
		s.nothingArrives(waiting...)
		s.must(k.Release("db"))
		s.arrives(patience, waiting...)
		s.must(k.Hold("db"))
		s.answer(waiting...)
		s.must(k.Discard("db"))
		s.wereReset(waiting)
	})
	play("is added, kept, changed and removed by reloads", func(t *testing.T, s portStage) {
		k := s.kernel(withPort)
		s.bind(k, "db", time.Hour)
		if rules := s.onNode("nft", "list", "ruleset"); strings.Contains(rules, "ct ") || strings.Contains(rules, "type nat") {
			t.Errorf("connections are tracked without a node port:\n%s", rules)
		}
		reload := func(change func(*Options)) {
			s.must(k.Close())
			k = s.kernel(change)
			s.must(k.Sweep([]string{"db"}))
			s.bind(k, "db", time.Hour)
		}
		reload(nodePortAt(5000))
		clients := s.accepted("5000")
		reload(nodePortAt(5000))
		s.answer(clients...)
		s.arrives(patience, clients...)
		reload(nodePortAt(5002))
		s.refused("5000")
		s.wereReset(clients)
		clients = s.accepted("5002")
		reload(withPort)
		s.refused("5002")
		s.wereReset(clients)
		if left := s.onNode("nft", "list", "ruleset") + s.onNode("ip", "addr"); strings.Contains(left, "247.86.") {
			t.Errorf("the port left something behind:\n%s", left)
		}
	})
	play("needs no IPv6", func(t *testing.T, s portStage) {
		s.onNode("sh", "-c", "echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6")
		s.hosts = map[namespace][]string{s.clientFile: {"10.99.0.1"}}
		k := s.kernel(nodePortAt(5000), withoutVIPs)
		s.bind(k, "db", time.Hour)
		s.accepted("5000")
		if changes := s.reconcile(k); len(changes) > 0 {
			t.Errorf("changes: %v", changes)
		}
	})
	play("reports wrong listeners", func(t *testing.T, s portStage) {
		must(TryNodePort())
		s.listenAt(s.nodeFile, "127.0.0.1:6000")
		for port, want := range map[NodePort][]problem.Code{
			{5000, heldPort}: nil, {5000, 6000}: nil, {6000, heldPort}: {problem.NodePortTaken},
		} {
			s.inside(s.nodeFile, func() {
				got := convert(port.Taken("db"), func(p problem.Problem) problem.Code { return p.Code })
				if !slices.Equal(got, want) {
					t.Errorf("%v: got %v, want %v", port, got, want)
				}
			})
		}
	})
}

package vip

import (
	"errors"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/tier"
)

// Each firewall admits the client's first addresses at the node port, and only the others at the
// server's port. It refuses with a reset, so that no test has to wait for silence.
var portFirewalls = map[string]struct {
	rules        string
	needsRewrite bool
}{
	"that accepts what is translated, like firewalld": {rules: `policy drop
		ct state established,related accept; ct status dnat accept; iif lo accept; meta l4proto icmpv6 accept
		ip saddr 10.99.0.2 tcp dport 5000 accept; ip6 saddr fd99::2 tcp dport 5000 accept
		ip saddr 10.99.0.3 tcp dport 5432 accept; ip6 saddr fd99::3 tcp dport 5432 accept
		reject with tcp reset`},
	"that asks for state, link and address": {rules: `policy drop
		iif lo accept; meta l4proto icmpv6 accept; ct state invalid drop; ct state established accept
		iif wire ip saddr 10.99.0.2 ip daddr 10.99.0.1 tcp dport 5000 tcp flags syn ct state new accept
		iif wire ip6 saddr fd99::2 ip6 daddr fd99::1 tcp dport 5000 tcp flags syn ct state new accept
		ip saddr 10.99.0.3 tcp dport 5432 accept; ip6 saddr fd99::3 tcp dport 5432 accept
		reject with tcp reset`},
	"without state": {needsRewrite: true, rules: `policy drop
		meta l4proto icmpv6 accept; iif lo tcp sport 5000 accept
		iif lo fib saddr type local tcp dport 5000 accept
		ip saddr 10.99.0.2 ip daddr 10.99.0.1 tcp dport 5000 accept
		ip6 saddr fd99::2 ip6 daddr fd99::1 tcp dport 5000 accept
		ip saddr 10.99.0.3 tcp dport 5432 accept; ip6 saddr fd99::3 tcp dport 5432 accept
		reject with tcp reset`},
}

var (
	admittedClients = map[string]string{"10.99.0.2": "10.99.0.1", "fd99::2": "fd99::1"}
	otherClients    = map[string]string{"10.99.0.3": "10.99.0.1", "fd99::3": "fd99::1"}
)

// filterInput also gives the client its other addresses, which it uses only when it names them.
func (s portStage) filterInput(rules string) {
	s.onClient("ip", "addr", "add", "10.99.0.3/24", "dev", "wire")
	s.onClient("ip", "addr", "add", "fd99::3/64", "dev", "wire", "nodad", "preferred_lft", "0")
	rules = strings.Replace(rules, "\n", ";\n", 1)
	s.onNode("nft", "table inet fw { chain in { type filter hook input priority 10; "+rules+"; }; }")
}

// dialFrom connects from a port of the client, or from any if it is "0".
func (s portStage) dialFrom(source, sourcePort, host, port string) (c net.Conn, err error) {
	from := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(net.JoinHostPort(source, sourcePort)))
	d := net.Dialer{LocalAddr: from, Timeout: patience, Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) // or a second bind fails
		})
	}}
	s.inside(s.clientFile, func() { c, err = d.Dial("tcp", net.JoinHostPort(host, port)) })
	if err == nil {
		s.t.Cleanup(func() { c.Close() })
	}
	return c, err
}

func (s portStage) connectFrom(source, sourcePort, host, port string) pair {
	s.t.Helper()
	client, err := s.dialFrom(source, sourcePort, host, port)
	s.must(err)
	s.must(s.server.(*net.TCPListener).SetDeadline(time.Now().Add(patience)))
	server, err := s.server.Accept()
	s.must(errors.Join(err, s.server.(*net.TCPListener).SetDeadline(time.Time{})))
	s.t.Cleanup(func() { server.Close() })
	return pair{source + " to " + host, client, server}
}

func (s portStage) refusedFrom(clients map[string]string, port string) {
	s.t.Helper()
	for source, host := range clients {
		if _, err := s.dialFrom(source, "0", host, port); !errors.Is(err, syscall.ECONNREFUSED) {
			s.t.Errorf("%s at port %s: got %v, want a refusal", source, port, err)
		}
	}
}

// exchange sends data in both directions.
func (s portStage) exchange(all ...pair) {
	s.t.Helper()
	for _, p := range s.send(all) {
		s.must(p.server.SetReadDeadline(time.Now().Add(patience)))
		_, err := p.server.Read(make([]byte, 1))
		s.must(err)
	}
	s.answer(all...)
	s.arrives(patience, all...)
}

func TestTheFirewallDecidesAtANodePort(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, f := range portFirewalls {
		playNodePort(t, "a firewall "+name, func(t *testing.T, s portStage) {
			s.filterInput(f.rules)
			k := s.kernel(nodePortAt(5000), withoutVIPs)
			s.refused("5000")
			s.bind(k, "db", time.Hour)
			s.refusedFrom(otherClients, "5000")
			s.refusedFrom(admittedClients, "5432")
			if f.needsRewrite && !k.guard.Rewrites() {
				s.refusedFrom(admittedClients, "5000")
				return
			}
			s.exchange(s.accepted("5000")...)
			for source, host := range otherClients {
				s.exchange(s.connectFrom(source, "0", host, "5432"))
			}
			s.refusedFrom(otherClients, "5000")
		})
	}
}

func TestNodePortAmongOtherRules(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	open := func(s portStage) *Kernel {
		k := s.kernel(nodePortAt(5000))
		s.bind(k, "db", time.Hour)
		s.accepted("5000")
		return k
	}
	playNodePort(t, "needs no second SYN", func(t *testing.T, s portStage) {
		open(s)
		s.onNode("nft", `table inet fw {
			set seen { type inet_service; flags dynamic; }
			chain in { type filter hook prerouting priority -400
				iif wire tcp flags syn tcp sport @seen drop; iif wire tcp flags syn add @seen { tcp sport }; }; }`)
		s.exchange(s.connectFrom("10.99.0.2", "20004", "10.99.0.1", "5000"))
		s.exchange(s.connectFrom("fd99::2", "20006", "fd99::1", "5000"))
	})
	playNodePort(t, "keeps checksums right", func(t *testing.T, s portStage) {
		s.checksumInSoftware()
		open(s)
		s.exchange(s.accepted("5000")...)
	})
	playNodePort(t, "passes a strict check of the reverse path", func(t *testing.T, s portStage) {
		s.onNode("sh", "-c", "echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter")
		s.onNode("nft", `table ip6 fw { chain in { type filter hook prerouting priority 10
			meta l4proto tcp fib saddr . iif oif missing drop; }; }`)
		open(s)
	})
	playNodePort(t, "is not masqueraded", func(t *testing.T, s portStage) {
		s.onNode("nft", "table inet docker { chain out { type nat hook postrouting priority srcnat; masquerade; }; }")
		open(s)
	})
	playNodePort(t, "serves one client port at two addresses", func(t *testing.T, s portStage) {
		// Older kernels choose the socket before any NAT has changed the source port.
		s.onNode("sh", "-c", "echo 0 >/proc/sys/net/ipv4/ip_early_demux")
		open(s)
		s.exchange(
			s.connectFrom("10.99.0.2", "20000", "10.99.0.1", "5000"),
			s.connectFrom("10.99.0.2", "20000", vip4.String(), "5000"),
		)
	})
	playNodePort(t, "outlasts the loss of tracked connections", func(t *testing.T, s portStage) {
		open(s)
		p := s.connectFrom("10.99.0.2", "0", "10.99.0.1", "5000")
		s.forgetTracked()
		s.exchange(p)
	})
	playNodePort(t, "has no way round by its private address", func(t *testing.T, s portStage) {
		open(s)
		s.onClient("ip", "route", "add", "default", "via", "10.99.0.1")
		s.inside(s.clientFile, func() {
			if c, err := net.DialTimeout("tcp", "247.86.19.136:5432", 300*time.Millisecond); err == nil {
				c.Close()
				t.Error("a neighbour has reached the server")
			}
		})
	})
	playNodePort(t, "gets its tables back, and removes them", func(t *testing.T, s portStage) {
		k := s.kernel(nodePortAt(5000), shared)
		s.onNode("nft", "delete table ip solevip_test")
		s.bind(k, "db", time.Hour)
		s.accepted("5000")
		s.must(errors.Join(k.Unbind("db"), k.Close()))
		if left := s.onNode("nft", "list", "tables"); left != "" {
			t.Errorf("tables are left:\n%s", left)
		}
	})
}

// checksumInSoftware makes the client compute checksums, and the node verify them. A veth does neither.
func (s portStage) checksumInSoftware() {
	commands := map[namespace]uint32{s.clientFile: unix.ETHTOOL_STXCSUM, s.nodeFile: unix.ETHTOOL_SRXCSUM}
	for ns, command := range commands {
		s.inside(ns, func() {
			fd := must(unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0))
			defer unix.Close(fd)
			request := struct { // struct ifreq
				name  [unix.IFNAMSIZ]byte
				value *[2]uint32
				_     [16]byte
			}{value: &[2]uint32{command, 0}}
			copy(request.name[:], "wire")
			_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCETHTOOL,
				uintptr(unsafe.Pointer(&request)))
			if errno != 0 {
				s.t.Errorf("checksum offload: %v", errno)
			}
		})
	}
}

func (s portStage) forgetTracked() {
	var err error
	s.inside(s.nodeFile, func() { err = netlink.ConntrackTableFlush(netlink.ConntrackTable) })
	s.must(err)
}

func TestAnUnfilteredNodePort(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	playNodePort(t, "keeps its clients", func(t *testing.T, s portStage) {
		s.filterInput(`policy drop
			ct state established,related accept; iif lo accept; meta l4proto icmpv6 accept
			ct status dnat tcp dport 5432 accept; reject with tcp reset`)
		k := s.kernel(nodePortAt(5000), withoutVIPs, func(o *Options) { o.Unfiltered = []uint16{5000} })
		s.refused("5000")
		s.bind(k, "db", time.Hour)
		clients := s.accepted("5000")
		s.must(k.Hold("db"))
		s.answer(clients...)
		if !must(k.FilterNodePort(5000)) {
			t.Fatal("the port is still unfiltered")
		}
		s.refusedFrom(admittedClients, "5000")
		s.nothingArrives(clients...)
		s.must(k.Release("db"))
		s.arrives(patience, clients...)
		s.exchange(clients...)
		if changes := s.reconcile(k); len(changes) > 0 {
			t.Errorf("changes: %v", changes)
		}
		s.onNode("nft", "insert rule inet fw in tcp dport 5000 accept")
		s.accepted("5000")
	})
}

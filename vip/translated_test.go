package vip

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/tier"
)

// A container is a machine behind the node, which NAT rules of the node lead to.
var (
	container4 = netip.MustParseAddr("10.97.0.2")
	container6 = netip.MustParseAddr("fd97::2")
)

const (
	published = 3306 // the port at the virtual address
	inside    = 5432 // and where NAT leads it
)

// container makes one, and has the node route.
func (s *stage) container() namespace {
	s.t.Helper()
	name := s.node + "i"
	s.run("ip", "netns", "add", name)
	s.t.Cleanup(func() { execute("ip", "netns", "del", name) })
	s.run("ip", "-n", s.node, "link", "add", "inner", "type", "veth", "peer", "name", "wire", "netns", name)
	for _, args := range []string{
		s.node + " link set inner up", s.node + " addr add 10.97.0.1/24 dev inner", s.node + " addr add fd97::1/64 dev inner nodad",
		name + " link set lo up", name + " link set wire up", name + " addr add 10.97.0.2/24 dev wire", name + " addr add fd97::2/64 dev wire nodad",
		name + " route add default via 10.97.0.1", name + " route add default via fd97::1",
	} {
		s.run(append([]string{"ip", "-n"}, strings.Fields(args)...)...)
	}
	s.onNode("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
	return s.open(name)
}

// translation is a way in which NAT rules lead connections to, or from, the virtual address.
type translation struct {
	name  string
	rules string // of nft; IP, VIP and CONTAINER stand for those of the family
	// Who connects, and who serves: the client, the node or the container.
	from, to string
	outward  bool // to the client's own address: the virtual one is only the source
}

// The rules are what Docker, podman and kube-proxy make of a published port, in as few lines as
// possible.
var translations = []translation{
	{
		name: "a published port", from: "client", to: "container",
		rules: "chain in { type nat hook prerouting priority -100; fib daddr type local tcp dport 3306 dnat to CONTAINER:5432; }",
	},
	{
		name: "a published port, used by its own container", from: "container", to: "container",
		rules: `chain in { type nat hook prerouting priority -100; fib daddr type local tcp dport 3306 dnat to CONTAINER:5432; }
			chain after { type nat hook postrouting priority 100; IP saddr CONTAINER IP daddr CONTAINER masquerade; }`,
	},
	{
		name: "a published port, used by the node", from: "node", to: "container",
		rules: "chain out { type nat hook output priority -100; fib daddr type local tcp dport 3306 dnat to CONTAINER:5432; }",
	},
	{
		name: "an external address of a cluster's service", from: "client", to: "container",
		rules: `chain in { type nat hook prerouting priority -100; IP daddr VIP tcp dport 3306 meta mark set 0x4000 dnat to CONTAINER:5432; }
			chain after { type nat hook postrouting priority 100; meta mark 0x4000 masquerade; }`,
	},
	{
		name: "another port of the node", from: "client", to: "node",
		rules: "chain in { type nat hook prerouting priority -100; tcp dport 3306 redirect to :5432; }",
	},
	{
		name: "what speaks as the address", from: "container", to: "client", outward: true,
		rules: "chain after { type nat hook postrouting priority 100; IP saddr CONTAINER snat to VIP; }",
	},
}

// sink is a server that counts what reaches it, and answers each byte with the same.
type sink struct{ connections, late atomic.Int32 }

const late = 'L' // what is sent when the permit is over

func (s *stage) sink(at namespace) *sink {
	s.t.Helper()
	l := s.listenAt(at, fmt.Sprintf(":%d", inside))
	k := &sink{}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			k.connections.Add(1)
			go func() {
				defer c.Close()
				for b := make([]byte, 1); ; {
					if _, err := c.Read(b); err != nil {
						return
					}
					if b[0] == late {
						k.late.Add(1)
					}
					if _, err := c.Write(b); err != nil {
						return
					}
				}
			}()
		}
	}()
	return k
}

// echoes reports whether a byte comes back.
func echoes(c net.Conn, b byte, limit time.Duration) bool {
	c.SetDeadline(time.Now().Add(limit))
	if _, err := c.Write([]byte{b}); err != nil {
		return false
	}
	n, _ := c.Read(make([]byte, 1))
	return n == 1
}

// The daemon dies, and NAT rules still lead what is sent to the address to a service. Nothing of
// that may arrive once the permit is over, neither while the address is still on its link nor
// afterwards.
func TestNothingIsTranslatedWithoutAPermit(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, tt := range translations {
		for _, virtual := range []netip.Addr{vip4, vip6} {
			t.Run(fmt.Sprintf("%s, %v", tt.name, virtual), func(t *testing.T) {
				t.Parallel()
				s := newStage(t)
				at := map[string]namespace{"client": s.clientFile, "node": s.nodeFile, "container": s.container()}
				s.translate(tt, virtual)
				k := s.kernel()
				served := s.sink(at[tt.to])
				s.bind(k, "db", time.Minute)
				to := netip.AddrPortFrom(virtual, published)
				if tt.outward {
					to = netip.AddrPortFrom(map[bool]netip.Addr{true: client4, false: client6}[virtual.Is4()], inside)
				}
				dial := func(limit time.Duration) (c net.Conn, err error) {
					s.inside(at[tt.from], func() { c, err = net.DialTimeout("tcp", to.String(), limit) })
					return c, err
				}
				var c net.Conn
				within(t, patience, "the service answers", func() bool {
					var err error
					c, err = dial(time.Second)
					return err == nil
				})
				defer c.Close()
				for range 5 { // a holder in good health
					s.bind(k, "db", time.Minute)
					if !echoes(c, 'x', patience) {
						t.Fatal("the connection does not work while the permit lasts")
					}
				}
				until := s.bind(k, "db", 1500*time.Millisecond).Until()
				k.disconnect()
				within(t, patience, "the permit is over", func() bool { return s.now() > until })
				connections := served.connections.Load()
				for _, when := range []string{"right after the permit", "when the address is off its link"} {
					if echoes(c, late, 300*time.Millisecond) || served.late.Load() > 0 {
						t.Errorf("%s an open connection goes on", when)
					}
					if fresh, err := dial(300 * time.Millisecond); err == nil {
						fresh.Close()
						t.Errorf("%s a new connection is accepted", when)
					}
					within(t, patience, "the address is off its link", func() bool { return !s.has(virtual) })
				}
				if n := served.connections.Load(); n > connections {
					t.Errorf("%d new connections reached the service", n-connections)
				}
			})
		}
	}
}

func (s *stage) translate(tt translation, virtual netip.Addr) {
	s.t.Helper()
	family, container := "ip", container4.String()
	if virtual.Is6() {
		family, container = "ip6", container6.String()
	}
	rules := strings.NewReplacer("CONTAINER:", "["+container+"]:", "CONTAINER", container, "VIP", virtual.String(), "IP", family).Replace(tt.rules)
	if virtual.Is4() {
		rules = strings.NewReplacer("[", "", "]", "").Replace(rules)
	}
	s.onNode("nft", "table "+family+" nat { "+rules+"\n}")
}

// firewall has the node track connections, as a firewall does.
func (s *stage) firewall() {
	s.t.Helper()
	s.onNode("nft", "add table inet fw; add chain inet fw in { type filter hook input priority 0; }; add rule inet fw in ct state established accept")
	within(s.t, patience, "something is tracked", func() bool {
		s.serves(s.client, netip.MustParseAddr("10.99.0.1"))
		return strings.TrimSpace(s.onNode("cat", "/proc/sys/net/netfilter/nf_conntrack_count")) != "0"
	})
}

// With plain VRRP every node may lead its own clients to the service, as kube-proxy does for the
// external addresses of services.
func TestLenientAddressIsTranslatedWithoutAPermit(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, lenient := range []bool{true, false} {
		t.Run(fmt.Sprint(lenient), func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			served := s.sink(s.container())
			s.translate(translation{rules: "chain out { type nat hook output priority -100; IP daddr VIP tcp dport 3306 dnat to CONTAINER:5432; }"}, vip4)
			s.firewall()
			s.kernel(func(o *Options) {
				o.Addresses = map[string][]Address{"db": {{Prefix: netip.PrefixFrom(vip4, 24), Interface: "wire", Lenient: lenient}}}
			})
			reaches := func() (ok bool) {
				s.inside(s.nodeFile, func() {
					c, err := net.DialTimeout("tcp", netip.AddrPortFrom(vip4, published).String(), 500*time.Millisecond)
					if ok = err == nil; ok {
						c.Close()
					}
				})
				return ok
			}
			if lenient {
				within(t, patience, "the service answers", reaches)
			} else if reaches() || served.connections.Load() > 0 {
				t.Error("the service answers")
			}
		})
	}
}

// What NAT rules lead elsewhere is forgotten with the address, too.
func TestTranslatedConnectionsAreForgotten(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	s.sink(s.container())
	s.translate(translations[0], vip4)
	k := s.kernel()
	s.bind(k, "db", time.Minute)
	var c net.Conn
	within(t, patience, "the service answers", func() bool {
		var err error
		s.inside(s.clientFile, func() { c, err = net.DialTimeout("tcp", netip.AddrPortFrom(vip4, published).String(), time.Second) })
		return err == nil
	})
	defer c.Close()
	tracked := func() bool {
		flows, err := s.conntrack().ConntrackTableList(netlink.ConntrackTable, unix.AF_INET)
		if err != nil {
			t.Fatal(err)
		}
		return slices.ContainsFunc(flows, func(f *netlink.ConntrackFlow) bool {
			return f.Forward.DstIP.Equal(vip4.AsSlice()) && f.Reverse.SrcIP.Equal(container4.AsSlice())
		})
	}
	if !tracked() {
		t.Fatal("the connection is not tracked")
	}
	if err := k.Unbind("db"); err != nil {
		t.Fatal(err)
	}
	within(t, patience, "it is forgotten", func() bool { return !tracked() })
}

package vip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/vip/internal/guard"
)

// The stage: a node and a client, each in a network namespace of its own, on one cable.
var (
	vip4    = netip.MustParseAddr("10.99.0.100")
	vip6    = netip.MustParseAddr("fd99::100")
	spare4  = netip.MustParseAddr("10.99.0.101")
	client4 = netip.MustParseAddr("10.99.0.2")
	client6 = netip.MustParseAddr("fd99::2")
	addrs   = map[string][]Address{
		"db":  {{Prefix: netip.PrefixFrom(vip4, 24), Interface: "wire"}, {Prefix: netip.PrefixFrom(vip6, 64), Interface: "wire"}},
		"web": {{Prefix: netip.PrefixFrom(spare4, 24), Interface: "wire"}},
	}
)

var stages atomic.Int32

type namespace = netns.NsHandle

type stage struct {
	t                    testing.TB
	node, client         string // namespaces
	nodeMAC, clientMAC   net.HardwareAddr
	start                time.Time
	nodeFile, clientFile namespace
	nft                  *nftables.Conn // see elements
	opened               bool           // the node has had a Kernel
	keepHeaders          bool           // for all its Kernels
}

func newStage(t testing.TB) *stage {
	t.Helper()
	need.NetNamespaces(t)
	need.Programs(t, "ip", "nft")
	id := fmt.Sprintf("vip%d-%d", os.Getpid(), stages.Add(1))
	s := &stage{t: t, node: id + "n", client: id + "c", start: time.Now()}
	for _, ns := range []string{s.node, s.client} {
		s.run("ip", "netns", "add", ns)
		t.Cleanup(func() { execute("ip", "netns", "del", ns) })
		s.run("ip", "-n", ns, "link", "set", "lo", "up")
	}
	// If both ends had the same index, the kernel would report their carrier up to a second late.
	s.run("ip", "-n", s.node, "link", "add", "wire", "index", "100", "type", "veth", "peer", "name", "wire", "index", "101", "netns", s.client)
	for ns, host := range map[string]string{s.node: "1", s.client: "2"} {
		s.run("ip", "-n", ns, "link", "set", "wire", "up")
		s.run("ip", "-n", ns, "addr", "add", "10.99.0."+host+"/24", "dev", "wire")
		s.run("ip", "-n", ns, "addr", "add", "fd99::"+host+"/64", "dev", "wire", "nodad")
	}
	s.nodeFile, s.clientFile = s.open(s.node), s.open(s.client)
	s.nodeMAC, s.clientMAC = s.mac(s.nodeFile), s.mac(s.clientFile)
	return s
}

func (s *stage) open(ns string) namespace {
	s.t.Helper()
	h, err := netns.GetFromName(ns)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { h.Close() })
	return h
}

// mac waits until the kernel has seen the cable, because frames are lost before that.
func (s *stage) mac(ns namespace) net.HardwareAddr {
	var wire *net.Interface
	within(s.t, patience, "the cable works", func() bool {
		s.inside(ns, func() { wire = must(net.InterfaceByName("wire")) })
		return wire.Flags&net.FlagRunning != 0
	})
	return wire.HardwareAddr
}

// inside runs f on a thread that is in the namespace; sockets that f opens stay there. A panic
// of f, as by must, fails this test and not all others.
func (s *stage) inside(ns namespace, f func()) {
	s.t.Helper()
	done := make(chan error)
	go func() {
		defer func() {
			if cause := recover(); cause != nil {
				done <- fmt.Errorf("%v\n%s", cause, debug.Stack())
			}
		}()
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		err := netns.Set(ns)
		if err == nil {
			f()
		}
		done <- err
	}()
	if err := <-done; err != nil {
		s.t.Fatalf("namespace: %v", err)
	}
}

// listenAt listens for TCP connections until the test ends. The port may have been closed just now.
func (s *stage) listenAt(ns namespace, address string) (l net.Listener) {
	s.t.Helper()
	awaitClosed()
	var err error
	s.inside(ns, func() { l, err = net.Listen("tcp", address) })
	s.must(err)
	s.t.Cleanup(func() { l.Close() })
	return l
}

func (s *stage) run(command ...string) string {
	s.t.Helper()
	out, err := execute(command...)
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", strings.Join(command, " "), err, out)
	}
	return out
}

func (s *stage) onNode(command ...string) string {
	s.t.Helper()
	return s.run(append([]string{"ip", "netns", "exec", s.node}, command...)...)
}

func (s *stage) onClient(command ...string) string {
	s.t.Helper()
	return s.run(append([]string{"ip", "netns", "exec", s.client}, command...)...)
}

// now is the node's clock. It reads the real-time clock, as the kernel's packet timestamps do.
func (s *stage) now() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_REALTIME, &ts); err != nil {
		panic(err)
	}
	return time.Duration(ts.Nano() - s.start.UnixNano())
}

func (s *stage) kernel(change ...func(*Options)) *Kernel {
	s.t.Helper()
	k, err := s.tryKernel(change...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { k.disconnect() })
	return k
}

func (s *stage) tryKernel(change ...func(*Options)) (k *Kernel, err error) {
	o := Options{Name: "test", Addresses: addrs, Clock: s.now, keepHeaders: s.keepHeaders}
	for _, c := range change {
		c(&o)
	}
	if s.opened {
		awaitClosed()
	}
	s.opened = true
	s.inside(s.nodeFile, func() { k, err = Open(o) })
	return k, err
}

// shared opens the kernel as it must be on Linux before 6.9: without owning its tables.
func shared(o *Options) { o.shared = true }

// permit returns a real permit that lasts for lifetime from now. Only the rule makes permits, so it
// asks the machine of an unprotected group.
func (s *stage) permit(group string, lifetime time.Duration) claim.Permit {
	return permitFrom(s.t, group, s.now(), lifetime)
}

func permitFrom(t testing.TB, group string, now, lifetime time.Duration) claim.Permit {
	t.Helper()
	m := claim.New(claim.Config{
		Group: group, Self: arbiter.Boot{Node: "a", Kernel: "1", Incarnation: "1"}, Protection: arbiter.ProtectVRRP, TTL: lifetime,
	})
	actions := m.Step(now, claim.Wanted{Up: true})
	actions = append(actions, m.Step(now, claim.Promoted{})...)
	for _, a := range actions {
		if b, ok := a.(claim.Bind); ok {
			return b.Permit
		}
	}
	t.Fatalf("no permit in %v", actions)
	return claim.Permit{}
}

// bind returns the permit that the group is up with.
func (s *stage) bind(k *Kernel, group string, lifetime time.Duration) claim.Permit {
	s.t.Helper()
	for try := 1; ; try++ {
		p := s.permit(group, lifetime)
		if err := k.Bind(p); try == bindTries || !s.usedUp(p.Until(), err) {
			s.must(err)
			return p
		}
	}
}

const bindTries = 5

// usedUp reports whether Bind was right to refuse a permit, because a stall left too little of it.
func (s *stage) usedUp(until time.Duration, err error) bool {
	return errors.Is(err, ErrNoPermit) && until-s.now() < mostSlack+guard.MinTimeout
}

// inTime plays a scene that must show something before a short permit ends. If a stall prevents
// that, play returns an error and gets a longer lifetime. A failure that play reports to t stands.
func inTime(t *testing.T, lifetime time.Duration, play func(lifetime time.Duration) error) {
	t.Helper()
	for longest := lifetime + 6*time.Second; !t.Failed(); lifetime += 2 * time.Second {
		err := play(lifetime)
		if err == nil {
			return
		}
		if t.Logf("with a permit for %v: %v", lifetime, err); lifetime == longest {
			t.Fatal("no permit was long enough")
		}
	}
}

// bindAndCheckLifetimes binds groups for a minute. The addresses must get the same lifetime.
func (s *stage) bindAndCheckLifetimes(k *Kernel, groups ...string) {
	s.t.Helper()
	began := s.now()
	s.bindAll(k, time.Minute, groups...)
	out := s.run("ip", "-n", s.node, "-o", "addr", "show", "dev", "wire")
	least := 60 - int((s.now()-began+guard.Jitter)/time.Second)
	lifetimes := regexp.MustCompile(`valid_lft (\d+)sec`).FindAllStringSubmatch(out, -1)
	if len(lifetimes) != len(k.groups.byAddress) {
		s.t.Errorf("%d of %d addresses have an end", len(lifetimes), len(k.groups.byAddress))
	}
	for _, l := range lifetimes {
		if seconds := must(strconv.Atoi(l[1])); seconds < least || seconds > 60 {
			s.t.Fatalf("an address has %d s to live, want %d to 60", seconds, least)
		}
	}
}

// has reports whether the node has the address on its wire.
func (s *stage) has(addr netip.Addr) bool {
	s.t.Helper()
	return strings.Contains(s.run("ip", "-n", s.node, "-o", "addr", "show"), " "+addr.String()+"/")
}

// pings reports whether one ping from the namespace is answered soon, asked with a fresh neighbour table.
func (s *stage) pings(ns string, to netip.Addr) bool {
	s.t.Helper()
	s.run("ip", "-n", ns, "neigh", "flush", "dev", "wire")
	return succeeds("ip", "netns", "exec", ns, "ping", "-n", "-c1", "-W0.3", to.String())
}

// serves reports whether pings from the namespace are answered, if not the first then a later one: a
// busy machine may lose some.
func (s *stage) serves(ns string, to netip.Addr) bool {
	s.t.Helper()
	for range 10 {
		if s.pings(ns, to) {
			return true
		}
	}
	return false
}

func (s *stage) reconcile(k *Kernel) []Change {
	s.t.Helper()
	changes, err := k.Reconcile()
	if err != nil {
		s.t.Fatal(err)
	}
	return changes
}

// patience is the limit of a wait that only must not hang.
const patience = 30 * time.Second

// within waits until a claim holds, looking every few milliseconds. It gives up only after a look
// that began when the limit was over, because the test itself may have stood still until then.
func within(t testing.TB, limit time.Duration, what string, holds func() bool) {
	t.Helper()
	check := time.NewTicker(5 * time.Millisecond)
	defer check.Stop()
	for end := time.Now().Add(limit); ; <-check.C {
		last := time.Now().After(end)
		if holds() {
			return
		}
		if last {
			t.Fatalf("not within %v: %s", limit, what)
		}
	}
}

// try runs a command on the client and reports whether it succeeded.
func (s *stage) try(command ...string) bool {
	s.t.Helper()
	return succeeds(append([]string{"ip", "netns", "exec", s.client}, command...)...)
}

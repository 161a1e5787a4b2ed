package links

import (
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/network/linkwatch"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// machine is a network namespace that the test's own thread is in, with the cable between "here" and "there".
type machine struct {
	*Follower
	t *testing.T
}

func newMachine(t *testing.T) machine {
	need.Programs(t, "ip")
	runtime.LockOSThread() // never unlocked: the thread ends with the test, and the namespace with it
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		need.Missing(t, "network namespaces need root: %v", err)
	}
	m := machine{&Follower{}, t}
	t.Cleanup(func() {
		if m.events != nil {
			m.events.Close()
		}
	})
	m.ip("link add here up type veth peer name there", "link set there up")
	m.becomes("here", "running")
	return m
}

func (m machine) ip(commands ...string) {
	m.t.Helper()
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		m.t.Fatalf("ip %.200q: %v\n%s", commands, err, out)
	}
}

func word(l Link) string {
	switch {
	case !l.Exists():
		return "missing"
	case !l.Up:
		return "down"
	case l.Running:
		return "running"
	case l.Dormant:
		return "dormant"
	}
	return "no carrier"
}

// becomes waits, because the kernel passes a change of the carrier on within a second. Then the
// follower must know what a question finds.
func (m machine) becomes(name, want string) Link {
	m.t.Helper()
	for began := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		asked, failed := Kernel{}.Link(name)
		followed, err := m.Link(name)
		if err := errors.Join(failed, err); err != nil {
			m.t.Fatal(err)
		}
		if word(followed) == want && reflect.DeepEqual(followed, asked) {
			return followed
		}
		if time.Since(began) > 30*time.Second {
			m.t.Fatalf("%s is %s, want %s: %+v, and the kernel says %+v", name, word(followed), want, followed, asked)
		}
	}
}

// withoutAsking runs f while no socket can be opened, so that only events can answer.
func (m machine) withoutAsking(f func()) {
	var was unix.Rlimit
	if err := errors.Join(unix.Getrlimit(unix.RLIMIT_NOFILE, &was), unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Max: was.Max})); err != nil {
		m.t.Fatal(err)
	}
	defer unix.Setrlimit(unix.RLIMIT_NOFILE, &was)
	f()
}

// is wants the events to have said so already.
func (m machine) is(name, want string) {
	m.t.Helper()
	m.withoutAsking(func() {
		if l, err := m.Link(name); err != nil || word(l) != want {
			m.t.Errorf("%s is %s, want %s: %v", name, word(l), want, err)
		}
	})
}

func TestALinkIsFollowedByItsName(t *testing.T) {
	m := newMachine(t)
	m.ip("link set there down")
	m.becomes("here", "no carrier")
	m.ip("link set here mode dormant", "link set there up")
	m.becomes("here", "dormant")
	m.becomes("late", "missing")
	m.ip("link set here down")
	m.is("here", "down")
	m.ip("link set here name late")
	m.is("here", "missing")
	m.is("late", "down")
	m.ip("link del late")
	m.is("late", "missing")
	m.ip("link add here type veth peer name there")
	m.is("here", "down")
	m.ip("link set here up", "link set there up", "link set lo up")
	m.becomes("here", "running")
	if !m.becomes("lo", "running").Loopback { // its state is "unknown"
		t.Error("lo is no loopback")
	}
	m.becomes("a-name-that-is-too-long", "missing")
}

// An address can be bound by such a name, which udev gives to most cards.
func TestALinkIsFollowedByAnAlternativeName(t *testing.T) {
	m := newMachine(t)
	m.becomes("late", "missing")
	m.ip("link property add dev here altname early altname late")
	m.becomes("early", "running")
	m.is("late", "running")
	m.ip("link property del dev here altname late")
	m.is("late", "missing")
	m.ip("link set here down")
	m.is("early", "down")
	m.ip("link del here")
	m.is("early", "missing")
}

func TestLinksAboveOthersLoseTheirCarrier(t *testing.T) {
	for kind, commands := range map[string][]string{
		"macvlan": {"link add top link here up type macvlan"},
		"vlan":    {"link add top link here up type vlan id 7"},
		"bridge":  {"link add top up type bridge", "link set here master top"},
		"bond":    {"link add top up type bond miimon 10", "link set here down", "link set here master top"},
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			m := newMachine(t)
			if out, err := exec.Command("ip", strings.Fields(commands[0])...).CombinedOutput(); err != nil {
				tier.Skip(t, tier.Inapplicable, "this kernel makes no "+kind+": "+string(out))
			}
			m.ip(commands[1:]...)
			if l := m.becomes("top", "running"); l.Kind != kind {
				t.Errorf("it is a %q", l.Kind)
			}
			m.ip("link set there down")
			m.becomes("top", "no carrier")
		})
	}
}

func TestAPortThatLeavesItsBridgeIsStillThere(t *testing.T) {
	m := newMachine(t)
	m.ip("link add sw up type bridge", "link add other type bridge", "link set there master other")
	bridge := m.becomes("sw", "running")
	for _, step := range []string{"nomaster", "master sw", "master other", "master sw", "nomaster"} {
		m.ip("link set here " + step)
		if has, err := m.HasPorts(bridge); err != nil || has != (step == "master sw") {
			t.Errorf("after %s the bridge has ports: %v, %v", step, has, err)
		}
		m.is("here", "running")
	}
	m.ip("link set there nomaster", "link set here master other")
	m.is("here", "running")
	m.ip("link del other")
	m.events.Drain(func(event netlink.Message) { // a question may come between any two events
		if m.apply(event); !m.links["here"].Exists() {
			t.Fatalf("it is missing after an event of type %d and family %d", event.Header.Type, event.Data[0])
		}
	})
	m.is("here", "running")
}

func TestAnAddressIsFollowed(t *testing.T) {
	m := newMachine(t)
	here := m.becomes("here", "running")
	for _, step := range []struct {
		command, address string
		has              bool
	}{
		{"add 192.0.2.1/24 dev there", "192.0.2.1", false},
		{"add 192.0.2.1/24 dev here", "192.0.2.1", true},
		{"add 192.0.2.1/32 dev here", "192.0.2.1", true},
		{"del 192.0.2.1/24 dev here", "192.0.2.1", true},
		{"del 192.0.2.1/32 dev here", "192.0.2.1", false},
		{"add 192.0.2.2 peer 192.0.2.1 dev here", "192.0.2.1", false},
		{"add 2001:db8::1/64 dev here nodad", "2001:db8::1", true},
		{"del 2001:db8::1/64 dev here", "2001:db8::1", false},
	} {
		m.ip("address " + step.command)
		if has, err := m.HasAddress(here, netip.MustParseAddr(step.address)); err != nil || has != step.has {
			t.Errorf("after %s: %v, %v", step.command, has, err)
		}
	}
}

func TestLostEventsAreMadeUpFor(t *testing.T) {
	m := newMachine(t)
	if err := m.events.SetBuffer(16 << 10); err != nil {
		t.Fatal(err)
	}
	var storm []string
	for i := range 100 {
		storm = append(storm, fmt.Sprintf("link set here mtu %d", 1300+i))
	}
	m.ip(append(storm, "link set here down")...)
	for range 2 { // the events that were not lost say "running"
		if l, err := m.Link("here"); err != nil || word(l) != "down" {
			t.Errorf("it is %s: %v", word(l), err)
		}
	}
	m.ip("link del here")
	m.is("here", "missing")
}

func TestWithoutASubscriptionTheKernelIsAsked(t *testing.T) {
	m := newMachine(t)
	defer func() { subscribe = linkwatch.Open }()
	subscribe = func(linkwatch.Topics) (*linkwatch.Watcher, error) { return nil, unix.ENOMEM }
	m.events.Close() // the next event can't be read
	m.ip("link set here down")
	m.becomes("here", "down")
	m.ip("link set here up")
	m.becomes("here", "running")
	m.withoutAsking(func() {
		if l, err := m.Link("here"); !errors.Is(err, unix.EMFILE) {
			t.Errorf("without events and questions it is %s: %v", word(l), err)
		}
	})
	subscribe = linkwatch.Open
	m.becomes("here", "running")
	m.ip("link set here down")
	m.is("here", "down")
}

// A letter is a dump: whole (w), interrupted (i), or interrupted after the entry was found (f).
func TestAnInterruptedDumpProvesNoAbsence(t *testing.T) {
	for dumps, want := range map[string]string{"w": "false <nil>", "iif": "true <nil>", "iw": "false <nil>", "iiiii": "false " + errInterrupted.Error()} {
		n := 0
		has, err := search(func(found func()) (bool, error) {
			if n++; dumps[n-1] == 'f' {
				found()
			}
			return dumps[n-1] != 'w', nil
		})
		if got := fmt.Sprint(has, err); got != want || n != len(dumps) {
			t.Errorf("%s: %s after %d, want %s", dumps, got, n, want)
		}
	}
}

func TestTheKernelReportsAnInterruptedDump(t *testing.T) {
	m := newMachine(t)
	var add []string
	for i := range 1500 {
		add = append(add, fmt.Sprintf("address add 10.0.%d.%d/32 dev here", i/250, i%250))
	}
	m.ip(add...)
	change := sync.OnceFunc(func() { m.ip("address del 10.0.0.0/32 dev here") })
	interrupted, err := request(unix.RTM_GETADDR, unix.NLM_F_DUMP, func([]byte) { change() },
		nl.NewIfAddrmsg(unix.AF_INET))
	if !interrupted || err != nil {
		t.Errorf("interrupted: %v, %v", interrupted, err)
	}
}

package route

import (
	"log/slog"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/nstest"
	"github.com/solevip/solevip/vip/internal/rtnl"
)

var blackhole = Route{To: netip.MustParsePrefix("198.51.100.0/24"), Kind: unix.RTN_BLACKHOLE}

func newManager(t *testing.T) *Manager {
	nstest.Enter(t)
	return New(nstest.Open(t, rtnl.Dial), slog.New(slog.DiscardHandler))
}

func install(t *testing.T, m *Manager, groups ...*Group) {
	t.Helper()
	for _, err := range m.Install(groups) {
		t.Fatal(err)
	}
}

func TestTwoGroupsMayShareARoute(t *testing.T) {
	m := newManager(t)
	a := NewGroup("a", []Route{blackhole}, nil)
	install(t, m, a, NewGroup("b", []Route{blackhole}, nil))
	if got := nstest.Must(m.RemoveStrays([]*Group{a})); len(got) != 1 || nstest.Run(t, "ip route show proto 112") != "" {
		t.Errorf("removed %v, and left:\n%s", got, nstest.Run(t, "ip route"))
	}
}

func TestARouteWaitsForItsWithheldSource(t *testing.T) {
	m, source := newManager(t), netip.MustParseAddr("10.99.0.1")
	g := NewGroup("db", []Route{{To: blackhole.To, Interface: "wire", Source: source}}, nil)
	for _, withheld := range []bool{true, false} {
		g.Withhold(map[netip.Addr]bool{source: withheld})
		install(t, m, g)
		shown, missing := nstest.Run(t, "ip route show proto 112"), g.Missing(nstest.Must(m.List([]*Group{g})))
		if (shown == "") != withheld || len(missing) > 0 {
			t.Errorf("withheld %v: the kernel has %q, and lacks %v", withheld, shown, missing)
		}
	}
}

func TestAnOptionalRouteWaitsForItsInterface(t *testing.T) {
	m := newManager(t)
	groups := []*Group{NewGroup("db", []Route{{To: blackhole.To, Interface: "late", Optional: true}}, nil)}
	install(t, m, groups...)
	if got := m.Waiting(); len(got) != 1 || got[0].Code != problem.RouteWaiting {
		t.Errorf("waiting: %v", got)
	}
	nstest.Run(t, "ip link add late link wire up type macvlan")
	if got := nstest.Must(m.RestoreOptional(groups)); len(got)+len(m.Waiting()) > 0 {
		t.Errorf("set for the first time: restored %v, waiting %v", got, m.Waiting())
	}
	nstest.Run(t, "ip route del 198.51.100.0/24")
	if got := nstest.Must(m.RestoreOptional(groups)); len(got) != 1 {
		t.Errorf("after its deletion: restored %v", got)
	}
}

// A kernel that was booted with ipv6.disable=1 can't list IPv6 routes and rules, and the daemon
// must start anyway. The test uses a family for which no kernel has rules.
func TestFamilyThatTheKernelLacksHasNoRoutes(t *testing.T) {
	m := newManager(t)
	install(t, m, NewGroup("db", []Route{blackhole}, []Rule{{Mark: 9, Table: 1000, Priority: 102}}))
	found, err := m.marked(map[int]bool{unix.AF_X25: true}, true)
	if err != nil || len(found.routes)+len(found.rules) > 0 {
		t.Errorf("%d routes, %d rules, %v", len(found.routes), len(found.rules), err)
	}
}

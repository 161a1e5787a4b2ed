package vipprobe

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

type memory map[netip.AddrPort]bool

func (m memory) Remember(t Target)           { m[t.At] = true }
func (m memory) Remembers(t Target) bool     { return m[t.At] }
func (m memory) ForgetCommand(Target) string { return "forget" }

var (
	vip     = netip.MustParseAddrPort("10.0.0.100:3306")
	servers = []dbstate.Peer{
		{Node: "db1", Address: netip.MustParseAddrPort("10.0.0.1:3306")},
		{Node: "db2", Address: netip.MustParseAddrPort("10.0.0.2:3306")},
	}
	orders           = Group{Name: "orders", Database: "orders", VIPs: []netip.AddrPort{vip}, Servers: servers}
	answers, timeout = dbstate.Greeting{}, dbstate.Greeting{Failure: "timed out"}
)

// standby is the node db2, while db1 holds the group.
type standby struct {
	*Prober
	status api.Status
	now    time.Duration
}

func newStandby(g Group, m memory) *standby {
	db := &api.Database{Primary: "db1", Standby: "db2", Nodes: []api.DatabaseNode{
		{Node: "db1", State: api.DatabaseRunning}, {Node: "db2", State: api.DatabaseStreaming},
	}}
	groups := []api.Group{{Name: "orders", Holder: "db1", Held: true, Database: db}}
	return &standby{Prober: New([]Group{g}, m), status: api.Status{Node: "db2", Quorum: true, Groups: groups}}
}

// run gives all probes of some time one result, and counts them.
func (s *standby) run(long time.Duration, result dbstate.Greeting) (probes int) {
	for end := s.now + long; s.now < end; s.now = s.Wake(s.now) {
		for _, t := range s.Due(s.now, s.status) {
			s.Record(s.now, t, result)
			probes++
		}
	}
	return probes
}

func (s *standby) expectProblems(t *testing.T, want int) {
	t.Helper()
	if got := s.Problems(); len(got) != want {
		t.Fatalf("at %v: %v", s.now, got)
	}
}

func TestOnlyAnAddressThatHasAnsweredIsReported(t *testing.T) {
	known := memory{}
	s := newStandby(orders, known)
	s.run(time.Hour, timeout)
	s.expectProblems(t, 0)
	s.run(2*time.Minute, answers)
	s.run(2*retryAfter, timeout)
	s.expectProblems(t, 0)
	s.run(retryAfter, timeout)
	s.expectProblems(t, 1)

	s = newStandby(orders, known) // the daemon restarts
	s.run(Every, timeout)
	s.expectProblems(t, 1)
	clear(known)
	s.expectProblems(t, 0)
}

func TestWhatSuspendsTheProbes(t *testing.T) {
	for name, change := range map[string]func(*api.Status){
		"a planned move":      func(s *api.Status) { s.Groups[0].Next = "db2" },
		"a failover":          func(s *api.Status) { s.Groups[0].Held = false },
		"a known outage":      func(s *api.Status) { s.Groups[0].Verdict.State = api.StateDown },
		"holding the group":   func(s *api.Status) { s.Groups[0].Holder = "db2" },
		"no quorum":           func(s *api.Status) { s.Quorum = false },
		"a detached database": func(s *api.Status) { s.Groups[0].Database.DetachedBy = "ann" },
		"a locked account":    func(s *api.Status) { s.Groups[0].Database.Nodes[1].State = api.DatabaseDisconnected },
		"a broken init_connect": func(s *api.Status) {
			s.Problems = []api.Problem{{Code: problem.LoginsRefused, Node: "db1", Group: "orders"}}
		},
	} {
		s := newStandby(orders, memory{vip: true})
		s.run(time.Minute, timeout)
		s.expectProblems(t, 1)
		if change(&s.status); s.run(time.Minute, timeout) > 0 || len(s.Problems()) > 0 {
			t.Errorf("the probes go on despite %s", name)
		}
	}
}

func TestANewLeaseBeginsWithoutFailures(t *testing.T) {
	s := newStandby(orders, memory{vip: true})
	s.run(2*retryAfter, timeout)
	s.status.Groups[0].Epoch++
	s.run(2*retryAfter, timeout)
	s.expectProblems(t, 0)
}

func TestARefusedLoginIsAnAnswerAndFillsNoLog(t *testing.T) {
	s := newStandby(orders, memory{vip: true})
	if probes := s.run(time.Hour, dbstate.Greeting{Counted: true}); probes > 12 {
		t.Errorf("%d refused logins in an hour", probes)
	}
	s.expectProblems(t, 0)
}

func TestANodePortIsProbedAtTheHoldersAddress(t *testing.T) {
	g := orders
	g.NodePort = 5000
	s := newStandby(g, memory{})
	want := []string{"10.0.0.100:3306", "10.0.0.1:5000"}
	got := s.Due(0, s.status)
	if !slices.EqualFunc(got, want, func(t Target, at string) bool { return t.At.String() == at }) {
		t.Errorf("targets: %v", got)
	}
}

func TestAProbeThatWasNotTriedProvesNothing(t *testing.T) {
	known, untried := memory{}, dbstate.Greeting{Failure: "no password", Untried: true}
	s := newStandby(orders, known)
	if s.run(time.Minute, untried); known[vip] {
		t.Error("the address counts as one that has answered")
	}
	s.run(time.Minute, answers)
	s.run(time.Minute, untried)
	s.expectProblems(t, 0)
}

func TestTheHolderOfAllGroupsRarelyWakes(t *testing.T) {
	s := newStandby(orders, memory{})
	holding := s.status
	holding.Node = "db1"
	for _, tt := range []struct {
		status api.Status
		want   time.Duration
	}{{holding, idleEvery}, {api.Status{}, Every}, {s.status, 0}} {
		if s.Due(0, tt.status); s.Wake(0) != tt.want {
			t.Errorf("%q wakes after %v, want %v", tt.status.Node, s.Wake(0), tt.want)
		}
	}
}

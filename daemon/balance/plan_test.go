package balance_test

import (
	"net/netip"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/solevip/solevip/daemon/balance"
	"github.com/solevip/solevip/daemon/balance/balancetest"
)

var web = balance.Key{Protocol: "tcp", Address: netip.MustParseAddrPort("192.0.2.100:80")}

func server(n, weight int) *balance.RealServer {
	return &balance.RealServer{
		Destination: balance.Destination{Address: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(n)}), 0), Weight: weight},
		Checks:      []*balance.Check{{Name: "tcp", Good: true}},
	}
}

func virtual(weights ...int) *balance.VirtualServer {
	v := &balance.VirtualServer{Name: "web", Keys: []balance.Key{web}, Quorum: 1, Drain: time.Minute}
	for i, w := range weights {
		v.Real = append(v.Real, server(i+1, w))
	}
	return v
}

type stage struct {
	t       rapid.TB
	planner *balance.Planner
	table   balance.Table
}

func newStage(t rapid.TB, servers ...*balance.VirtualServer) *stage {
	p, _ := balance.NewPlanner(servers, balance.Memory{})
	return &stage{t, p, balance.Table{}}
}

func (s *stage) reload(servers ...*balance.VirtualServer) (events []balance.Event) {
	s.planner, events = balance.NewPlanner(servers, s.planner.Memory())
	return events
}

func (s *stage) apply(now time.Duration) {
	for _, c := range s.planner.Plan(now, s.table) {
		if err := balancetest.Apply(s.table, c); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *stage) want(now time.Duration, weights string) {
	s.t.Helper()
	s.apply(now)
	if got := balancetest.Weights(s.table[web]); got != weights {
		s.t.Fatalf("at %v the table has %q, want %q", now, got, weights)
	}
}

// answer takes a sign for each real server.
func answer(v *balance.VirtualServer, signs string) {
	for i, r := range v.Real {
		r.Checks[0].Answered, r.Checks[0].Good = true, signs[i] == '+'
	}
	v.Evaluate()
}

func TestWhoServes(t *testing.T) {
	for name, row := range map[string]struct {
		change func(*balance.VirtualServer)
		steps  [][2]string
	}{
		"without a sorry server the rest serves on": {
			func(v *balance.VirtualServer) { v.Quorum = 6 },
			[][2]string{{"+++", "1=3 2=2 3=1"}, {"--+", "3=1"}, {"---", ""}},
		},
		"hysteresis delays both ways": {
			func(v *balance.VirtualServer) { v.Quorum, v.Hysteresis, v.Sorry = 4, 1, server(9, 1) },
			[][2]string{{"+--", "1=3"}, {"-+-", "9=1"}, {"+-+", "9=1"}, {"++-", "1=3 2=2"}},
		},
		"an inhibited server stays": {
			func(v *balance.VirtualServer) { v.Real[0].Inhibit = true },
			[][2]string{{"-+-", "1=0 2=2"}, {"++-", "1=3 2=2"}},
		},
		"a real server is also the sorry server": {
			func(v *balance.VirtualServer) { v.Real[0].Inhibit, v.Sorry = true, server(1, 1) },
			[][2]string{{"+--", "1=3"}, {"---", "1=1"}, {"--+", "1=0 3=1"}},
		},
		"a weight stops at 0, and gives no quorum": {
			func(v *balance.VirtualServer) { v.Real[0].Checks[0].Delta, v.Sorry = -7, server(9, 1) },
			[][2]string{{"++-", "1=0 2=2"}, {"+--", "9=1"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			v := virtual(3, 2, 1)
			row.change(v)
			s := newStage(t, v)
			for _, step := range row.steps {
				answer(v, step[0])
				s.want(0, step[1])
			}
		})
	}
}

func TestRemovedServersDrain(t *testing.T) {
	s := newStage(t, virtual(1, 1, 1, 1))
	s.apply(0)
	s.table[web].Entries[1].Active, s.table[web].Entries[2].Inactive = 1, 1
	s.reload(virtual(1))
	s.want(0, "1=1 2=0 3=0 4=0")
	s.want(time.Second, "1=1 2=0 3=0")
	if got := s.planner.Status(s.table, nil)[0].RealServers[1]; got.State != "draining" || got.ActiveConnections != 1 {
		t.Errorf("the status has %+v", got)
	}
	s.reload(virtual(1, 5)) // one is taken back, and the other's time does not start again
	s.want(59*time.Second, "1=1 2=5 3=0")
	s.want(time.Minute, "1=1 2=5")

	foreign := balance.Key{Mark: 1}
	s.table[foreign] = balance.Service{}
	s.reload()
	s.want(time.Hour, "1=0 2=0")
	for range 3 { // the servers, the service, its record
		s.want(2*time.Hour, "")
	}
	if _, kept := s.table[foreign]; !kept || len(s.table) != 1 || len(s.planner.Keys()) != 0 {
		t.Errorf("left: %v, owned: %v", s.table, s.planner.Keys())
	}
}

func TestARemovedMarkOfAGroupDoesNotDrain(t *testing.T) {
	v, mark := virtual(1), balance.Key{Mark: 7}
	v.Group, v.Keys = "web", append(v.Keys, mark)
	s := newStage(t, v)
	s.apply(0)
	s.reload()
	s.want(0, "1=0")
	if left := s.table[mark].Entries; len(left) > 0 {
		t.Errorf("unguarded: %v", left)
	}
}

func TestAReloadByItselfChangesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		quorum, inhibit, sorry := rapid.IntRange(2, 5).Draw(t, "quorum"), rapid.Bool().Draw(t, "inhibit"), rapid.IntRange(1, 4).Draw(t, "sorry")
		file := func(name string) *balance.VirtualServer {
			v := virtual(3, 2, 1)
			v.Name, v.Real[1].Checks[0].Name = name, name
			v.Quorum, v.Hysteresis, v.Real[0].Inhibit, v.Sorry = quorum, 1, inhibit, server(sorry, 1)
			return v
		}
		v := file("old")
		s := newStage(t, v)
		for _, signs := range rapid.SliceOfN(rapid.StringMatching(`[+-]{3}`), 1, 8).Draw(t, "answers") {
			answer(v, signs)
			s.apply(0)
		}
		events := s.reload(file("renamed"))
		if changes := s.planner.Plan(0, s.table); len(events)+len(changes) > 0 {
			t.Fatal(events, changes)
		}
	})
}

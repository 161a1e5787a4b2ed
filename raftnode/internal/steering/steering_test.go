package steering

import (
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/raftnode/internal/hello"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
)

func TestManyTenantsChangeTheirLeaderOnlyForAQuickDisk(t *testing.T) {
	for _, row := range []struct {
		name        string
		manyTenants bool
		peer        hello.Answer
		want        bool
	}{
		{"few tenants take any disk that isn't slow", false, hello.Answer{Writes: 80 * time.Millisecond}, true},
		{"a peer that lacks processor time is no better", true, hello.Answer{Writes: 80 * time.Millisecond}, false},
		{"a quick peer is", true, hello.Answer{Writes: 5 * time.Millisecond}, true},
		{"unless it was slow lately", true, hello.Answer{Writes: 5 * time.Millisecond, Slow: true}, false},
	} {
		s := &Steerer{cfg: &nodeconf.Config{Slow: 250 * time.Millisecond}}
		if s.writesFaster(row.peer, row.manyTenants) != row.want {
			t.Errorf("%s: got %v", row.name, !row.want)
		}
	}
}

func TestArbitersLeadFirstAndHoldersLast(t *testing.T) {
	cfg := &nodeconf.Config{Peers: []nodeconf.Peer{{Name: "holder"}, {Name: "a-standby"}, {Name: "idle"}, {Name: "witness", Arbiter: true}}}
	s := New(cfg, nil, Parts{Record: func() arbiter.Record {
		return arbiter.Record{Groups: map[string]arbiter.Group{"g": {Holder: arbiter.Boot{Node: "holder"}, Data: arbiter.Data{Standby: "a-standby"}}}}
	}})
	if got := slices.SortedFunc(slices.Values(cfg.Names()), s.byRank); !slices.Equal(got, []string{"witness", "idle", "a-standby", "holder"}) {
		t.Error(got)
	}
}

func TestEvenAHolderLeadsBeforeADistantNode(t *testing.T) {
	cfg := &nodeconf.Config{Peers: []nodeconf.Peer{{Name: "far", Distant: true}, {Name: "holder"}}}
	s := New(cfg, nil, Parts{Record: func() arbiter.Record {
		return arbiter.Record{Groups: map[string]arbiter.Group{"g": {Holder: arbiter.Boot{Node: "holder"}}}}
	}})
	if s.byRank("holder", "far") >= 0 {
		t.Error("the distant node is preferred")
	}
}

func TestANodeMayStopOnceTheOthersFollowALeaderThatStays(t *testing.T) {
	for name, row := range map[string]struct {
		leaves bool
		c      hello.Answer
		want   bool
	}{
		"c follows b":                  {false, hello.Answer{Leader: "b", Term: 3}, true},
		"c has just started":           {false, hello.Answer{}, false},
		"c knows b from an older term": {false, hello.Answer{Leader: "b", Term: 1}, false},
		"b stops too":                  {true, hello.Answer{Leader: "b", Term: 3}, false},
	} {
		b := hello.Answer{Leads: true, Leader: "b", Term: 3, Leaves: row.leaves}
		if got := followOne(map[string]hello.Answer{"b": b, "c": row.c}, 2); got != row.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

package drain_test

import (
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/drain"
	"github.com/solevip/solevip/internal/problem"
)

// The nodes of healthy, by their index.
const primary, standby, replica, arbiter = 0, 1, 2, 3

// healthy is the status of three members and an arbiter, as a node sees it.
func healthy(self string) api.Status {
	notTheStandby := api.Problem{What: "db3 is not the synchronous standby"}
	return api.Status{
		Node: self, Quorum: true,
		Nodes: []api.Machine{{Name: "db1"}, {Name: "db2"}, {Name: "db3"}, {Name: "arb"}},
		Groups: []api.Group{{
			Name: "orders", Holder: "db1", Members: []string{"db1", "db2", "db3"},
			Verdict: api.Verdict{State: api.StateReady},
			Candidates: []api.Candidate{
				{Node: "db2", Handover: api.HandoverPossible}, {Node: "db3", HandoverObstacle: notTheStandby},
			},
			Database: &api.Database{Primary: "db1", Standby: "db2", Nodes: []api.DatabaseNode{
				{Node: "db1", State: api.DatabaseRunning},
				{Node: "db2", State: api.DatabaseStreaming},
				{Node: "db3", State: api.DatabaseStreaming},
			}},
		}},
	}
}

func server(s *api.Status, node int) *api.DatabaseNode { return &s.Groups[0].Database.Nodes[node] }

func TestAFaultKeepsTheLockAndStopsEveryOtherDrain(t *testing.T) {
	minute := int64(60_000)
	for name, row := range map[string]struct {
		node    string
		passing bool
		spoil   func(*api.Status)
	}{
		"no quorum":          {"arb", false, func(s *api.Status) { s.Quorum = false }},
		"a silent arbiter":   {"arb", false, func(s *api.Status) { s.Nodes[arbiter].Silent = true }},
		"never seen":         {"db3", false, func(s *api.Status) { s.Nodes[replica].RenewalAgeMS = -1 }},
		"barred":             {"db2", false, func(s *api.Status) { s.Nodes[standby].Barred = true }},
		"a starting server":  {"db3", true, func(s *api.Status) { server(s, replica).State = api.DatabaseStarting }},
		"no report":          {"db2", true, func(s *api.Status) { server(s, standby).State = "" }},
		"a lagging replica":  {"db3", true, func(s *api.Status) { server(s, replica).LagMS = &minute }},
		"a second primary":   {"db3", false, func(s *api.Status) { server(s, replica).State = api.DatabaseRunning }},
		"a starting primary": {"db1", true, func(s *api.Status) { server(s, primary).State = api.DatabaseStarting }},
		"a failing check": {"db3", false, func(s *api.Status) {
			s.Nodes[replica].Ineligible = map[string]string{"orders": "check disk fails"}
		}},
		"a server that can't be run": {"db3", false, func(s *api.Status) {
			server(s, replica).State = api.DatabaseUnknown
			s.Nodes[replica].Ineligible = map[string]string{"orders": "postgres can't read the server's configuration"}
		}},
		"a replica's problem": {"db3", false, func(s *api.Status) {
			s.Groups[0].Database.ReplicaProblems = []api.Problem{{Node: "db3", What: "db3 has errant transactions"}}
		}},
		"a standby that can't take over": {"db2", false, func(s *api.Status) {
			s.Groups[0].Candidates[0] = api.Candidate{Node: "db2", HandoverObstacle: api.Problem{What: "fsync is off"}}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, self := range []string{"db1", "db2", "db3", "arb"} {
				s := healthy(self)
				if why := drain.Obstacle(s, false); why != "" {
					t.Fatalf("a healthy cluster can't spare %s: %s", self, why)
				}
				row.spoil(&s)
				if f := drain.Health(s, row.node); f.What == "" || f.Passing != row.passing {
					t.Errorf("%s sees the fault %+v; want passing: %v", self, f, row.passing)
				}
				if drain.Obstacle(s, false) == "" {
					t.Errorf("%s may be drained", self)
				}
			}
		})
	}
}

func TestANodeThatTheQuorumNeedsIsNeverDrained(t *testing.T) {
	for _, repeats := range []bool{false, true} {
		s := healthy("db3")
		s.Nodes[replica].StopCost = api.Problem{What: "the disk of arb is full"}
		if why := drain.Obstacle(s, repeats); why != "the disk of arb is full" {
			t.Errorf("repeats %v: the obstacle is %q", repeats, why)
		}
		if s.Node = "arb"; drain.Obstacle(s, repeats) != "" {
			t.Errorf("repeats %v: the node without a vote can't be repaired in a drain", repeats)
		}
	}
}

func TestAnAsyncMemberMayLag(t *testing.T) {
	s, hour := healthy("db3"), int64(3_600_000)
	server(&s, replica).Async, server(&s, replica).LagMS = true, &hour
	s.Groups[0].Database.ReplicaProblems = []api.Problem{{Code: problem.Behind, Node: "db3", What: "db3 is delayed on purpose"}}
	if f := drain.Health(s, "db3"); f.What != "" {
		t.Error(f.What)
	}
}

func TestARepeatedDrainIsExcusedOnlyForItsOwnNode(t *testing.T) {
	s := healthy("db2")
	s.Drain = &api.Drain{Node: "db2", State: api.DrainFailed}
	server(&s, standby).State, s.Groups[0].Verdict.State = api.DatabaseStarting, api.StateNoFailover
	if why := drain.Obstacle(s, true); why != "" {
		t.Errorf("db2 can't be repaired under its own lock: %s", why)
	}
	if s.Nodes[arbiter].Silent = true; drain.Obstacle(s, true) == "" {
		t.Error("db2 may reboot while the arbiter is away")
	}
}

func TestLeavingAVRRPGroupIsNoObstacleToTheSameDrain(t *testing.T) {
	s := healthy("db2")
	s.Groups = append(s.Groups, api.Group{
		Name: "plain", Protection: "vrrp", Holder: "db1", Members: []string{"db1", "db2"},
		Verdict:    api.Verdict{State: api.StateNoFailover},
		Candidates: []api.Candidate{{Node: "db2", HandoverObstacle: api.Problem{What: "db2 can't hold the group"}}},
	})
	if drain.Obstacle(s, false) == "" {
		t.Error("db2 may take the lock although a group has no failover")
	}
	s.Drain = &api.Drain{Node: "db2", State: api.DrainSwitching}
	if why := drain.Obstacle(s, false); why != "" {
		t.Errorf("db2 gives the lock back: %s", why)
	}
	if s.Nodes[primary].Silent = true; drain.Obstacle(s, false) == "" {
		t.Error("db2 may reboot while db1 is away")
	}
}

func TestHoldersOfVRRPGroupsThatDontHearEachOtherDontBothWait(t *testing.T) {
	s := api.Status{Node: "a", Nodes: []api.Machine{{Name: "a"}, {Name: "b", Drain: api.DrainWaiting}}, Groups: []api.Group{
		{Protection: "vrrp", Members: []string{"a", "c"}, Holder: "a"}, {Protection: "vrrp", Members: []string{"b", "c"}},
	}}
	if why := drain.Yields(s, false); why != "" {
		t.Error(why)
	}
}

// Of any set of waiting nodes one goes, and it is the primary only if no other has asked.
func TestWaitingNodesNeverDeadlock(t *testing.T) {
	for asked := 1; asked < 1<<4; asked++ {
		var goes []string
		for i, self := range healthy("").Nodes {
			s := healthy(self.Name)
			for k := range s.Nodes {
				if asked>>k&1 == 1 {
					s.Nodes[k].Drain = api.DrainWaiting
				}
			}
			if asked>>i&1 == 1 && drain.Yields(s, false) == "" {
				goes = append(goes, self.Name)
			}
		}
		if len(goes) == 0 || (goes[0] == "db1") != (asked == 1<<primary) {
			t.Errorf("of the nodes %04b, these may go: %v", asked, goes)
		}
	}
}

package tasks

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// cluster is three groups that are well on db1, as db2 sees them.
func cluster() api.Status {
	s := api.Status{Node: "db2", Quorum: true, Nodes: []api.Machine{{Name: "db1", Role: "member"}, {Name: "db2", Role: "member"}, {Name: "arb", Role: "arbiter"}}}
	for _, name := range []string{"a", "b", "c"} {
		s.Groups = append(s.Groups, api.Group{Name: name, Protection: "fence", Holder: "db1", Held: true, Verdict: api.Verdict{State: api.StateReady}})
	}
	return s
}

func judge(s *api.Status, group int, state api.State, cause api.Problem) {
	s.Groups[group].Verdict = api.Verdict{State: state, Cause: cause}
}

func promoteFails(group, node, what string) api.Problem {
	return api.Problem{Code: problem.PromoteFailed, Group: group, Node: node, What: what, Remedy: "mend it"}
}

func unprotected(group string, code api.Code) api.Problem {
	return api.Problem{Code: code, Group: group, Node: "db1", What: "group " + group + " is unprotected", ReportedBy: "db2"}
}

func brief(all []api.Problem) (out []string) {
	for _, p := range all {
		out = append(out, fmt.Sprintf("%s [%s] by %q: %s", p.Code, p.Group, p.ReportedBy, p.What))
	}
	return out
}

func TestComplete(t *testing.T) {
	for name, row := range map[string]struct {
		change func(*api.Status)
		want   []string
	}{
		"all is well": {func(*api.Status) {}, nil},
		"a report from before db init is no task": {func(s *api.Status) {
			s.Groups[0].Database = &api.Database{Primary: "db2"}
			s.Nodes[0].Findings = &api.Findings{Problems: []api.Problem{{Code: problem.NotSetUp, Group: "a", What: "not set up"}}}
		}, nil},
		"a silent node is one task for all groups": {func(s *api.Status) {
			s.Nodes[0].Silent = true
			judge(s, 0, api.StateNoFailover, problem.NewNodeSilent("db1"))
			judge(s, 1, api.StateNoFailover, problem.NewNodeSilent("db1"))
		}, []string{`node-silent [] by "": db1 is not responding`}},
		"a silent arbiter is not also a missing vote": {func(s *api.Status) {
			s.Nodes[2].Silent = true
			judge(s, 0, api.StateNoFailover, api.Problem{Code: problem.NoSpareVote, Node: "arb", What: "no spare vote", Remedy: "start it"})
		}, []string{`node-silent [] by "": arb is not responding`}},
		"a voter that is not reached is not also a missing vote": {func(s *api.Status) {
			s.Problems = []api.Problem{{Code: problem.VoterUnreachable, Node: "arb", What: "arb is not reached"}}
			judge(s, 0, api.StateNoFailover, api.Problem{Code: problem.NoSpareVote, Node: "db2", What: "no majority", Remedy: "see why"})
		}, []string{`voter-unreachable [] by "": arb is not reached`}},
		"a ledger that is not formed is not also a missing quorum": {func(s *api.Status) {
			s.Quorum, s.Problems = false, []api.Problem{{Code: problem.LedgerNotFormed, What: "no ledger yet"}}
			judge(s, 0, api.StateUnknown, api.Problem{Code: problem.NoQuorum, Node: "db2", What: "no quorum", Remedy: "see why"})
		}, []string{`ledger-not-formed [] by "": no ledger yet`}},
		"without a quorum silence proves nothing": {func(s *api.Status) { s.Quorum, s.Nodes[0].Silent = false, true }, nil},
		"a node that is being fenced is no task": {func(s *api.Status) {
			s.Nodes[0].Silent, s.Fences = true, []api.Fence{{Target: "db1", By: "db2", State: "open"}}
		}, nil},
		"a fenced node has the reason of its fence, and what it published is stale": {func(s *api.Status) {
			s.Nodes[0].Fenced, s.Nodes[0].Findings = true, &api.Findings{Warnings: []string{"old"}, CanFence: map[string]bool{"db2": false}}
			s.Fences = []api.Fence{{Target: "db1", State: "off", Evidence: "power-off-verified", Reason: "it smokes"}}
		}, []string{`node-fenced [] by "": db1 was fenced or confirmed dead, and has not rejoined (it smokes)`}},
		"a node that is not confirmed powered off is one task": {func(s *api.Status) {
			s.Nodes[0].Silent, s.Nodes[0].FencePathOK = true, new(false)
			judge(s, 0, api.StateDown, api.Problem{Code: problem.NotProvedOff, Node: "db1", What: "db1 is not confirmed powered off", Remedy: "confirm it"})
		}, []string{`not-proved-off [] by "": db1 is not confirmed powered off`}},
		"a writer that is alone is no task beside the reason for that": {func(s *api.Status) {
			s.Problems = []api.Problem{{Code: problem.NoStandby, Group: "a", Node: "db2", What: "a is alone"}, {Code: problem.NoStandby, Group: "b", Node: "db2", What: "b is alone"}}
			judge(s, 0, api.StateNoFailover, api.Problem{Code: problem.ServerStopped, Group: "a", Node: "db1", What: "stopped", Remedy: "start it"})
			judge(s, 1, api.StateNoFailover, api.Problem{Code: problem.NodeOutOfService, Node: "db1", What: "on standby", Remedy: "end that"})
		}, []string{`database-server-stopped [a] by "": stopped`, `node-on-standby [] by "": on standby`, `database-no-partner [b] by "": b is alone`}},
		"a server that hangs on its full disk is one task": {func(s *api.Status) {
			s.Problems = []api.Problem{
				{Code: problem.DiskFull, Group: "a", Node: "db2", What: "full"},
				{Code: problem.ServerDown, Group: "a", Node: "db2", What: "a is down"}, {Code: problem.ServerDown, Group: "b", Node: "db2", What: "b is down"},
			}
		}, []string{`database-disk-full [a] by "": full`, `database-server-down [b] by "": b is down`}},
		"a peer can't fence": {func(s *api.Status) {
			s.Nodes[0].Findings = &api.Findings{CanFence: map[string]bool{"db2": false}}
		}, []string{`fence-path-broken [] by "": db1 can't fence db2`}},
		"a path that several groups need is named without them": {func(s *api.Status) {
			s.Nodes[0].FencePathOK = new(false)
			s.Problems = []api.Problem{unprotected("a", problem.FencePathBroken), unprotected("b", problem.FencePathBroken)}
		}, []string{`fence-path-broken [] by "": db2 can't fence db1`}},
		"or they are counted": {func(s *api.Status) {
			s.Problems = []api.Problem{unprotected("a", problem.NoFenceDevice), unprotected("b", problem.NoFenceDevice)}
		}, []string{`no-fence-device [] by "db2": group a is unprotected (2 groups have this problem)`}},
		"different sentences without a code all stay": {func(s *api.Status) {
			s.Nodes[0].Findings = &api.Findings{Problems: problem.FromTexts("x", "y")}
			s.Nodes[2].Findings = &api.Findings{Problems: problem.FromTexts("y"), MoreWarnings: 4}
		}, []string{`other [] by "db1": x`, `other [] by "db1": y`, `more-problems [] by "": arb has more problems than fit into the ledger (4 more)`}},
		"a member's own report replaces the verdict's": {func(s *api.Status) {
			s.Nodes[0].Findings = &api.Findings{Problems: []api.Problem{promoteFails("a", "db1", "in detail")}, Warnings: []string{"in detail; mend it"}}
			judge(s, 0, api.StateDown, promoteFails("a", "db1", "the hook fails"))
		}, []string{`promote-failed [a] by "db1": in detail`}},
		"unless several groups have that cause": {func(s *api.Status) {
			s.Problems = []api.Problem{promoteFails("a", "db2", "for a"), promoteFails("b", "db2", "for b")}
			judge(s, 0, api.StateDown, promoteFails("a", "db2", "the hook fails"))
			judge(s, 1, api.StateDown, promoteFails("b", "db2", "the hook fails"))
		}, []string{`promote-failed [] by "": the hook fails`}},
		"the worst comes first, and what passes last": {func(s *api.Status) {
			s.Problems = problem.FromTexts("x")
			judge(s, 0, api.StateDown, api.Problem{Code: problem.UnderWay, Group: "a", What: "moving", Remedy: "wait"})
			s.Groups[0].Verdict.Passing = true
			judge(s, 1, api.StateNoFailover, promoteFails("b", "db2", "no failover"))
			judge(s, 2, api.StateDown, promoteFails("c", "db2", "down"))
		}, []string{`promote-failed [c] by "": down`, `promote-failed [b] by "": no failover`, `other [] by "": x`, `under-way [a] by "": moving`}},
		"a cause without a remedy is no task": {func(s *api.Status) {
			judge(s, 0, api.StateUnknown, api.Problem{Code: problem.VRRPUnknown, What: "VRRP does not tell"})
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := cluster()
			row.change(&s)
			got := Complete(s)
			if diff := cmp.Diff(row.want, brief(got)); diff != "" || got == nil {
				t.Errorf("nil: %v\n%s", got == nil, diff)
			}
		})
	}
}

func TestAGroupGetsItsOwnProblemsAndTheClusters(t *testing.T) {
	s := cluster()
	s.Nodes[2].Silent = true
	s.Problems = []api.Problem{{Code: problem.Other, Group: "c", What: "only c"}}
	judge(&s, 0, api.StateDown, promoteFails("a", "db2", "the hook fails"))
	judge(&s, 1, api.StateDown, promoteFails("b", "db2", "the hook fails"))
	s.Problems = Complete(s)
	const silent = `node-silent [] by "": arb is not responding`
	for group, want := range map[string][]string{"b": {`promote-failed [b] by "": the hook fails`, silent}, "c": {`other [c] by "": only c`, silent}} {
		if diff := cmp.Diff(want, brief(For(s, group))); diff != "" {
			t.Errorf("%s:\n%s", group, diff)
		}
	}
}

func TestACauseThatIsListedOnceKeepsItsNextStep(t *testing.T) {
	s := cluster()
	s.Quorum, s.Problems = false, []api.Problem{{Code: problem.NoQuorum, What: "closed"}}
	judge(&s, 0, api.StateUnknown, api.Problem{Code: problem.NoQuorum, What: "no quorum", Remedy: "see why", Command: "solevip doctor", RunOn: "db2"})
	want := []api.Problem{{Code: problem.NoQuorum, What: "closed", Remedy: "see why", Command: "solevip doctor", RunOn: "db2"}}
	if got := Complete(s); !slices.Equal(got, want) {
		t.Errorf("the problems are %#v", got)
	}
}

func TestAPassiveMemberNeedsNoFencePath(t *testing.T) {
	for standby, want := range map[string]int{"db2": 1, "db3": 0} {
		s := cluster()
		s.Nodes[0].FencePathOK = new(bool)
		s.Groups[0].Database = &api.Database{Primary: "db1", Standby: standby, Nodes: []api.DatabaseNode{{Node: "db2", Async: true}}}
		s.Groups[1].Reads, s.Groups[2].Members = "a", []string{"db1", "db3"}
		if got := fencePaths(s); len(got) != want {
			t.Errorf("with the standby %s: %v", standby, got)
		}
	}
}

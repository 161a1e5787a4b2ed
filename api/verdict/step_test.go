package verdict

import (
	"testing"

	"github.com/solevip/solevip/internal/problem"
)

func needing(name string, others ...string) change {
	return node(name, func(n *Node) { n.NoQuorumWithout = others })
}

func noVote(name string) change {
	full := problem.Problem{Code: problem.StateDiskFull, What: "the disk is full"}
	return node(name, func(n *Node) { n.NoVote = full })
}

func voters(names ...string) change {
	return func(w *world) {
		w.Voters = names
		for _, name := range names {
			is(name, IsAlive)(w)
		}
	}
}

func TestTheCostOfStoppingANode(t *testing.T) {
	for name, row := range map[string]struct {
		changes []change
		want    problem.Code
	}{
		"a sound cluster":                        {nil, ""},
		"a silent voter":                         {[]change{is("arb", IsSilent)}, problem.NoSpareVote},
		"a voter that was not heard yet":         {[]change{is("arb", IsAwaited)}, problem.NotHeardYet},
		"another voter's full disk":              {[]change{noVote("db1")}, problem.NoSpareVote},
		"its own full disk":                      {[]change{noVote("db2")}, ""},
		"only the arbiter misses the holder":     {[]change{needing("arb", "db2")}, problem.NoSpareVote},
		"another node is needed":                 {[]change{needing("arb", "db1")}, ""},
		"two voters":                             {[]change{voters("db1", "db2")}, problem.NoSpareVote},
		"one of five voters has a full disk":     {[]change{voters("arb", "db1", "db2", "x", "y"), noVote("x")}, ""},
		"a ledger elsewhere":                     {[]change{voters()}, ""},
		"a ledger elsewhere, with a seat on it":  {[]change{voters(), needing("db1", "db2")}, problem.NoSpareVote},
		"a silent node's report doesn't count":   {[]change{voters(), needing("db1", "db2"), is("db1", IsSilent)}, ""},
		"a group's failover is missing meantime": {[]change{noPath}, ""},
	} {
		w := sound()
		for _, change := range row.changes {
			change(w)
		}
		if got := w.Cost(Step{Stops: "db2"}); got.Code != row.want {
			t.Errorf("%s: got %q (%s), want %q", name, got.Code, got.What, row.want)
		}
	}
}

func TestTheCostOfAMove(t *testing.T) {
	broken := func(w *world) { w.Nodes["db1"].CanFence["db2"] = false }
	unchecked := func(w *world) { delete(w.Nodes["db1"].CanFence, "db2") }
	locked := func(by, target string) change {
		return node(by, func(n *Node) { n.Locks = map[string]problem.Problem{target: {Code: problem.FenceLocked}} })
	}
	third := func(m Member) change {
		return func(w *world) {
			m.Name, w.Nodes["db3"] = "db3", Node{Presence: IsAlive, CanFence: map[string]bool{"db2": true}}
			w.Members = append(w.Members, m)
		}
	}
	watched := func(i int) change { return func(w *world) { w.Members[i].Watched = true } }
	down := Cause{Problem: problem.Problem{Code: problem.ServerClosed}}
	noSpare := Member{Asynchronous: true, NoSpare: down}
	unready := func(w *world) { w.Members[0].Unready.Code = problem.StartWouldFail }
	failing := func(w *world) { w.Members[0].FailingCheck.Code = problem.CheckFailing }
	const cannotFence = problem.FencePathBroken
	for name, row := range map[string]struct {
		changes []change
		want    problem.Code
	}{
		"a sound cluster":                     {nil, ""},
		"the target can't be fenced":          {[]change{broken}, cannotFence},
		"its device is not checked yet":       {[]change{unchecked}, problem.FencePathUnchecked},
		"its device is locked":                {[]change{locked("db1", "db2")}, problem.FenceLocked},
		"nothing is fenced under lease":       {[]change{broken, leased}, ""},
		"the target's watchdog suffices":      {[]change{broken, watched(1)}, ""},
		"only the holder has a watchdog":      {[]change{broken, noPath, watched(0)}, cannotFence},
		"the holder has no vote":              {[]change{noVote("db1")}, problem.NoSpareVote},
		"the arbiter misses the holder":       {[]change{needing("arb", "db2")}, problem.NoSpareVote},
		"etcd needs the target's machine":     {[]change{voters(), needing("db1", "db2")}, problem.NoSpareVote},
		"the holder couldn't start it again":  {[]change{unready}, problem.StartWouldFail},
		"a third member can fence the target": {[]change{broken, third(Member{})}, ""},
		"a spare can fence the target":        {[]change{broken, third(Member{Asynchronous: true})}, ""},
		"that replica is no spare":            {[]change{broken, third(noSpare)}, cannotFence},
		"that replica is never the standby":   {[]change{broken, third(Member{Passive: true})}, cannotFence},

		"the holder can't be fenced either":     {[]change{broken, noPath}, ""},
		"no device was ever checked":            {[]change{unchecked, neverChecked}, ""},
		"two voters never had a failover":       {[]change{broken, voters("db1", "db2")}, ""},
		"the holder's device is not checked":    {[]change{broken, neverChecked}, cannotFence},
		"the holder's device is locked for now": {[]change{broken, locked("db2", "db1")}, cannotFence},
		"a maintenance hides nothing":           {[]change{broken, maintenance}, cannotFence},
		"a maintenance costs nothing":           {[]change{maintenance}, ""},
		"the holder's check fails":              {[]change{failing}, ""},
		"the holder's service is dead":          {[]change{broken, func(w *world) { w.Broken = down }}, ""},
	} {
		w := sound()
		for _, change := range row.changes {
			change(w)
		}
		got := w.Cost(Step{Group: &w.Group, To: "db2"})
		if _, all := w.Forecast(&w.Group); got.Code != row.want || all[1].HandoverCost != got.Problem {
			t.Errorf("%s: got %v, want %q; the status has %v", name, got, row.want, all[1].HandoverCost)
		}
	}
}

func TestAVoterThatIsCutOffDoesNotCountForAFailover(t *testing.T) {
	w := sound()
	needing("arb", "db1")(w)
	if v := w.Of(&w.Group); v.Cause.Code != problem.NoSpareVote || v.Cause.RunOn != "arb" {
		t.Errorf("the verdict is %+v", v)
	}
}

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/internal/problem"
)

func threeMembers() api.Group {
	at := api.Replication{Timeline: 2, LSN: "0/5000060", LagMS: new(int64(0)), LagBytes: new(uint64(0))}
	return api.Group{
		Name: "orders", Held: true, Holder: "db1", Verdict: api.Verdict{State: api.StateReady, UpOn: "db1", Successor: "db2"},
		Candidates: []api.Candidate{{Node: "db1"}, {Node: "db2", CanTakeOver: true}, {Node: "db3", Obstacle: verdict.Asynchronous("orders", "db3", "").Problem}},
		Database: &api.Database{Primary: "db1", Standby: "db2", Nodes: []api.DatabaseNode{
			{Node: "db1", Address: "10.0.0.1:5432", Up: true, State: api.DatabaseRunning, Replication: at},
			{Node: "db2", Address: "10.0.0.2:5432", Up: true, State: api.DatabaseStreaming, Replication: at, MayTakeOver: true},
			{Node: "db3", Address: "10.0.0.3:5432", Up: true, State: api.DatabaseStreaming, Why: "db3 may be missing writes"},
		}},
	}
}

func dbStatusOn(node string, g api.Group, problems ...api.Problem) string {
	var out strings.Builder
	printDatabase(&out, api.Status{Node: node, Groups: []api.Group{g}, Problems: problems}, g)
	return out.String()
}

func TestDBStatusOfThreeHealthyMembers(t *testing.T) {
	const want = `✓ orders is up on db1; db2 can take over (db1 writes; db2 has every acknowledged write)
  NODE  ADDRESS   ROLE          STATE      LAG        TL  LSN        CAN TAKE OVER
  db1   10.0.0.1  primary       running    -          2   0/5000060  -
  db2   10.0.0.2  sync standby  streaming  0 s, 0 kB  2   0/5000060  yes
  db3   10.0.0.3  replica       streaming  unknown    ?   unknown    no (async)
`
	g := threeMembers()
	if got := dbStatusOn("arb", g); got != want {
		t.Errorf("got:\n%s", got)
	}
	g.Candidates[1].CanTakeOver = false
	if got := dbStatusOn("arb", g); strings.Contains(got, "yes") {
		t.Errorf("the table contradicts the forecast:\n%s", got)
	}
}

func TestDBStatusPrintsAProblemOnce(t *testing.T) {
	const text = "fsync is off"
	cause := api.Problem{
		Code: problem.UnsafeSetting, Group: "orders", Node: "db2", What: "db2: " + text,
		Remedy: "for details", Command: "solevip db status orders", RunOn: "db2",
	}
	published := cause
	published.What, published.ReportedBy = "database group orders: "+cause.What, "db2"
	for asked, next := range map[string]string{"arb": "for details: solevip db status orders  # on db2", "db2": "turn it on"} {
		g := threeMembers()
		g.Verdict = api.Verdict{State: api.StateNoFailover, UpOn: "db1", Cause: cause}
		g.Candidates[1] = api.Candidate{Node: "db2", Obstacle: cause}
		g.Database.Nodes[1].Why, g.Database.Nodes[1].Note = cause.What, text
		if asked == "db2" {
			g.Database.Server = &api.DatabaseServer{Up: true, Failed: text, Doing: text, Problems: []api.DatabaseProblem{{Code: cause.Code, Text: text, Remedy: next}}}
		}
		got := dbStatusOn(asked, g, published)
		if strings.Count(got, text) != 1 || strings.Count(got, "next") != 1 || !strings.HasSuffix(got, "  next ["+string(cause.Code)+"]: "+next+"\n") {
			t.Errorf("on %s:\n%s", asked, got)
		}
	}
}

func TestDBStatusDoesNotRepeatOneOfSeveralCauses(t *testing.T) {
	g, p := threeMembers(), api.Problem{Code: problem.Behind, Group: "orders", Node: "db3", Remedy: "remove the delay"}
	p.What = "db3: the replica is delayed; db2 is not responding"
	g.Verdict = api.Verdict{State: api.StateNoFailover, UpOn: "db1", Cause: p}
	p.What, p.ReportedBy = problem.DatabaseSubject("orders")+": db3: the replica is delayed", "db3"
	if got := dbStatusOn("arb", g, p); strings.Count(got, "delayed") != 1 || strings.Count(got, p.Remedy) != 1 {
		t.Error(got)
	}
}

func TestDBStatusGivesOneNextStepForAFencedVoter(t *testing.T) {
	g, fenced := threeMembers(), problem.NewNodeFenced("db3", "")
	cause := api.Problem{Code: problem.NoSpareVote, Node: "db3", What: fenced.What + ", so there is no spare vote", Remedy: fenced.Remedy}
	g.Verdict = api.Verdict{State: api.StateNoFailover, UpOn: "db1", Cause: cause}
	g.Candidates[2].Obstacle = fenced
	if got := dbStatusOn("arb", g); strings.Count(got, fenced.Remedy) != 1 {
		t.Error(got)
	}
}

func TestStoredSentencesAreReworded(t *testing.T) {
	g := threeMembers()
	g.Database.Nodes[2].Note = problem.NoteErrant
	if got := dbStatusOn("arb", g); !strings.Contains(got, "db3: the server has errant transactions") {
		t.Error(got)
	}
	if got := (api.Change{Why: "it moves to db2"}).Cause(); got != "switchover to db2" {
		t.Error(got)
	}
}

func TestDBStatusDuringAFailover(t *testing.T) {
	g := threeMembers()
	cause := api.Problem{Code: problem.UnderWay, Group: "orders", Node: "db2", What: "db2 is fencing db1", Remedy: "wait"}
	g.Holder, g.Held, g.Verdict, g.Candidates = "db2", false, api.Verdict{State: api.StateDown, Cause: cause, Passing: true}, []api.Candidate{{Node: "db3", Obstacle: cause}}
	g.Database.Primary, g.Database.Standby = "db2", ""
	got := dbStatusOn("arb", g)
	if !strings.Contains(got, "(nobody writes)\n") || !strings.Contains(got, "next primary") || !strings.HasSuffix(got, "  next [under-way]: wait\n") {
		t.Errorf("db2 has not written yet:\n%s", got)
	}
}

func TestTheTableSaysWhyAStreamingStandbyCannotTakeOver(t *testing.T) {
	for code, want := range map[api.Code]string{problem.NodeOutOfService: "no (out of service)", problem.UnsafeSetting: "no (see the problems)"} {
		g := threeMembers()
		g.Candidates[1] = api.Candidate{Node: "db2", Obstacle: api.Problem{Code: code, Node: "db2", What: "an obstacle"}}
		if got := dbStatusOn("arb", g); !strings.Contains(got, want+"\n") || !strings.Contains(got, "! an obstacle"+code.Tag()) {
			t.Error(got)
		}
	}
}

func TestDBStatusHasOneNextStepDuringDBInit(t *testing.T) {
	g := threeMembers()
	cause := api.Problem{Code: problem.NeedsCopy, Group: "orders", Node: "db2", What: "db2 is being rebuilt", Remedy: "wait"}
	g.Verdict, g.Candidates = api.Verdict{State: api.StateNoFailover, UpOn: "db1", Cause: cause}, []api.Candidate{{Node: "db2", Obstacle: cause}}
	g.Database.Server = &api.DatabaseServer{
		NotSetUp: true, Failed: "there is no replication account", Copying: api.Copying{Phase: "starting"},
		Problems: []api.DatabaseProblem{{Code: problem.ServerDown, Text: "PostgreSQL is not running"}},
	}
	if got := dbStatusOn("db2", g); strings.Contains(got, "  ! ") || strings.Contains(got, "db init") || strings.Count(got, "  next") != 1 {
		t.Error(got)
	}
}

func TestDBStatusGivesAFailedStepANextStep(t *testing.T) {
	g := threeMembers()
	g.Database.Nodes[2].Note = "the start failed"
	if got := dbStatusOn("arb", g); !strings.HasSuffix(got, "journalctl -u solevip  # on db3\n") {
		t.Error(got)
	}
}

func TestStatusShowsTheProtectionInForce(t *testing.T) {
	for _, inForce := range []string{"fence", "fence+standby-detached", "lease"} {
		g := threeMembers()
		g.Protection, g.InForce = "lease", inForce
		if got := dbStatusOn("arb", g); !strings.Contains(got, "\n  protection: "+inForce+" (a lost primary") {
			t.Errorf("db status doesn't explain %s:\n%s", inForce, got)
		}
		if got := protection(g); got != inForce {
			t.Errorf("status shows %s, want %s", got, inForce)
		}
	}
}

func TestDBStatusSaysWhenEachReplicaWasFoundEqual(t *testing.T) {
	g, at := threeMembers(), time.Date(2027, 1, 8, 4, 10, 52, 0, time.Local)
	g.Database.Nodes[1].Verification = &api.Verification{
		EqualAt: at.UTC().Format(time.RFC3339), Running: true, Percent: 37,
	}
	g.Database.Nodes[2].Verification = &api.Verification{Failed: "no route"}
	want := "  data on db2: last found equal at 2027-01-08 04:10:52 " + at.Format("MST") + "; comparing, 37% done\n" +
		"  data on db3: not fully compared with the primary's yet; the last comparison did not finish: no route\n"
	if got := dbStatusOn("db1", g); !strings.Contains(got, want) {
		t.Errorf("got:\n%s", got)
	}
	g.Database.Nodes[2].Verification = &api.Verification{Differs: true}
	if got := dbStatusOn("db1", g); !strings.Contains(got, "  data on db3: different from the primary's\n") {
		t.Errorf("got:\n%s", got)
	}
}

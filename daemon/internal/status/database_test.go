package status

import (
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/findings"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// paired is db1's snapshot as the primary of a database, with db2 as its standby. It has not seen
// any node renew yet.
func paired(standby proof.Facts) (*snapshot.Snapshot, *snapshot.Group) {
	snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db1"), Data: arbiter.Data{Primary: "db1", Epoch: 1, Standby: "db2", RunID: "life"}})
	cl := snap.Cluster
	primary := proof.Facts{
		Up: true, Writable: true, Data: "D", Applied: 100, Waits: true, Answered: true, HasHeartbeat: true,
	}
	for name, facts := range map[string]proof.Facts{"db1": primary, "db2": standby} {
		n := cl.Record.Nodes[name]
		n.Servers = arbiter.Servers(map[string]arbiter.Served{"db": {RunID: "life", Note: "a note", Facts: facts.String()}})
		cl.Record.Nodes[name] = n
	}
	snap.Group("db").Server = &snapshot.Server{}
	return snap, snap.Group("db")
}

var following = proof.Facts{Up: true, Data: "D", Applied: 100, Received: 100, Source: "db1", Receiving: true, Acknowledges: true, Applying: true, Advancing: true}

func TestNoServerIsUpByAnOldReport(t *testing.T) {
	snap, g := paired(following)
	cl := snap.Cluster
	if d := databaseStatus(cl, g, nil); d.NoWrites.Code != problem.DatabaseUnreported || d.Nodes[0].Up || !d.Nodes[0].Unknown {
		t.Errorf("by the first record: %+v", d)
	}
	snapshottest.Renew(cl, time.Second, "db1", "db2")
	if d := databaseStatus(cl, g, nil); !d.NoWrites.IsZero() || !d.Nodes[1].Up || !d.Nodes[1].MayTakeOver {
		t.Errorf("after a beat: %+v", d)
	}
	snapshottest.Renew(cl, time.Minute, "db1")
	if n := databaseStatus(cl, g, nil).Nodes[1]; n.Up || !n.Unknown || n.Note != "" {
		t.Errorf("a silent node: %+v", n)
	}
	primary := cl.Record.Nodes["db1"]
	primary.Fenced = true
	cl.Record.Nodes["db1"] = primary
	if n := databaseStatus(cl, g, nil).Nodes[0]; n.Up || !n.Off || n.MayTakeOver {
		t.Errorf("a fenced node: %+v", n)
	}
}

// A node publishes its findings less often than it beats.
func TestAServerThatRespondsAgainIsNotCalledSilent(t *testing.T) {
	for want, facts := range map[int]proof.Facts{1: following, 3: {Runs: true}} {
		snap, _ := paired(facts)
		var published api.Findings
		for _, code := range []problem.Code{problem.ServerDown, problem.DiskLow, problem.ServerSilent} {
			published.Problems = append(published.Problems, api.Problem{Code: code, Group: "db", Node: "db2", What: string(code)})
		}
		snap.Cluster.Record.Findings = map[string]string{"db2": findings.Encode(published, nil, nil, snapshottest.Boot("db2"))}
		snapshottest.Renew(snap.Cluster, time.Second, "db1", "db2")
		if f := findingsOf(snap, "db2"); len(f.Problems) != want || !slices.Equal(f.Warnings, problem.Texts(f.Problems)) {
			t.Errorf("up: %v: %+v", facts.Up, f)
		}
	}
}

// A crashed primary's report is overdue before its lease expires. The failover then succeeds.
func TestAnOverdueReportDoesNotRuleOutAFailover(t *testing.T) {
	snap, g := paired(following)
	g.Config.Members = []string{"db1", "db2"}
	snapshottest.Renew(snap.Cluster, time.Second, "db1", "db2")
	snapshottest.Renew(snap.Cluster, time.Second+proof.Fresh+time.Millisecond, "db2")
	got, _ := newJudge(snap, true).forecast(g, &api.Group{Holder: "db1", Held: true})
	if got.State != api.StateUnknown || got.UpOn != "" || got.Cause.Node != "db1" || !got.Passing {
		t.Errorf("%+v", got)
	}
}

func TestAStandbyThatStaysUnprovedIsAWarning(t *testing.T) {
	behind := following
	behind.Applied = 60
	snap, g := paired(behind)
	cl := snap.Cluster
	var said [][]string
	for _, now := range []time.Duration{time.Second, time.Second + proof.AddStandbyTime, time.Hour} {
		snapshottest.Renew(cl, now, "db1", "db2")
		g.Proof.Note(now, DatabaseCase(cl, g))
		said = append(said, problem.Texts(DatabaseWarnings(cl, g, database.Report{})))
	}
	if len(said[0]) != 0 || len(said[1]) != 1 || !slices.Equal(said[1], said[2]) {
		t.Errorf("at first, after a while, and after an hour: %q", said)
	}
}

func TestAServersProblemHasANextStep(t *testing.T) {
	snap, g := paired(following)
	cl := snap.Cluster
	snapshottest.Renew(cl, time.Second, "db1", "db2")
	r := database.Report{At: 1, Serves: true}
	r.Problems = []dbstate.Problem{
		{Code: problem.ServerDown, Text: "no answer", Warns: true},
		{Code: problem.Unconfirmed, Text: "unread", Breaks: true},
		{Code: problem.DiskFull, Text: "full", Remedy: "make room", Warns: true},
	}
	want := []string{
		"db1: no answer; read the database server's log; for details: solevip db status db",
		"db1: unread; for details: solevip db status db",
		"db1: full; make room",
	}
	if got := problem.Texts(DatabaseWarnings(cl, g, r)); !slices.Equal(got, want) {
		t.Errorf("the warnings are %q", got)
	}
}

func TestARebuildDoesNotAdviseStartingTheServer(t *testing.T) {
	snap, g := paired(following)
	snapshottest.Renew(snap.Cluster, time.Second, "db1", "db2")
	var r database.Report
	r.Stop.Ordered = true
	if got := DatabaseWarnings(snap.Cluster, g, r); len(got) != 1 || got[0].Code != problem.ServerStopped {
		t.Errorf("after an operator's stop, the warnings are %v", got)
	}
	r.Copying.Phase = "stopping the server"
	if got := DatabaseWarnings(snap.Cluster, g, r); len(got) > 0 {
		t.Errorf("during a rebuild, the warnings are %v", got)
	}
}

func TestTheVerdictOnReadersHeedsTheServers(t *testing.T) {
	crash := func(cl *snapshot.Cluster, node string) {
		n := cl.Record.Nodes[node]
		n.Servers = arbiter.Servers(map[string]arbiter.Served{"db": {Facts: proof.Facts{Serial: 1}.String()}})
		cl.Record.Nodes[node] = n
	}
	for name, row := range map[string]struct {
		change func(*snapshot.Cluster, *api.Group)
		state  api.State
		code   api.Code
	}{
		"both answer":                  {func(*snapshot.Cluster, *api.Group) {}, api.StateReady, ""},
		"the partner's server is down": {func(cl *snapshot.Cluster, _ *api.Group) { crash(cl, "db2") }, api.StateDown, problem.ServerDown},
		"the writer's server is down":  {func(cl *snapshot.Cluster, _ *api.Group) { crash(cl, "db1") }, api.StateNoFailover, problem.ServerDown},
		"the lone writer is off": {func(cl *snapshot.Cluster, s *api.Group) {
			*s = api.Group{}
			cl.Record.Groups["db"] = arbiter.Group{Epoch: 1, Data: arbiter.Data{Primary: "db3", Epoch: 1}}
			primary, replica := cl.Record.Nodes["db3"], cl.Record.Nodes["db2"]
			primary.Fenced, replica.Ineligible = true, arbiter.Ineligible(map[string]string{"readers": "db3 serves the read-only clients of db"})
			cl.Record.Nodes["db3"], cl.Record.Nodes["db2"] = primary, replica
		}, api.StateDown, problem.DatabasePrimaryGone},
	} {
		snap, db := paired(following)
		cl := snap.Cluster
		db.Config.Members = []string{"db1", "db2"}
		readers := snapshottest.Group("readers", arbiter.ProtectLease, "db1", "db2")
		readers.Config.Reads = "db"
		readers.Ineligible.What = "another node serves the read-only clients of db"
		snap = snapshot.New(cl, db, readers)
		s := api.Group{Holder: "db2", Held: true}
		snapshottest.Renew(cl, time.Second, "db1", "db2")
		row.change(cl, &s)
		if got, _ := newJudge(snap, true).forecast(readers, &s); got.State != row.state || got.Cause.Code != row.code || got.Passing {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestADatabaseThatIsDownBehindItsAddressIsAnOutage(t *testing.T) {
	snap, g := paired(following)
	cl := snap.Cluster
	n := cl.Record.Nodes["db1"]
	n.Servers = arbiter.Servers(map[string]arbiter.Served{"db": {Facts: proof.Facts{Serial: 1}.String()}})
	cl.Record.Nodes["db1"] = n
	for _, now := range []time.Duration{time.Minute, 2 * time.Minute} {
		snapshottest.Renew(cl, now, "db1", "db2")
		g.Proof.Note(now, DatabaseCase(cl, g))
	}
	s := api.Group{Name: "db", Holder: "db1", Held: true, Verdict: api.Verdict{State: api.StateDown, Cause: dataDown(cl, g)}}
	all := outages(snap, []api.Group{s}, true)
	if len(all) != 1 || all[0].From != "db1" || all[0].Why != s.Verdict.Cause.What || time.Since(all[0].Since) < 59*time.Second {
		t.Errorf("the outages are %+v", all)
	}
}

// A node publishes its findings up to a ttl after its server's report.
func TestAReplicaThatStreamsIsNotToldToRunDBInit(t *testing.T) {
	for facts, want := range map[proof.Facts]int{{Up: true, NotSetUp: true}: 1, following: 0} {
		snap, g := paired(facts)
		cl := snap.Cluster
		snapshottest.Renew(cl, time.Second, "db1", "db2")
		old := OfGroup("db", "db", DatabaseCase(cl, g).NeedsCopy("db2", "db2 is not set up as a replica yet"))
		cl.Record.Findings = map[string]string{"db2": findings.Encode(api.Findings{Problems: []api.Problem{old}}, nil, nil, snapshottest.Boot("db2"))}
		if f := findingsOf(snap, "db2"); len(f.Problems) != want || len(f.Warnings) != want {
			t.Errorf("with %v the findings are %+v", facts, f)
		}
	}
}

func TestAReplicaThatNeedsPurgedLogsIsNoMatterOfWaiting(t *testing.T) {
	snap, g := paired(proof.Facts{Up: true, Data: "D", Applied: 60, Breaks: "replication has stopped", DeadEnd: "the primary has purged its logs"})
	cl := snap.Cluster
	snapshottest.Renew(cl, time.Second, "db1", "db2")
	g.Proof.Note(cl.Now, DatabaseCase(cl, g))
	if _, why := dataSuccessor(cl, g); why.Code != problem.NeedsRebuild || why.Command == "" {
		t.Errorf("the cause is %#v", why)
	}
}

func TestEveryNodeKnowsWhatAMoveLoses(t *testing.T) {
	snap, g := paired(following)
	cl := snap.Cluster
	primary := cl.Record.Nodes["db1"]
	facts := proof.Facts{Up: true, Writable: true, LeavesBehind: "a slot"}
	primary.Servers = arbiter.Servers(map[string]arbiter.Served{"db": {RunID: "life", Facts: facts.String()}})
	cl.Record.Nodes["db1"] = primary
	if d := databaseStatus(cl, g, nil); d.LostByMove != "a slot" {
		t.Errorf("%+v", d)
	}
}

func TestAReplicasComparisonsAreShown(t *testing.T) {
	facts := following
	facts.Verification = dbstate.Verification{Able: true, EqualAt: 86400, Running: true, Percent: 37, Failed: "down"}
	snap, g := paired(facts)
	snapshottest.Renew(snap.Cluster, time.Second, "db1", "db2")
	want := api.Verification{EqualAt: "1970-01-02T00:00:00Z", Running: true, Percent: 37, Failed: "down"}
	nodes := databaseStatus(snap.Cluster, g, nil).Nodes
	v := nodes[1].Verification
	if v == nil || *v != want || nodes[0].Verification != nil || nodes[2].Verification != nil {
		t.Errorf("got %+v", nodes)
	}
	snapshottest.Renew(snap.Cluster, time.Minute, "db1")
	v = databaseStatus(snap.Cluster, g, nil).Nodes[1].Verification
	if *v != (api.Verification{EqualAt: want.EqualAt}) {
		t.Errorf("a node that is not responding shows %+v", v)
	}
}

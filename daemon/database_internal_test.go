package daemon

import (
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/proof"
)

// pairedView is what db1 knows of a database that it writes, with db2 as its partner. Nobody was
// seen to beat yet.
func pairedView(partner proof.Facts) (*view, *group) {
	v := viewOf(arbiter.Group{Epoch: 1, Holder: bootOf("db1"), Data: arbiter.Data{Writer: "db1", Epoch: 1, Partner: "db2", Life: "life"}})
	writer := proof.Facts{Up: true, Open: true, Data: "D", Applied: 100, Waits: true, Answered: true, Beating: true}
	for name, facts := range map[string]proof.Facts{"db1": writer, "db2": partner} {
		n := v.record.Nodes[name]
		n.Servers = arbiter.Servers(map[string]arbiter.Served{"db": {Life: "life", Note: "a note", Facts: facts.String()}})
		v.record.Nodes[name] = n
	}
	return v, v.byName["db"]
}

// beatAt has some nodes beat.
func (v *view) beatAt(now time.Duration, nodes ...string) {
	for _, name := range nodes {
		n := v.record.Nodes[name]
		n.Beat++
		v.record.Nodes[name] = n
	}
	v.now = now
	v.pulses.Observe(now, v.record)
}

var following = proof.Facts{Up: true, Data: "D", Applied: 100, Received: 100, Source: "db1", Receiving: true, Acknowledges: true, Applying: true, Advancing: true}

func TestNoServerIsUpByAnOldReport(t *testing.T) {
	v, g := pairedView(following)
	if d := v.databaseStatus(g); d.NoWrites.Code != problem.DatabaseUnreported || d.Nodes[0].Up || !d.Nodes[0].Unknown {
		t.Errorf("by the first record: %+v", d)
	}
	v.beatAt(time.Second, "db1", "db2")
	if d := v.databaseStatus(g); !d.NoWrites.IsZero() || !d.Nodes[1].Up || !d.Nodes[1].MayTakeOver {
		t.Errorf("after a beat: %+v", d)
	}
	v.beatAt(time.Minute, "db1")
	if n := v.databaseStatus(g).Nodes[1]; n.Up || !n.Unknown || n.Note != "" {
		t.Errorf("a silent node: %+v", n)
	}
	writer := v.record.Nodes["db1"]
	writer.Fenced = true
	v.record.Nodes["db1"] = writer
	if n := v.databaseStatus(g).Nodes[0]; n.Up || !n.Off || n.MayTakeOver {
		t.Errorf("a fenced node: %+v", n)
	}
}

func TestAPartnerThatStaysUnprovedIsAWarning(t *testing.T) {
	behind := following
	behind.Applied = 60
	v, g := pairedView(behind)
	var said [][]string
	for _, now := range []time.Duration{time.Second, time.Second + proof.PairingTime, time.Hour} {
		v.beatAt(now, "db1", "db2")
		g.data.Note(now, v.caseOf(g))
		said = append(said, problem.Texts(v.databaseWarnings(g, database.Report{})))
	}
	if len(said[0]) != 0 || len(said[1]) != 1 || !slices.Equal(said[1], said[2]) {
		t.Errorf("at first, after a while, and after an hour: %q", said)
	}
}

func TestAServersProblemHasANextStep(t *testing.T) {
	v, g := pairedView(following)
	v.beatAt(time.Second, "db1", "db2")
	var r database.Report
	r.Problems = []database.Problem{
		{Code: problem.ServerDown, Text: "no answer", Warns: true},
		{Code: problem.Unconfirmed, Text: "unread", Breaks: true},
		{Code: problem.DiskFull, Text: "full", Remedy: "make room", Warns: true},
	}
	want := []string{
		"db1: no answer; read the server's log, and on db1: solevip db status db",
		"db1: unread; for details, on db1: solevip db status db",
		"db1: full; make room",
	}
	if got := problem.Texts(v.databaseWarnings(g, r)); !slices.Equal(got, want) {
		t.Errorf("the warnings are %q", got)
	}
}

func TestTheVerdictOnReadersHeedsTheServers(t *testing.T) {
	crash := func(v *view, node string) {
		n := v.record.Nodes[node]
		n.Servers = arbiter.Servers(map[string]arbiter.Served{"db": {Facts: proof.Facts{Serial: 1}.String()}})
		v.record.Nodes[node] = n
	}
	for name, row := range map[string]struct {
		change func(*view, *api.Group)
		state  api.State
		code   api.Code
	}{
		"both answer":                  {func(*view, *api.Group) {}, api.StateReady, ""},
		"the partner's server is down": {func(v *view, _ *api.Group) { crash(v, "db2") }, api.StateDown, problem.ServerDown},
		"the writer's server is down":  {func(v *view, _ *api.Group) { crash(v, "db1") }, api.StateNoFailover, problem.ServerDown},
		"the lone writer is off": {func(v *view, s *api.Group) {
			*s = api.Group{}
			v.record.Groups["db"] = arbiter.Group{Epoch: 1, Data: arbiter.Data{Writer: "db3", Epoch: 1}}
			writer, replica := v.record.Nodes["db3"], v.record.Nodes["db2"]
			writer.Fenced, replica.Unfit = true, arbiter.Unfit(map[string]string{"readers": "db3 serves the readers of db"})
			v.record.Nodes["db3"], v.record.Nodes["db2"] = writer, replica
		}, api.StateDown, problem.DatabaseWriterGone},
	} {
		v, db := pairedView(following)
		db.members = []string{"db1", "db2"}
		o := Group{Name: "readers", Reads: "db", Protection: arbiter.ProtectLease, Member: true, Priority: map[string]uint8{"db1": 100, "db2": 100}}
		readers := newGroup(0, o, claim.Config{Group: o.Name, Self: v.o.Boot, Protection: o.Protection, TTL: v.o.TTL})
		readers.unfit = "another node serves the readers of db"
		v.roster.add(readers)
		s := api.Group{Holder: "db2", Held: true}
		v.beatAt(time.Second, "db1", "db2")
		row.change(v, &s)
		if got := new(Daemon).judge(v, true).verdict(readers, &s); got.State != row.state || got.Cause.Code != row.code || got.Passing {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestADatabaseThatIsDownBehindItsAddressIsAnOutage(t *testing.T) {
	v, g := pairedView(following)
	v.byName = map[string]*group{"db": g}
	n := v.record.Nodes["db1"]
	n.Servers = arbiter.Servers(map[string]arbiter.Served{"db": {Facts: proof.Facts{Serial: 1}.String()}})
	v.record.Nodes["db1"] = n
	for _, now := range []time.Duration{time.Minute, 2 * time.Minute} {
		v.beatAt(now, "db1", "db2")
		g.data.Note(now, v.caseOf(g))
	}
	s := api.Group{Name: "db", Holder: "db1", Held: true, Verdict: api.Verdict{State: api.StateDown, Cause: v.dataDown(g)}}
	all := v.outages([]api.Group{s}, true)
	if len(all) != 1 || all[0].From != "db1" || all[0].Why != s.Verdict.Cause.What || time.Since(all[0].Since) < 59*time.Second {
		t.Errorf("the outages are %+v", all)
	}
}

package daemon

import (
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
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

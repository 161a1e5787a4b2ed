package fitness

import (
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
)

func TestReadersStayThroughAnOutageOfTheLedger(t *testing.T) {
	for _, self := range []string{"db1", "db2"} {
		snap := snapshottest.New(arbiter.Group{Data: arbiter.Data{Primary: "db1", Standby: "db2", RunID: "life"}})
		cl, readers := snap.Cluster, snapshottest.Group("readers", arbiter.ProtectLease, "db1", "db2")
		cl.Self, readers.Config.Reads, readers.Config.MaxLag = self, "db", 10*time.Second
		cl.Record.Groups["readers"] = arbiter.Group{Holder: snapshottest.Boot("db2")}
		reports := func(node string, applied uint64) {
			n, facts := cl.Record.Nodes[node], proof.Facts{Up: true, Writable: node == "db1", Applied: applied}
			n.Servers = arbiter.Servers(map[string]arbiter.Served{"db": {RunID: "life", Facts: facts.String()}})
			cl.Record.Nodes[node] = n
		}
		during := func(when string, seconds int, want string, renewing ...string) {
			for range seconds {
				snapshottest.Renew(cl, cl.Now+time.Second, renewing...)
				if p := cl.Pulses["db2"]; self == "db1" && p.At < cl.Now {
					p.PromisedAt = cl.Now
					cl.Pulses["db2"] = p
				}
				if why := ForReaders(cl, readers, snap.Group("db")); (why == "") != (self == want) {
					t.Fatalf("%s, at %v on %s: %q", when, cl.Now, self, why)
				}
			}
		}
		reports("db1", 1)
		reports("db2", 1)
		during("before", 3, "db2", "db1", "db2")
		during("without the ledger", 60, "db2")
		reports("db1", 60)
		during("the writer is back first", 9, "db2", "db1")
		during("the partner's first beats are old", 5, "db2", "db1", "db2")
		during("it really lags", 1, "db1", "db1", "db2")
	}
}

func TestANewPrimaryKeepsTheReadersWhileItsCommitsWait(t *testing.T) {
	for _, waits := range []bool{false, true} {
		snap := snapshottest.New(arbiter.Group{Data: arbiter.Data{Primary: "db1"}})
		cl, readers := snap.Cluster, snapshottest.Group("readers", arbiter.ProtectLease, "db1", "db2")
		cl.Self, readers.Config.Reads = "db1", "db"
		cl.Record.Groups["readers"] = arbiter.Group{Holder: snapshottest.Boot("db1")}
		for node, facts := range map[string]proof.Facts{
			"db1": {Up: true, Writable: true, Waits: waits}, "db2": {Up: true, Receiving: true},
		} {
			n := cl.Record.Nodes[node]
			n.Servers = arbiter.Servers(map[string]arbiter.Served{"db": {RunID: "run", Facts: facts.String()}})
			cl.Record.Nodes[node] = n
		}
		snapshottest.Renew(cl, cl.Now+time.Second, "db1", "db2")
		if why := ForReaders(cl, readers, snap.Group("db")); (why == "") != waits {
			t.Errorf("commits wait: %v; the primary gives the readers up for %q", waits, why)
		}
	}
}

func TestFailsReaders(t *testing.T) {
	for name, row := range map[string]struct {
		state         dbstate.State
		serves, fails bool
	}{
		"it follows":          {state: dbstate.State{Up: true, Connected: true, Applying: true}},
		"it is the writer":    {state: dbstate.State{Up: true}, serves: true},
		"it is down":          {fails: true},
		"it receives nothing": {state: dbstate.State{Up: true, Applying: true}, fails: true},
		"it lags":             {state: dbstate.State{Up: true, Connected: true, Applying: true, Lag: time.Hour}, fails: true},
	} {
		if got := FailsReaders(snapshot.Server{Report: database.Report{State: row.state, Serves: row.serves}}, time.Minute); got != row.fails {
			t.Errorf("%s: %v", name, got)
		}
	}
}

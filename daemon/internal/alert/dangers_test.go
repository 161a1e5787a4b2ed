package alert

import (
	"bytes"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// restartTime is how long a server may be down for an ordinary restart.
const restartTime = 10 * time.Second

func TestDangersAreLoggedWhenTheyBeginAndEnd(t *testing.T) {
	var out bytes.Buffer
	log := slog.New(slog.NewTextHandler(&out, nil))
	lasts, ends := danger{"db", "blocked", "db2"}, danger{"web", "unprotected", "db2"}
	before := dangers{lasts: "no proof", ends: "no device"}
	for _, tt := range []struct {
		name    string
		is, was dangers
		want    string // what the only line has, "" for none
	}{
		{"nothing is wrong", nil, nil, ""},
		{"one lasts", dangers{lasts: "still no proof"}, dangers{lasts: "no proof"}, ""},
		{"one begins", before, dangers{lasts: "no proof"}, `"group web is unprotected" target=db2 reason="no device"`},
		{"one ends", dangers{lasts: "no proof"}, before, `"group web is no longer unprotected"`},
	} {
		out.Reset()
		tt.is.report(tt.was, log, nil)
		if lines := strings.Count(out.String(), "\n"); lines > 1 || lines == 0 != (tt.want == "") || !strings.Contains(out.String(), tt.want) {
			t.Errorf("%s: %s", tt.name, &out)
		}
	}
}

func TestThereIsNoFalseAllClear(t *testing.T) {
	of := func(kind string, reasons ...string) dangers {
		out := dangers{}
		for _, why := range reasons {
			out[danger{"db", kind, why}] = why
		}
		return out
	}
	db2, db3 := danger{"db", "unprotected", "db2"}, danger{"db", "unprotected", "db3"}
	var was dangers
	for _, step := range []struct {
		name string
		is   dangers
		want string // what the only line has, "" for none
	}{
		{"a risk begins", of(databaseKind, "a"), `WARN msg="group db is at risk of downtime or data loss" reason=a`},
		{"its reason changes", of(databaseKind, "b"), `WARN msg="group db is at risk of downtime or data loss" reason=b`},
		{"the server goes down", of(serverDownKind, "refused"), `WARN msg="group db: the database server on this node is down" reason=refused`},
		{"its error changes", of(serverDownKind, "no socket"), ""},
		{"it is back, and not mended", of(databaseKind, "b"), "is responding again"},
		{"a second risk", of(databaseKind, "b", "c"), "reason=c"},
		{"both are mended", nil, "no longer at risk of downtime or data loss"},
		{"one peer can't be fenced", dangers{db2: "x"}, "target=db2"},
		{"two can't", dangers{db2: "x", db3: "x"}, "target=db3"},
		{"one of them is mended", dangers{db3: "x"}, `is unprotected, but no longer because of db2" target=db2`},
	} {
		var out bytes.Buffer
		was = step.is.report(was, slog.New(slog.NewTextHandler(&out, nil)), nil)
		if lines := strings.Count(out.String(), "\n"); lines > 1 || lines == 0 != (step.want == "") || !strings.Contains(out.String(), step.want) {
			t.Errorf("%s: %s", step.name, &out)
		}
	}
}

func TestTheLogOfADatabaseHasNoFalseAlarmAndNoFalseAllClear(t *testing.T) {
	alone := arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db2"), Data: arbiter.Data{Primary: "db2", Epoch: 1}}
	paired, detached := alone, alone
	paired.Data.Standby, detached.Data.DetachedBy = "db1", "ann"
	paired.Data.RunID = "first"
	restarted, rebooted := paired, paired
	restarted.Data.RunID, rebooted.Holder.Kernel = "former", "former"
	up := database.Report{At: 1, State: dbstate.State{Up: true}}
	down := database.Report{At: 1, State: dbstate.State{Problems: []dbstate.Problem{{Text: "it doesn't run", Breaks: true}}}}
	crashed, stopping, unsafe := down, up, up
	crashed.Serves = true
	stopping.Serves, stopping.Stop.Ordered = true, true
	unsafe.Problems = []dbstate.Problem{{Text: "fsync is off", Breaks: true}}

	full := up
	full.Problems = []dbstate.Problem{{Code: problem.ConnectionsFull, Text: "its connections are used up", Warns: true}}

	fresh := unsafe
	fresh.NotSetUp, fresh.Failed = true, database.ErrNotSetUp.Error()

	snap := snapshottest.New(paired)
	cl := snap.Cluster
	cl.Record.Nodes["db1"], cl.Record.Groups["db"] = arbiter.Node{}, arbiter.Group{}
	if said := status.DatabaseWarnings(cl, snap.Group("db"), up); said != nil {
		t.Errorf("before the ledger is read: %q", said)
	}
	cl.Record.Nodes["db1"] = arbiter.Node{Boot: snapshottest.Boot("db1"), Servers: arbiter.Servers(map[string]arbiter.Served{"db": {RunID: "first"}})}
	g := snap.Group("db")
	g.Server = &snapshot.Server{}
	var was dangers
	for _, step := range []struct {
		name   string
		after  time.Duration
		ledger arbiter.Group
		server database.Report
		want   string // what the only line has, "" for none
	}{
		{"before db init", 0, arbiter.Group{}, up, "is not set up yet"},
		{"db init restarts the server", 0, arbiter.Group{}, crashed, ""},
		{"db init has run on the other node", 0, alone, unsafe, ""},
		{"this server can't follow", 0, alone, fresh, "as a replica, run: solevip db init db"},
		{"one node has the only copy", 0, alone, up, ""},
		{"the partner may not take over", 0, restarted, up, ""},
		{"the writer has booted again", 0, rebooted, up, ""},
		{"it has a partner", 0, paired, up, "no longer at risk of downtime or data loss"},
		{"a restart begins", 0, paired, stopping, ""},
		{"the server is down for it", 0, paired, down, ""},
		{"and back", restartTime - 1, paired, up, ""},
		{"an operator stops it", 0, paired, database.Report{At: 1, Stop: stopping.Stop}, ""},
		{"and upgrades its package", time.Minute, paired, database.Report{At: 1, Stop: stopping.Stop}, ""},
		{"it starts", time.Second, paired, down, ""},
		{"and has started", restartTime - 1, paired, up, ""},
		{"it is down again", time.Minute, paired, down, ""},
		{"and stays so", restartTime, paired, down, "is down"},
		{"it is back", 0, paired, up, "is responding again"},
		{"the primary misses a check", 0, paired, database.Report{At: 1, Serves: true, State: dbstate.State{Process: dbstate.ProcessRuns}}, ""},
		{"and answers the next", time.Second, paired, up, ""},
		{"the writer's server crashes", 0, paired, crashed, "is down"},
		{"the group leaves it", 0, alone, down, ""},
		{"it is back once more", 0, alone, up, "is responding again"},
		{"its connections are used up", 0, paired, full, `"group db is refusing or delaying clients"`},
		{"and free again", 0, paired, up, "no longer refusing or delaying clients"},
		{"a setting is unsafe", 0, paired, unsafe, "fsync is off"},
		{"a detach mends nothing", 0, detached, unsafe, ""},
	} {
		cl.Now += step.after
		cl.Record.Groups["db"] = step.ledger
		status.TrackServer(&g.Server.Tracker, cl, g, step.server)
		is := dangers{}
		databaseDangers(cl, g, step.server, is)
		var out bytes.Buffer
		was = is.report(was, slog.New(slog.NewTextHandler(&out, nil)), nil)
		if lines := strings.Count(out.String(), "\n"); lines > 1 || lines == 0 != (step.want == "") || !strings.Contains(out.String(), step.want) {
			t.Errorf("%s: %s", step.name, &out)
		}
	}
}

func TestADrainedNodesServerMayBeDownUntilTheDrainIsStuck(t *testing.T) {
	for state, alarms := range map[arbiter.DrainState]bool{
		arbiter.DrainWaiting: true, arbiter.DrainRunning: false, arbiter.DrainRecovering: false, arbiter.DrainUnhealthy: true,
	} {
		snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db2"), Data: arbiter.Data{Primary: "db2", Epoch: 1}})
		cl, g, is := snap.Cluster, snap.Group("db"), dangers{}
		self := cl.Record.Nodes[cl.Self]
		self.Drain = arbiter.Drain{State: state, At: time.Now().UnixMilli()}
		cl.Record.Nodes[cl.Self], g.Server = self, &snapshot.Server{}
		down := database.Report{At: 1, State: dbstate.State{Problems: []dbstate.Problem{{Text: "it doesn't run", Breaks: true}}}}
		for range 2 {
			cl.Now += time.Minute
			status.TrackServer(&g.Server.Tracker, cl, g, down)
		}
		if databaseDangers(cl, g, down, is); is.kinds()[danger{group: "db", kind: serverDownKind}] != alarms {
			t.Errorf("%s: %v", state, is)
		}
	}
}

func TestAFurtherReplicaRisksNoWrite(t *testing.T) {
	for name, row := range map[string]struct {
		standby, async string
		writable       bool
		want           string
	}{
		"beside a standby":        {"db3", "", false, replicaKind},
		"listed":                  {"", "db1", false, replicaKind},
		"needed as the standby":   {"", "", false, databaseKind},
		"listed, but the standby": {"db1", "db1", false, databaseKind},
		"writable":                {"db3", "db1", true, databaseKind},
	} {
		snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db2"), Data: arbiter.Data{Primary: "db2", Epoch: 1, Standby: row.standby}})
		g, is := snap.Group("db"), dangers{}
		g.Config.Async = strings.Fields(row.async)
		state := dbstate.State{Up: true, Writable: row.writable, Source: netip.MustParseAddrPort("192.0.2.2:5432"), Problems: []dbstate.Problem{{Text: "delayed", Breaks: true}}}
		databaseDangers(snap.Cluster, g, database.Report{At: 1, State: state}, is)
		if kinds := is.kinds(); !kinds[danger{group: "db", kind: row.want}] {
			t.Errorf("%s: %v", name, kinds)
		}
	}
}

func TestAReplicaMayStartSlowly(t *testing.T) {
	starts := dbstate.State{Process: dbstate.ProcessRuns}
	for name, row := range map[string]struct {
		standby string
		state   dbstate.State
		after   time.Duration
		down    bool
	}{
		"it starts":            {"db3", starts, time.Minute - 1, false},
		"it hangs":             {"db3", starts, time.Minute, true},
		"it has no process":    {"db3", dbstate.State{}, restartTime, true},
		"it is the standby":    {"db1", starts, restartTime, true},
		"it starts in a pair":  {"", starts, time.Minute - 1, false},
		"it hangs in a pair":   {"", starts, time.Minute, true},
		"it is gone in a pair": {"", dbstate.State{}, restartTime, true},
	} {
		snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db2"), Data: arbiter.Data{Primary: "db2", Epoch: 1, Standby: row.standby}})
		g, is, r := snap.Group("db"), dangers{}, database.Report{At: 1, State: row.state}
		g.Server = &snapshot.Server{}
		status.TrackServer(&g.Server.Tracker, snap.Cluster, g, r)
		snap.Cluster.Now += row.after
		databaseDangers(snap.Cluster, g, r, is)
		if kinds := is.kinds(); kinds[danger{group: "db", kind: serverDownKind}] != row.down {
			t.Errorf("%s: %v", name, kinds)
		}
	}
}

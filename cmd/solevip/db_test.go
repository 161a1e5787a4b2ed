package main

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
)

func TestDBStatusSaysWhatBlocksTheGroup(t *testing.T) {
	const why = "if no other instance of db1 runs: solevip fence confirm db1"
	var out strings.Builder
	printDatabase(&out, api.Status{Node: "arb"}, api.Group{Name: "orders", Blocked: why, Database: &api.Database{Primary: "db1"}})
	if !strings.Contains(out.String(), why) {
		t.Errorf("the command is missing:\n%s", &out)
	}
}

func TestDBExtraNamesWhatWasKept(t *testing.T) {
	found := errantOf(&api.DatabaseServer{Problems: []api.DatabaseProblem{{Text: "data-extra-1", Kept: true}, {Text: "the disk is full"}}})
	if !strings.Contains(found["kept"], "data-extra-1") || found["extra"] != "" {
		t.Errorf("%q", found)
	}
}

func TestOnlyAReplicaIsSafeToStopWithoutTheFile(t *testing.T) {
	for name, row := range map[string]struct {
		holder, primary        string
		quorum, writable, safe bool
	}{
		"another node writes":     {"db2", "db2", true, false, true},
		"it is still open":        {"db2", "db2", true, true, false},
		"it is about to open":     {"db1", "db2", true, false, false},
		"it wrote last":           {"db2", "db1", true, false, false},
		"the ledger is not known": {"db2", "db2", false, false, false},
	} {
		s := api.Status{Node: "db1", Quorum: row.quorum, Groups: []api.Group{{Held: true, Holder: row.holder}}}
		if isReplica(s, &api.Database{Primary: row.primary, Server: &api.DatabaseServer{Up: true, Writable: row.writable}}) != row.safe {
			t.Errorf("%s: want %t", name, row.safe)
		}
	}
}

func TestDBStatusBeginsWithTheVerdict(t *testing.T) {
	off := api.Problem{What: "db2 is off", Remedy: "switch it on"}
	crashed := api.Problem{What: "db1's server is down"}
	for name, row := range map[string]struct {
		change     func(*api.Group)
		first, has string
	}{
		"well": {func(*api.Group) {},
			"✓ orders is up on db1; db2 can take over (db1 writes; db2 has every acknowledged write)",
			"db2 unknown sync standby running unknown unknown yes"},
		"the partner is off": {func(g *api.Group) {
			g.Verdict.State, g.Verdict.Cause = api.StateNoFailover, off
			g.Database.Standby, g.Database.Nodes[1] = "", api.DatabaseNode{Node: "db2", Off: true}
			g.Database.Nodes[1].State, g.Candidates = api.DatabasePoweredOff, []api.Candidate{{Node: "db2"}}
		}, "! orders is up on db1; no failover is possible: db2 is off (db1 writes, alone); no standby confirms its commits", "NODE ADDRESS ROLE STATE LAG POSITION CAN TAKE OVER db1 unknown primary running - unknown - db2 unknown replica powered off unknown unknown no next: switch it on"},
		"a command is for another node": {func(g *api.Group) {
			g.Verdict.State, g.Verdict.Cause = api.StateNoFailover, api.Problem{What: "it was stopped", Remedy: "to start it", Command: "systemctl start mariadb", RunOn: "db2"}
			g.Database.Standby = ""
		}, "! orders is up on db1; no failover is possible: it was stopped (db1 writes, alone); no standby confirms its commits", "next: to start it: systemctl start mariadb # on db2 END"},
		"the writer's server is down": {func(g *api.Group) {
			g.Verdict, g.Database.NoWrites, g.Database.Nodes[0].Up = api.Verdict{State: api.StateDown, Cause: crashed}, crashed, false
			g.Database.Nodes[0].State = api.DatabaseDown
		}, "✕ orders is down: db1's server is down (nobody writes; db1 wrote last)", "db1 unknown last primary down -"},
		"it is blocked": {func(g *api.Group) {
			g.Verdict, g.Blocked = api.Verdict{State: api.StateDown, Cause: off}, off.String()
		}, "✕ orders is down: db2 is off (nobody writes; db1 wrote last)", "next: switch it on END"},
		"no verdict": {func(g *api.Group) { g.Verdict = api.Verdict{} },
			"orders: db1 writes; db2 has every acknowledged write, and may take over", "db2 unknown sync standby running unknown unknown yes"},
	} {
		nodes := []api.DatabaseNode{{Node: "db1", Up: true}, {Node: "db2", Up: true, MayTakeOver: true, Complete: true}}
		g := api.Group{
			Name: "orders", Held: true, Holder: "db1", Verdict: api.Verdict{State: api.StateReady, UpOn: "db1", Successor: "db2"},
			Database: &api.Database{Primary: "db1", Standby: "db2", LossAccepted: "uid 0: db init", Nodes: nodes},
		}
		nodes[0].State, nodes[1].State = api.DatabaseRunning, api.DatabaseRunning
		g.Candidates = []api.Candidate{{Node: "db1"}, {Node: "db2", CanTakeOver: true}}
		row.change(&g)
		var out strings.Builder
		printDatabase(&out, api.Status{Node: "arb"}, g)
		first, rest, _ := strings.Cut(out.String(), "\n")
		if first != row.first || !strings.Contains(strings.Join(strings.Fields(rest), " ")+" END", row.has) || strings.Contains(rest, "uid 0") {
			t.Errorf("%s:\n%s", name, &out)
		}
	}
}

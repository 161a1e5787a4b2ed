package control

import (
	"net/netip"
	"testing"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

func TestProblemsGetTheirGroupAndAFullDisk(t *testing.T) {
	s := dbstate.State{FullDisk: "/data", Problems: []dbstate.Problem{{Code: problem.DiskLow}, {Remedy: "to write it", Verb: "init"}}}
	got := prepareProblems(s, "my orders")
	if len(got) != 2 || (problem.Problem{Remedy: got[0].Remedy, Command: got[0].Command}).Advice() != "to write it: solevip db init 'my orders'" || got[1].Code != problem.DiskFull || !got[1].Warns {
		t.Errorf("%+v", got)
	}
	if s.Problems[1].Command != "" {
		t.Error("the server's own list was changed")
	}
}

func TestWhenReplayIsReportedAsBlocked(t *testing.T) {
	advances := proof.Facts{Applying: true, Advancing: true}
	for name, row := range map[string]struct {
		blocked string
		facts   proof.Facts
		after   time.Duration
		want    bool
	}{
		"by a query":               {"a query", proof.Facts{Unsure: "a query"}, 0, true},
		"beside another doubt":     {"a query", proof.Facts{Unsure: "errant transactions"}, 0, false},
		"while it catches up":      {"", advances, time.Second, true},
		"when it stalls instead":   {"", proof.Facts{Applying: true}, time.Second, false},
		"when that takes too long": {"", advances, proof.CatchUpTime, false},
	} {
		m := Machine{replica: replicaState{blockedAt: time.Hour}}
		m.server.Replay.Blocked = row.blocked
		if got := m.whyReplayIsBlocked(time.Hour+row.after, row.facts); (got != "") != row.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestChecksShowTheWaitWithoutAGuard(t *testing.T) {
	busy := dbstate.State{Waits: true, Waiting: 9, Answering: []netip.Addr{netip.MustParseAddr("192.0.2.2")}}
	var m Machine
	for i, check := range []struct {
		name            string
		state           dbstate.State
		heartbeat, want time.Duration
	}{
		{"busy", busy, 5 * time.Millisecond, 0},
		{"still busy", busy, 0, 0},
		{"the heartbeat waits for a lock", dbstate.State{Waits: true, Answering: busy.Answering}, time.Minute, 0},
		{"the standby is connected and silent", busy, 2500 * time.Millisecond, 2 * time.Second},
		{"the standby is gone", dbstate.State{Waits: true, Waiting: 1}, 0, 0},
		{"and stays away", dbstate.State{Waits: true, Waiting: 1}, 0, 10 * time.Second},
		{"the standby was dropped", dbstate.State{}, 0, 0},
	} {
		m.standby.commitWait.recordCheck(time.Duration(i+1)*10*time.Second, check.state, check.heartbeat)
		if got := m.oldestWait(); got != check.want {
			t.Errorf("%s: %v, want %v", check.name, got, check.want)
		}
	}
}

func TestAReplicaReportsThatItsOwnFileListsIt(t *testing.T) {
	for self, want := range map[string]bool{"db2": false, "db3": true} {
		m := &Machine{ledger: ledgerView{Self: self, Members: []dbstate.Member{{Peer: dbstate.Peer{Node: "db2"}},
			{Peer: dbstate.Peer{Node: "db3"}, Async: true}}}}
		if got := m.addReplicaFacts(0, proof.Facts{}).Async; got != want {
			t.Errorf("%s reports async: %v", self, got)
		}
	}
}

package status

import (
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/findings"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/internal/problem"
)

// leased is a lease group in a working ledger. db2 has these successors, and these nodes renew.
func leased(in arbiter.Group, successors arbiter.Successors, renewing ...string) *snapshot.Snapshot {
	snap := snapshottest.New(in)
	cl, g := snap.Cluster, snap.Group("db")
	in.Protection, g.Config.Protection = arbiter.ProtectLease, arbiter.ProtectLease
	cl.Record.Groups["db"], g.Machine.Group, cl.Health.Quorum = in, in, true
	cl.Record.Nodes["db2"] = arbiter.Node{Boot: snapshottest.Boot("db2"), Renewals: 1, Successors: successors}
	snapshottest.Renew(cl, time.Minute, renewing...)
	return snap
}

var heldByDB2 = arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db2")}

// promising is the view of db1, which has just promised to db2.
func promising() *snapshot.Snapshot {
	snap := leased(heldByDB2, "db1", "db1", "db3")
	p := snap.Cluster.Pulses["db2"]
	p.PromisedAt, p.PromisedUp = snap.Cluster.Now, 1
	snap.Cluster.Pulses["db2"] = p
	return snap
}

func shown(snap *snapshot.Snapshot) api.Group {
	return Build(snap, &snapshot.Local{}, Details{Ledger: snap.Cluster.Health}).Groups[0]
}

func TestASuccessorVouchesOnlyForAHolderWithAllGroupsUp(t *testing.T) {
	snap := promising()
	snap.Cluster.Health.Quorum = false
	if g := shown(snap); !g.Failsafe {
		t.Error("one of one is up:", g.Headline())
	}
	snap.Cluster.Record.Groups["web"] = heldByDB2
	if g := shown(snap); g.Held || g.Verdict.State != api.StateUnknown {
		t.Error("one of two is up:", g.Headline())
	}
}

func TestOtherNodesLearnOfAHoldFromALivingSuccessor(t *testing.T) {
	snap := leased(heldByDB2, "db1", "db1", "db3")
	cl := snap.Cluster
	cl.Self, cl.Boot = "db3", snapshottest.Boot("db3")
	cl.Record.Findings = map[string]string{"db1": findings.Encode(Findings(promising(), &snapshot.Local{}), nil, nil, snapshottest.Boot("db1"))}
	if g := shown(snap); g.Verdict.Cause.Code != problem.HeldWithoutLedger {
		t.Error(g.Headline())
	}
	snapshottest.Renew(cl, time.Hour, "db3")
	if g := shown(snap); g.Held {
		t.Error("the heir is silent:", g.Headline())
	}
}

func TestTheVerdictCountsOnlyOnSuccessors(t *testing.T) {
	waits := arbiter.Group{Epoch: 1, Suspect: arbiter.Boot{Node: "db2", Kernel: "former"}, Promise: arbiter.Promise{Successors: "db3", TTLMS: 3000}}
	for name, tt := range map[string]struct {
		snap    *snapshot.Snapshot
		state   api.State
		code    api.Code
		command string
	}{
		"the heir runs":             {leased(heldByDB2, "db3", "db1", "db2", "db3"), api.StateReady, "", ""},
		"only another member does":  {leased(heldByDB2, "db3", "db1", "db2"), api.StateNoFailover, problem.ReasonNoSuccessor, "solevip reload"},
		"the holder is silent, too": {leased(heldByDB2, "db3", "db1"), api.StateDown, problem.ReasonNoSuccessor, "solevip fence confirm db2"},
		"a new boot, and no heir":   {leased(waits, "", "db1", "db2"), api.StateDown, problem.SuccessorAwaited, "solevip fence confirm db2"},
		"a new boot, and its heir":  {leased(waits, "", "db1", "db2", "db3"), api.StateDown, problem.UnderWay, "solevip status db"},
	} {
		g := shown(tt.snap)
		v, blocked := g.Verdict, tt.code == problem.SuccessorAwaited
		if v.State != tt.state || v.Cause.Code != tt.code || v.Cause.Command != tt.command || v.Successor == "db1" || blocked != (g.Blocked != "") {
			t.Errorf("%s: %#v, blocked: %q", name, v, g.Blocked)
		}
	}
}

func TestASiteThatIsCutOffMayStillServe(t *testing.T) {
	for name, row := range map[string]struct {
		successors       arbiter.Successors
		renewals, fenced string
		want             bool
	}{
		"both are silent":      {"db3", "db1", "", true},
		"the heir runs":        {"db3", "db1 db3", "", false},
		"the heir is fenced":   {"db3", "db1", "db3", false},
		"the holder is fenced": {"db3", "db1", "db2", false},
		"this node is an heir": {"db1 db3", "db1", "", false},
		"failsafe is off":      {"", "db1", "", false},
	} {
		in := heldByDB2
		in.Data = arbiter.Data{Primary: "db2", Standby: "db3", Epoch: 1}
		snap := leased(in, row.successors)
		cl := snap.Cluster
		snap.Group("db").Config.Async = []string{"db1"}
		if n, is := cl.Record.Nodes[row.fenced]; is {
			n.Fenced = true
			cl.Record.Nodes[row.fenced] = n
		}
		snapshottest.Renew(cl, time.Hour, strings.Fields(row.renewals)...)
		s := Build(snap, &snapshot.Local{}, Details{Ledger: cl.Health})
		if g := s.Groups[0]; g.Verdict.State != api.StateDown || strings.Contains(g.Headline(), "failsafe mode") != row.want || s.Nodes[1].FailsafePossible != row.want {
			t.Errorf("%s: %s; %+v", name, g.Headline(), s.Nodes[1])
		}
	}
}

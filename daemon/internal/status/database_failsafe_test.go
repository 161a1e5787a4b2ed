package status

import (
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

func TestWithoutLedgerOnlyThePrimaryKnowsOfItsCommits(t *testing.T) {
	snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db1"), Data: arbiter.Data{Primary: "db1", Epoch: 1, Standby: "db2"}})
	cl, g := snap.Cluster, snap.Group("db")
	snapshottest.Renew(cl, time.Second, "db1", "db2")
	cl.Now, cl.Renewal.Holds = time.Minute, true
	after := func(f proof.Facts) problem.Problem {
		g.Server = &snapshot.Server{Unsent: arbiter.Served{Facts: f.String()}}
		g.Proof.Note(cl.Now, DatabaseCase(cl, g))
		cl.Now += time.Minute
		return dataDown(cl, g)
	}
	if p := after(proof.Facts{Up: true, Writable: true, Waits: true, Answered: true, HasHeartbeat: true}); !p.IsZero() || len(databaseProblems(cl, g)) > 0 {
		t.Errorf("while commits end: %v, %v", p, databaseProblems(cl, g))
	}
	if p := after(proof.Facts{Up: true, Writable: true, Waits: true}); p.Code != problem.CommitsWait || !strings.Contains(p.What, "without a quorum") {
		t.Errorf("while commits wait: %v (%s)", p, p.Code)
	}

	primary := cl.Pulses["db1"]
	primary.PromisedAt = cl.Now
	cl.Self, cl.Renewal.Holds, cl.Pulses["db1"], g.Server = "db2", false, primary, nil
	if p := dataDown(cl, g); p.Code != problem.DatabaseUnreported {
		t.Errorf("on the partner: %v (%s)", p, p.Code)
	}
}

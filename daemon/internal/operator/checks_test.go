package operator

import (
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
)

func TestFailsafeIsReadyOnlyAfterARenewalWasSeen(t *testing.T) {
	cl := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db2")}).Cluster
	n := cl.Record.Nodes["db2"]
	n.Successors = arbiter.SuccessorsNamed("db1")
	cl.Record.Nodes["db2"] = n
	if CheckFailsafe(cl, "db2") == nil {
		t.Error("ready before the first renewal")
	}
	snapshottest.Renew(cl, time.Second, "db2", "db3")
	if err := CheckFailsafe(cl, "db2"); err != nil {
		t.Error(err)
	}
	if CheckFailsafe(cl, "db3") == nil {
		t.Error("ready for a member whose lease lists no successor")
	}
	if cl.Now = cl.SilentAt("db2"); CheckFailsafe(cl, "db2") == nil {
		t.Error("ready for a member that has stopped renewing")
	}
}

func TestAcceptLossFencesNoNodeInVain(t *testing.T) {
	for detachedBy, refused := range map[string]bool{"": false, "ann": true} {
		snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db2"), Data: arbiter.Data{Primary: "db2", Epoch: 1, DetachedBy: detachedBy}})
		snap.Group("db").Config.Database = true
		snap.Cluster.Now = snap.Cluster.SilentAt("db2")
		q := Databases{Loop: fixedLoop{snap: snap}}
		_, silent, err := q.prepareAcceptLoss(t.Context(), api.AcceptLossRequest{Group: "db", To: "db1", Operator: "ann", Reason: "fire"})
		if silent != "db2" || (err != nil) != refused {
			t.Errorf("detached by %q: fences %q, error %v", detachedBy, silent, err)
		}
		if r := snap.Cluster.Record; r.Nodes["db2"].Fenced || !r.Groups["db"].Writes() {
			t.Error("the prediction changed the record")
		}
	}
}

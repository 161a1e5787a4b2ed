package daemon

import (
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/confdiff"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
)

func TestWithoutLedgerAPeersOtherServicesStillCount(t *testing.T) {
	cl := snapshottest.New(arbiter.Group{}).Cluster
	peer := cl.Record.Nodes["db2"]
	peer.Shared = confdiff.Encode(map[string]string{"groups.db.services": "old"})
	cl.Record.Nodes["db2"] = peer
	differs := func() bool {
		return otherServices(cl, map[string]string{"groups.db.services": "new"}, "db", []string{"db2"}) != ""
	}
	if cl.Now = time.Minute; !differs() {
		t.Error("an item that the peer doesn't probe would start in an outage of the ledger")
	}
	for range 10 {
		snapshottest.Renew(cl, cl.Now+time.Second, "db1")
	}
	if differs() {
		t.Error("a peer that is silent in a working ledger holds the item up")
	}
}

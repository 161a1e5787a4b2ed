package status

import (
	"testing"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
)

// The status shows the holder's protection. A standby without a working device can take over only if
// both that and its own file allow it.
func TestProtectionInForce(t *testing.T) {
	terms := map[string]arbiter.Group{
		"fence":                  {Protection: arbiter.ProtectFence},
		"lease":                  {Protection: arbiter.ProtectLease},
		"fence+standby-detached": {Protection: arbiter.ProtectFence, Accept: arbiter.AcceptOf(arbiter.StandbyDetached)},
	}
	for inLedger, entry := range terms {
		for inFile, file := range terms {
			entry.Holder, entry.Data = snapshottest.Boot("db2"), arbiter.Data{Primary: "db2", Standby: "db1"}
			snap := snapshottest.New(entry)
			cl, g := snap.Cluster, snap.Group("db")
			cl.Record.Groups["db"] = entry
			g.Config.Database, g.Config.Protection, g.Config.Accept = true, file.Protection, file.Accept
			s := groupStatus(cl, g, true)
			if s.InForce != inLedger || s.Protection != string(file.Protection) {
				t.Errorf("ledger %s, file %s: the status has %s in force, and %s configured", inLedger, inFile, s.InForce, s.Protection)
			}
			if can := inLedger == inFile && inFile != "fence"; can == NeedsFence(cl, g) {
				t.Errorf("ledger %s, file %s: NeedsFence = %t", inLedger, inFile, can)
			}
			if usesDevice := inLedger != "lease" || inFile != "lease"; usesDevice != (len(s.Unprotected) > 0) {
				t.Errorf("ledger %s, file %s: unprotected = %q", inLedger, inFile, s.Unprotected)
			}
		}
	}
}

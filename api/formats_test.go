package api

import (
	"testing"

	"github.com/solevip/solevip/test/kit/formats"
)

func TestFormatsOfThePreviousRelease(t *testing.T) {
	formats.Check(t, map[string]any{
		"cluster-answer":         new(ClusterAnswer),
		"cluster-request":        new(ClusterRequest),
		"confirm-request":        new(ConfirmRequest),
		"detach-request":         new(DetachRequest),
		"device-check":           new(DeviceCheck),
		"drain-answer":           new(DrainAnswer),
		"drain-request":          new(DrainRequest),
		"entrust-request":        new(AcceptLossRequest),
		"extra-answer":           new(ErrantAnswer),
		"extra-request":          new(ErrantRequest),
		"fence-off-answer":       new(FenceOffAnswer),
		"fence-off-request":      new(FenceOffRequest),
		"fence-test-request":     new(FenceTestRequest),
		"ledger-backup":          new(LedgerBackup),
		"ledger-confirm-request": new(LedgerConfirmRequest),
		"ledger-gc-answer":       new(LedgerGCAnswer),
		"maintenance-answer":     new(MaintenanceAnswer),
		"maintenance-request":    new(MaintenanceRequest),
		"rebuild-answer":         new(RebuildAnswer),
		"rebuild-check":          new(RebuildCheck),
		"rebuild-request":        new(RebuildRequest),
		"seal-request":           new(SealRequest),
		"standby-request":        new(OutOfServiceRequest),
		"status":                 new(Status),
		"switchover-request":     new(SwitchoverRequest),
		"unfence-request":        new(UnfenceRequest),
		"vouch-request":          new(VouchRequest),
	})
}

package api

import "context"

var _ Node = (*Client)(nil)

// Switchover implements [Requests].
func (c *Client) Switchover(ctx context.Context, r SwitchoverRequest) (SwitchoverAnswer, error) {
	return switchoverRoute.ask(ctx, c, r)
}

// OutOfService implements [Requests].
func (c *Client) OutOfService(ctx context.Context, r OutOfServiceRequest) error {
	return outOfServiceRoute.run(ctx, c, r)
}

// RunningWork implements [Requests].
func (c *Client) RunningWork(ctx context.Context, r WorkRequest) ([]Work, error) {
	return workRoute.ask(ctx, c, r)
}

// FenceTest implements [Requests].
func (c *Client) FenceTest(ctx context.Context, r FenceTestRequest) ([]DeviceCheck, error) {
	return fenceTestRoute.ask(ctx, c, r)
}

// FenceOff implements [Requests].
func (c *Client) FenceOff(ctx context.Context, r FenceOffRequest) (FenceOffAnswer, error) {
	return fenceOffRoute.ask(ctx, c, r)
}

// FenceUnfence implements [Requests].
func (c *Client) FenceUnfence(ctx context.Context, r UnfenceRequest) error {
	return fenceUnfenceRoute.run(ctx, c, r)
}

// FenceConfirm implements [Requests].
func (c *Client) FenceConfirm(ctx context.Context, r ConfirmRequest) error {
	return fenceConfirmRoute.run(ctx, c, r)
}

// Maintenance implements [Requests].
func (c *Client) Maintenance(ctx context.Context, r MaintenanceRequest) (MaintenanceAnswer, error) {
	return maintenanceRoute.ask(ctx, c, r)
}

// ChangeCluster implements [Requests].
func (c *Client) ChangeCluster(ctx context.Context, r ClusterRequest) (ClusterAnswer, error) {
	return clusterRoute.ask(ctx, c, r)
}

// LedgerExport implements [Requests].
func (c *Client) LedgerExport(ctx context.Context, stale bool) (LedgerBackup, error) {
	r := ledgerExportRoute
	if stale {
		r.path += "?" + staleQuery
	}
	return r.call(ctx, c, nil)
}

// LedgerSeal implements [Requests].
func (c *Client) LedgerSeal(ctx context.Context, r SealRequest) (LedgerBackup, error) {
	return ledgerSealRoute.ask(ctx, c, r)
}

// LedgerUnseal implements [Requests].
func (c *Client) LedgerUnseal(ctx context.Context, r SealRequest) error {
	return ledgerUnsealRoute.run(ctx, c, r)
}

// LedgerGC implements [Requests].
func (c *Client) LedgerGC(ctx context.Context) (LedgerGCAnswer, error) {
	return ledgerGCRoute.call(ctx, c, nil)
}

// LedgerConfirm implements [Requests].
func (c *Client) LedgerConfirm(ctx context.Context, r LedgerConfirmRequest) error {
	_, err := ledgerConfirmRoute.call(ctx, c, r)
	return err
}

// AcceptLoss implements [Requests].
func (c *Client) AcceptLoss(ctx context.Context, r AcceptLossRequest) error {
	return acceptLossRoute.run(ctx, c, r)
}

// Rebuild implements [Requests].
func (c *Client) Rebuild(ctx context.Context, r RebuildRequest) (RebuildAnswer, error) {
	return rebuildRoute.ask(ctx, c, r)
}

// Vouch implements [Requests].
func (c *Client) Vouch(ctx context.Context, r VouchRequest) error {
	return vouchRoute.run(ctx, c, r)
}

// Dismiss implements [Requests].
func (c *Client) Dismiss(ctx context.Context, r DismissRequest) (DismissAnswer, error) {
	return dismissRoute.ask(ctx, c, r)
}

// Detach implements [Requests].
func (c *Client) Detach(ctx context.Context, r DetachRequest) error {
	return detachRoute.run(ctx, c, r)
}

// CheckAcceptLoss implements [Requests].
func (c *Client) CheckAcceptLoss(ctx context.Context, r AcceptLossRequest) error {
	return checkAcceptLossRoute.run(ctx, c, r)
}

// CheckRebuild implements [Requests].
func (c *Client) CheckRebuild(ctx context.Context, r RebuildRequest) (RebuildCheck, error) {
	return checkRebuildRoute.ask(ctx, c, r)
}

// Errant implements [Requests].
func (c *Client) Errant(ctx context.Context, r ErrantRequest) (ErrantAnswer, error) {
	return errantRoute.ask(ctx, c, r)
}

// Drain implements [Requests].
func (c *Client) Drain(ctx context.Context, r DrainRequest) (DrainAnswer, error) {
	return drainRoute.ask(ctx, c, r)
}

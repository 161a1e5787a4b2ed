package api

import "context"

// Node is what the control socket serves. Package daemon implements it, and so does [Client].
type Node interface {
	// Status is the newest view.
	Status(ctx context.Context) (Status, error)
	// Watch hands each a Status whenever one differs from the last in more than ages and deadlines,
	// beginning with the present one, until ctx or the node ends, or each fails.
	Watch(ctx context.Context, each func(Status) error) error
	// Reload puts the file as it is now into force. When nothing is refused the node ends, and one
	// with the new file begins at once.
	Reload(ctx context.Context) (Configuration, error)
	Requests
}

// Requests is what operators ask a node to do in its cluster.
type Requests interface {
	// Switchover moves a group, and waits until a node has it up again. It is an error if that node
	// is not the target.
	Switchover(ctx context.Context, r SwitchoverRequest) (SwitchoverAnswer, error)
	// OutOfService takes a node out of service, or puts it back in service.
	OutOfService(ctx context.Context, r OutOfServiceRequest) error
	// RunningWork lists the backups, dumps and schema changes that a planned step would cut off.
	RunningWork(ctx context.Context, r WorkRequest) ([]Work, error)
	// Drain takes a step of the node's drain.
	Drain(ctx context.Context, r DrainRequest) (DrainAnswer, error)

	// FenceTest asks every fence device of a node for its power and identity. It never cuts power.
	FenceTest(ctx context.Context, r FenceTestRequest) ([]DeviceCheck, error)
	// FenceOff cuts a node's power and proves it. Once the ledger has agreed, the fence goes on
	// even if ctx ends.
	FenceOff(ctx context.Context, r FenceOffRequest) (FenceOffAnswer, error)
	// FenceUnfence lets a node that came back after a fence hold groups again.
	FenceUnfence(ctx context.Context, r UnfenceRequest) error
	// FenceConfirm records an operator's word that a node is dead, unless something says otherwise.
	FenceConfirm(ctx context.Context, r ConfirmRequest) error
	// Maintenance begins or ends a time in which nobody is fenced automatically.
	Maintenance(ctx context.Context, r MaintenanceRequest) (MaintenanceAnswer, error)

	// ChangeCluster gives a node a vote in the ledger, or takes it away, and waits for agreement.
	ChangeCluster(ctx context.Context, r ClusterRequest) (ClusterAnswer, error)
	// LedgerExport is a backup of the ledger as it is now. If there is no quorum and stale is set,
	// it is the last record that the node saw.
	LedgerExport(ctx context.Context, stale bool) (LedgerBackup, error)
	// LedgerSeal ends all changes of holder, and returns the export to move the ledger with.
	LedgerSeal(ctx context.Context, r SealRequest) (LedgerBackup, error)
	// LedgerUnseal calls the move off.
	LedgerUnseal(ctx context.Context, r SealRequest) error
	// LedgerGC removes what is left of nodes and groups that the file doesn't name.
	LedgerGC(ctx context.Context) (LedgerGCAnswer, error)
	// LedgerConfirm takes an operator's word that a ledger which went back may be acted on.
	LedgerConfirm(ctx context.Context, r LedgerConfirmRequest) error

	// AcceptLoss records an operator's decision that a node has the authoritative data.
	AcceptLoss(ctx context.Context, r AcceptLossRequest) error
	// CheckAcceptLoss changes nothing, and returns the error with which AcceptLoss would be refused.
	CheckAcceptLoss(ctx context.Context, r AcceptLossRequest) error
	// Rebuild replaces the node's copy of a group's data by one of the primary's.
	Rebuild(ctx context.Context, r RebuildRequest) (RebuildAnswer, error)
	// CheckRebuild changes nothing, and returns the error with which Rebuild would be refused
	// before the transfer.
	CheckRebuild(ctx context.Context, r RebuildRequest) (RebuildCheck, error)
	// Vouch has the ledger trust the node's copy of a group's data as it is.
	Vouch(ctx context.Context, r VouchRequest) error
	// Dismiss ends the wait for the clients after a database's move, on any node.
	Dismiss(ctx context.Context, r DismissRequest) (DismissAnswer, error)
	// Detach has the ledger agree, and returns when the node leaves its server alone. It doesn't
	// change the server.
	Detach(ctx context.Context, r DetachRequest) error
	// Errant returns the rows and statements of errant transactions, which the status leaves out.
	// Only the control socket passes that request on: see [ReadOnly].
	Errant(ctx context.Context, r ErrantRequest) (ErrantAnswer, error)
	// Verify has every replica of a group compared with the primary. It has no time limit, and the end
	// of ctx ends the work on all nodes. Only the control socket passes the request on.
	Verify(ctx context.Context, r VerifyRequest, progress func([]VerifyProgress)) (VerifyAnswer, error)
}

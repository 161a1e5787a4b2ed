package daemon

import (
	"cmp"
	"context"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/fencer"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/operator"
	"github.com/solevip/solevip/daemon/internal/snapshot"
)

// Status returns the node's status, for [api.Handler].
func (d *Daemon) Status(ctx context.Context) (api.Status, error) {
	return mailbox.Ask(ctx, d.mailbox, d.reporter.status)
}

// Watch calls each with the status now, and again whenever more than an age or a deadline has
// changed. It returns when ctx or the daemon ends, or each fails.
func (d *Daemon) Watch(ctx context.Context, each func(api.Status) error) error {
	return d.watchers.watch(ctx, d.mailbox, d.Status, each)
}

// LedgerInForce is the version of the ledger that this node saw last; 0 when it has seen none
// since its start.
func (d *Daemon) LedgerInForce(ctx context.Context) (int, error) {
	return mailbox.Ask(ctx, d.mailbox, func(time.Duration) int { return d.ledger.Record().Version })
}

// ExtraServiceTime is how much longer a group's start or stop may take here than the options say.
func (d *Daemon) ExtraServiceTime(ctx context.Context) (time.Duration, error) {
	return mailbox.Ask(ctx, d.mailbox, func(time.Duration) (extra time.Duration) {
		for _, g := range d.loop.groups.all {
			extra = max(extra, g.services.state.Extra.Start, g.services.extraStopTime(g.o))
		}
		return extra
	})
}

// Promise answers a holder that renews without the ledger. The caller has authenticated the node
// that the request names.
func (d *Daemon) Promise(ctx context.Context, req claim.PromiseRequest) (claim.Promise, error) {
	return mailbox.Ask(ctx, d.mailbox, func(now time.Duration) claim.Promise { return d.failsafe.promise(now, req) })
}

// CheckFailsafe returns nil if this node is known to be able to confirm failsafe mode for another
// member. It confirms nothing.
func (d *Daemon) CheckFailsafe(ctx context.Context, member string) error {
	obstacle, err := mailbox.Ask(ctx, d.mailbox, func(now time.Duration) error {
		return operator.CheckFailsafe(d.ledger.Snapshot(now), member)
	})
	return cmp.Or(err, obstacle)
}

// Refuse shows in the status why the configuration file was refused. An empty list clears that.
func (d *Daemon) Refuse(mistakes []string) {
	d.mailbox.Post(func(time.Duration) { d.reporter.refuse(mistakes) })
}

// Switchover moves a group, and waits until a node has it up again. It is an error if that node is
// not the target.
func (d *Daemon) Switchover(ctx context.Context, req api.SwitchoverRequest) (api.SwitchoverAnswer, error) {
	return d.requests.moves.Switchover(ctx, req)
}

// Standby takes a node out of service, or back into it.
func (d *Daemon) Standby(ctx context.Context, req api.StandbyRequest) error {
	return d.requests.moves.Standby(ctx, req)
}

// Drain implements [api.DrainNode].
func (d *Daemon) Drain(ctx context.Context, req api.DrainRequest) (api.DrainAnswer, error) {
	return d.requests.drains.Serve(ctx, req)
}

// FenceOff cuts a node's power on an operator's order. Once the ledger has agreed, the fence goes
// on even if ctx ends.
func (d *Daemon) FenceOff(ctx context.Context, req api.FenceOffRequest) (api.FenceOffAnswer, error) {
	return d.requests.fences.Off(ctx, req)
}

// FenceConfirm records an operator's statement that a node is dead, unless anything shows that it
// runs.
func (d *Daemon) FenceConfirm(ctx context.Context, req api.ConfirmRequest) error {
	return d.requests.fences.Confirm(ctx, req)
}

// FenceUnfence lets a node that came back after a fence hold groups again.
func (d *Daemon) FenceUnfence(ctx context.Context, req api.UnfenceRequest) error {
	return d.requests.fences.Unfence(ctx, req)
}

// FenceTest reads a node's fence devices, and records their identities. It never cuts the power.
func (d *Daemon) FenceTest(ctx context.Context, req api.FenceTestRequest) ([]api.DeviceCheck, error) {
	return d.requests.fences.Test(ctx, req)
}

// Maintenance begins or ends a time in which no node is fenced automatically.
func (d *Daemon) Maintenance(ctx context.Context, req api.MaintenanceRequest) (api.MaintenanceAnswer, error) {
	return d.requests.fences.Maintenance(ctx, req)
}

// Detach stops managing this node's database server, or manages it again.
func (d *Daemon) Detach(ctx context.Context, req api.DetachRequest) error {
	return d.requests.databases.Detach(ctx, req)
}

// Entrust records which node has the authoritative data. It fences a silent writer first.
func (d *Daemon) Entrust(ctx context.Context, req api.EntrustRequest) error {
	return d.requests.databases.Entrust(ctx, req)
}

// Rebuild replaces this node's copy of a group's data.
func (d *Daemon) Rebuild(ctx context.Context, req api.RebuildRequest) (api.RebuildAnswer, error) {
	return d.requests.databases.Rebuild(ctx, req)
}

// CheckEntrust implements [api.DatabaseChecker].
func (d *Daemon) CheckEntrust(ctx context.Context, req api.EntrustRequest) error {
	return d.requests.databases.CheckEntrust(ctx, req)
}

// CheckRebuild implements [api.DatabaseChecker].
func (d *Daemon) CheckRebuild(ctx context.Context, req api.RebuildRequest) (api.RebuildCheck, error) {
	return d.requests.databases.CheckRebuild(ctx, req)
}

// Vouch makes the ledger trust this node's copy of a group's data as it is.
func (d *Daemon) Vouch(ctx context.Context, req api.VouchRequest) error {
	return d.requests.databases.Vouch(ctx, req)
}

// Extra shows the rows and statements that the status leaves out. Only the control socket calls it.
func (d *Daemon) Extra(ctx context.Context, req api.ExtraRequest) (api.ExtraAnswer, error) {
	return d.requests.databases.Extra(ctx, req)
}

// ExportLedger returns a backup of the ledger. If there is no quorum and stale is set, it returns
// the last record that this node saw.
func (d *Daemon) ExportLedger(ctx context.Context, stale bool) (api.LedgerBackup, error) {
	return d.requests.ledger.Export(ctx, stale)
}

// SealLedger implements [api.SealNode].
func (d *Daemon) SealLedger(ctx context.Context, req api.SealRequest) (api.LedgerBackup, error) {
	return d.requests.ledger.Seal(ctx, req)
}

// UnsealLedger implements [api.SealNode].
func (d *Daemon) UnsealLedger(ctx context.Context, req api.SealRequest) error {
	return d.requests.ledger.Unseal(ctx, req)
}

// ChangeCluster gives a node a vote in the ledger, or takes it away.
func (d *Daemon) ChangeCluster(ctx context.Context, req api.ClusterRequest) (api.ClusterAnswer, error) {
	return d.requests.ledger.ChangeCluster(ctx, req)
}

// LedgerGC removes the nodes and groups that are no longer configured from the ledger.
func (d *Daemon) LedgerGC(ctx context.Context) (api.LedgerGCAnswer, error) {
	return d.requests.ledger.GC(ctx)
}

// LedgerConfirm records an operator's statement that a ledger which went back in time may be used.
func (d *Daemon) LedgerConfirm(ctx context.Context, r api.LedgerConfirmRequest) error {
	return d.requests.ledger.Confirm(ctx, r)
}

// requests has the handler of each family of operators' requests.
type requests struct {
	moves     *operator.Moves
	drains    *operator.Drains
	fences    *operator.Fences
	databases *operator.Databases
	ledger    *operator.Ledger
}

func newRequests(o *Options, groups *groupTable, loop operator.Loop, client *ledger.Client, f *fencer.Fencer) requests {
	log := o.Log.With("component", "daemon")
	configs := map[string]*snapshot.GroupConfig{}
	for _, g := range o.Groups {
		if is := groups.byName[g.Name]; is.leftover { // it stands in for the configured group
			configs[g.Name] = g.config()
		} else {
			configs[g.Name] = is.static
		}
	}
	fences := &operator.Fences{
		Self: o.Node, Arbiter: o.Arbiter, HasGroups: len(o.Groups) > 0, Reachable: o.Reachable,
		Loop: loop, Client: client, Fencer: f, Log: log,
	}
	return requests{
		moves:  &operator.Moves{Self: o.Node, Loop: loop, Client: client, Log: log},
		fences: fences,
		databases: &operator.Databases{
			Self: o.Node, RunDir: o.RunDir, Servers: groups.servers(), Copies: o.Copies,
			Fences: fences, Loop: loop, Client: client, Log: o.Log,
		},
		ledger: &operator.Ledger{
			Self: o.Node, Cluster: o.Cluster, BackendName: o.Backend, TTL: o.TTL,
			Nodes: o.nodeNames(), Groups: o.groupNames(), GroupConfigs: configs,
			Backend: o.Ledger, Client: client, Log: log,
		},
	}
}

// loopAccess implements [operator.Loop].
type loopAccess struct {
	mailbox  *mailbox.Mailbox
	groups   *groupTable
	stepper  *stepper
	reporter *reporter
}

func (l loopAccess) Snapshot(ctx context.Context) (*snapshot.Snapshot, error) {
	return mailbox.Ask(ctx, l.mailbox, l.reporter.snapshot)
}

func (l loopAccess) Group(ctx context.Context, name string) (*snapshot.Cluster, *snapshot.Group, error) {
	type pair struct {
		cluster *snapshot.Cluster
		group   *snapshot.Group
	}
	p, err := mailbox.Ask(ctx, l.mailbox, func(now time.Duration) pair {
		cl := l.stepper.cluster(now)
		return pair{cl, l.groups.snapshotOf(cl, name)}
	})
	return p.cluster, p.group, err
}

func (l loopAccess) ForceClaim(ctx context.Context, name string, limit time.Duration) (bool, error) {
	return mailbox.Ask(ctx, l.mailbox, func(now time.Duration) bool { return l.stepper.forceClaim(now, name, limit) })
}

func (l loopAccess) WantStandby(ctx context.Context, name, node string) error {
	_, err := mailbox.Ask(ctx, l.mailbox, func(time.Duration) struct{} {
		if t := l.stepper.groups; t.byName[name] != nil {
			t.byName[name].db.wanted, t.changed = node, true
		}
		return struct{}{}
	})
	return err
}

func (l loopAccess) RequestCheck(ctx context.Context, name string) (uint64, error) {
	return mailbox.Ask(ctx, l.mailbox, func(now time.Duration) uint64 {
		request := uint64(now.Milliseconds()) + 1 // by the clock, so that it also grows across a reload
		if t := l.stepper.groups; t.byName[name] != nil {
			request = max(request, t.byName[name].db.checkRequest+1)
			t.byName[name].db.checkRequest, t.changed = request, true
		}
		return request
	})
}

func (l loopAccess) Go(f func(context.Context)) { l.mailbox.GoLater(f) }

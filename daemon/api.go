package daemon

import (
	"cmp"
	"context"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/fencer"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/operator"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/database/verify"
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

// VerifyReplica compares this node's replica with the primary, for another member. The caller has
// authenticated that member.
func (d *Daemon) VerifyReplica(
	ctx context.Context, group string, r verify.Request, progress func(verify.Progress),
) (verify.Result, error) {
	return d.databases.VerifyReplica(ctx, group, r, progress)
}

// Refuse shows in the status why the configuration file was refused. An empty list clears that.
func (d *Daemon) Refuse(mistakes []string) {
	d.mailbox.Post(func(time.Duration) { d.reporter.refuse(mistakes) })
}

func newRequests(
	o *Options, groups *groupTable, loop operator.Loop, client *ledger.Client, f *fencer.Fencer,
) operator.Requests {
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
	return operator.Requests{
		Moves:   &operator.Moves{Self: o.Node, Loop: loop, Client: client, Log: log},
		Fences:  fences,
		Clients: &operator.Clients{Loop: loop, Log: o.Log},
		Databases: &operator.Databases{
			Self: o.Node, RunDir: o.RunDir, Servers: groups.servers(), Copies: o.Copies,
			Fences: fences, Loop: loop, Client: client, Log: o.Log,
		},
		Ledger: &operator.Ledger{
			Self: o.Node, Cluster: o.Cluster, BackendName: o.Backend, TTL: o.TTL,
			Nodes: o.nodeNames(), Groups: o.groupNames(), GroupConfigs: configs,
			Backend: o.Ledger, Can: o.abilities(), Client: client, Log: log,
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

func (l loopAccess) DismissClients(ctx context.Context, name string, epoch uint64) error {
	_, err := mailbox.Ask(ctx, l.mailbox, func(time.Duration) struct{} {
		if t := l.stepper.groups; t.byName[name] != nil {
			t.byName[name].db.dismissed, t.changed = epoch, true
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

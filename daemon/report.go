package daemon

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/alert"
	"github.com/solevip/solevip/daemon/internal/confdiff"
	"github.com/solevip/solevip/daemon/internal/history"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
)

// reporter takes snapshots of all groups, and makes the status, the verdicts and the published
// findings from them. It steps no machine.
type reporter struct {
	o         *Options
	log       *slog.Logger
	mailbox   *mailbox.Mailbox
	workers   workers
	ledger    *ledger.Tracker
	session   *claim.Session // nil without a ledger
	groups    *groupTable
	failures  *history.Failures
	publisher *history.Publisher
	notifier  *alert.Notifier // nil without notifications
	watchers  *watchers
	proposer  *proposer
	stepper   *stepper
	reload    *reload

	// This is its own state.
	file         api.Configuration
	history      status.HistoryCache
	services     *history.Services
	otherFiles   *confdiff.Checker
	certificates []api.Certificate
	tracker      problem.Tracker
	own          []api.Problem // see [snapshot.Snapshot.Own]
	unready      alert.UnreadyLog
	needed       []string // see [status.NoQuorumWithout]
}

// serviceLists returns the configured services by group.
func serviceLists(groups []Group) map[string]service.List {
	lists := map[string]service.List{}
	for _, g := range groups {
		lists[g.Name] = g.Services
	}
	return lists
}

// snapshot copies the state of all groups.
func (rp *reporter) snapshot(now time.Duration) *snapshot.Snapshot {
	cl := rp.stepper.cluster(now)
	groups := make([]*snapshot.Group, len(rp.groups.all))
	for i, g := range rp.groups.all {
		groups[i] = g.snapshot(cl)
	}
	snap := snapshot.New(cl, groups...)
	snap.Maintenance, snap.Failures = rp.proposer.maintenance.Snapshot(), rp.failures.Snapshot(cl)
	snap.Services = rp.services.Snapshot(cl, groups)
	snap.Own, snap.Tracker = rp.own, rp.tracker
	return snap
}

// track passes the problems of the node's parts to the tracker. The other nodes learn at once of a
// change that affects their verdicts.
func (rp *reporter) track(now time.Duration) {
	cl := rp.stepper.cluster(now)
	found := status.OfParts(cl, rp.local(now))
	rp.tracker.ObserveAll(now, found)
	rp.own = rp.tracker.Reported(now, found)
	if rp.unready.Update(rp.o.Node, rp.own, rp.log) {
		rp.publisher.Hurry()
	}
	if needed := status.NoQuorumWithout(cl); !slices.Equal(needed, rp.needed) {
		rp.needed = needed
		rp.publisher.Hurry()
	}
}

// local copies what this node knows about itself.
func (rp *reporter) local(now time.Duration) *snapshot.Local {
	l := &snapshot.Local{
		ClusterName: rp.o.Cluster, Version: rp.o.Version, File: rp.file,
		FileProblems: slices.Clone(rp.o.Problems),
		Certificates: rp.certificates, Alarms: rp.stepper.alarms.Shown(now), Ended: whyEnded(rp.session),
		Watchdog: rp.stepper.watchdog.Snapshot(), External: rp.o.externalProblems(),
	}
	l.File.InForce = rp.reload.ready
	return l
}

// status builds the node's status.
func (rp *reporter) status(now time.Duration) api.Status {
	record := rp.ledger.Record()
	details := status.Details{
		History:    rp.history.Changes(record.History),
		OtherFiles: rp.otherFiles.Problems(rp.o.Node, rp.o.nodeNames(), record),
		Drift:      rp.groups.drift(record),
	}
	if rp.o.Ledger != nil {
		details.Ledger = rp.o.Ledger.Status().health()
	}
	if served := rp.o.abilities().Served; served != nil {
		details.Served = served()
	}
	if rp.o.Balancer != nil {
		details.VirtualServers = rp.o.Balancer.Status()
	}
	return status.Build(rp.snapshot(now), rp.local(now), details)
}

// publish proposes this node's new findings and history.
func (rp *reporter) publish(now time.Duration) {
	if rp.session == nil || !rp.session.Registered() || !rp.publisher.Due(rp.stepper.cluster(now)) {
		return
	}
	snap := rp.snapshot(now)
	if c, ok := rp.publisher.Command(snap.Cluster, status.Findings(snap, rp.local(now)), rp.services.Pack(snap)); ok {
		rp.proposer.propose(c, func(_ time.Duration, p claim.Proposed) { rp.publisher.Answered(p.Err) })
	}
}

// notifyVerdicts notifies of changed verdicts, unless this process is about to end.
func (rp *reporter) notifyVerdicts(now time.Duration) {
	if rp.notifier.VerdictsDue(now) && !rp.reload.ending() {
		rp.notifier.Verdicts(rp.snapshot(now), rp.workers.files)
	}
}

// refuse records why the configuration file was refused.
func (rp *reporter) refuse(mistakes []string) {
	rp.file.Refused = mistakes
	rp.watchers.wake()
}

// watchCertificates starts the task that checks the certificates.
func (rp *reporter) watchCertificates() {
	if rp.o.Certificates != nil {
		rp.mailbox.Go(func(ctx context.Context) {
			alert.WatchCertificates(ctx, rp.o.Certificates, rp.log, func(found []api.Certificate) {
				rp.mailbox.Post(func(time.Duration) { rp.certificates = found })
			})
		})
	}
}

package daemon

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/alert"
	"github.com/solevip/solevip/daemon/internal/confdiff"
	"github.com/solevip/solevip/daemon/internal/fencer"
	"github.com/solevip/solevip/daemon/internal/history"
	"github.com/solevip/solevip/daemon/internal/identity"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/operator"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/daemon/internal/snapshot"
)

// Daemon is one running node. [New] creates it for a single call of [Daemon.Run].
type Daemon struct {
	api.Requests

	mailbox  *mailbox.Mailbox
	ledger   *ledger.Tracker
	watchers *watchers
	loop     *eventLoop
	reload   *reload
	failsafe *failsafe
	reporter *reporter

	databases *operator.Databases
}

// New returns a daemon that has done nothing yet.
func New(o Options) (*Daemon, error) {
	o.setDefaults()
	log, nodes := o.Log.With("component", "daemon"), o.nodeConfigs()
	session, cycler, groups := newSession(o), newCycler(o), newGroupTable(o.groupNames())
	box := mailbox.New(len(o.Groups), func() { unbindAfterPanic(o.Kernel, groups.mayHold(), log) })
	queues := newWorkers(o, surveying(o.Kernel, log, func(moved []string, unreachable map[string][]api.Problem) {
		box.Post(func(now time.Duration) { groups.surveyed(now, moved, unreachable, log) })
	}))
	tracker := ledger.NewTracker(snapshot.Cluster{
		Self: o.Node, Boot: o.Boot, Arbiter: o.Arbiter, Nodes: nodes, TTL: o.TTL, Margin: o.Margin,
	})
	watching, failures := newWatchers(), history.NewFailures(o.groupNames())
	publisher := history.NewPublisher(o.PublishEvery, o.ShortHistory, failures)
	former, err := rundir.ReadReloadState(o.RunDir, o.Boot, o.Clock(), o.TTL)
	if err != nil {
		log.Warn("could not read the previous daemon's reload state", "error", err)
	}
	tracker.Shared().Outage.Reloaded = former != nil
	var notifier *alert.Notifier
	if o.Notify != nil {
		notifier = alert.NewNotifier(o.Cluster, o.Node, rundir.ReadIncidents(o.RunDir, groups.configured), o.Notify)
		notifier.Inherit(former)
	}

	// The layers follow from the bottom up. Each knows only earlier ones.
	pr := &proposer{
		o: &o, log: log, mailbox: box, ledger: tracker, session: session, notifier: notifier,
	}
	pr.client = ledger.NewClient(box.Context(), o.Ledger, o.TTL, log, func(r arbiter.Record) {
		_, _ = mailbox.Ask(box.Context(), box, func(now time.Duration) bool { pr.learn(now, r); return true })
	})
	devices := &fencer.Devices{
		Self: o.Node, UUID: o.UUID, Nodes: o.nodeNames(), Plans: o.Fencing, ThenOn: o.PowerOnAfterFence, TTL: o.TTL,
		Client: pr.client, Reachable: o.Reachable, Pings: o.Pings,
	}
	fences := fencer.New(o.Boot, devices, tracker, box, fenceListener{o.Observer, publisher, watching}, o.Log)
	s := &stepper{
		o: &o, log: log, mailbox: box, workers: queues, client: pr.client, ledger: tracker, fencer: fences,
		session: session, groups: groups, failures: failures, publisher: publisher, notifier: notifier,
		watchers: watching, proposer: pr,
	}
	fs := &failsafe{o: &o, log: log, mailbox: box, ledger: tracker, session: session, groups: groups, stepper: s}
	ld := &loader{
		o: &o, log: log, former: former, mailbox: box, workers: queues, client: pr.client, ledger: tracker,
		session: session, groups: groups, stepper: s, outages: rundir.ReadOutages[history.Saved](o.RunDir),
	}
	groups.saved = ld.outages
	ls := &listener{
		o: &o, log: log, nodes: nodes, mailbox: box, workers: queues, client: pr.client, fencer: fences,
		groups: groups, watchers: watching, stepper: s,
	}
	rl := &reload{
		o: &o, log: log, mailbox: box, workers: queues, fencer: fences, cycler: cycler, groups: groups,
		notifier: notifier, watchers: watching, stepper: s,
	}
	pc := &powerControl{
		log: log, nodes: nodes, fencer: fences, session: session, cycler: cycler, groups: groups,
		proposer: pr, stepper: s, reload: rl,
	}
	rp := &reporter{
		o: &o, log: log, mailbox: box, workers: queues, ledger: tracker, session: session, groups: groups,
		failures: failures, publisher: publisher, notifier: notifier, watchers: watching, proposer: pr,
		stepper: s, reload: rl, file: o.File, services: history.NewServices(serviceLists(o.Groups)), otherFiles: confdiff.NewChecker(o.Shared),
	}
	pe := &preemptor{
		o: &o, log: log, mailbox: box, session: session, groups: groups, stepper: s, reload: rl, reporter: rp,
		proposer: pr,
	}
	l := &eventLoop{
		o: &o, log: log, nodes: nodes, former: former, mailbox: box, workers: queues, ledger: tracker,
		fencer: fences, session: session, cycler: cycler, groups: groups, publisher: publisher,
		notifier: notifier, watchers: watching, proposer: pr, stepper: s, loader: ld, listener: ls,
		reload: rl, power: pc, reporter: rp, failsafe: fs, preemptor: pe,
	}

	if err := ld.load(o.Clock()); err != nil {
		return nil, err
	}
	handlers := newRequests(&o, groups, loopAccess{box, groups, s, rp}, pr.client, fences)
	handlers.Drains = operator.NewDrains(handlers.Moves, func(ctx context.Context) (api.Status, error) {
		return mailbox.Ask(ctx, box, rp.status)
	})
	handlers.SoftReboots = operator.SoftReboots{Userspace: o.Userspace, Marker: rundir.Drain(o.RunDir)}
	pe.moves, l.drains = handlers.Moves, handlers.Drains
	return &Daemon{
		mailbox: box, ledger: tracker, watchers: watching, loop: l, reload: rl, reporter: rp, failsafe: fs,
		Requests: handlers, databases: handlers.Databases,
	}, nil
}

// newSession returns nil without a ledger.
func newSession(o Options) *claim.Session {
	if o.Ledger == nil {
		return nil
	}
	s := claim.NewSession(o.Boot, confdiff.Encode(o.Shared), o.TTL, o.Margin)
	s.Manual, s.Machine, s.UUID = o.RejoinManually, cmp.Or(o.Machine, o.Node), o.UUID
	s.Succession = claim.Succession{Exclusive: o.Exclusive, Groups: map[string]string{}}
	s.Nodes, s.Platform = o.nodeNames(), o.Platform
	var err error
	if s.Unreleased, err = identity.LoadReleases(o.StateDir); err != nil {
		o.Log.Warn("could not read which groups were stopped at the last shutdown", "error", err)
	}
	return s
}

func newCycler(o Options) *claim.Cycler {
	c := &claim.Cycler{Self: o.Boot, TTL: o.TTL, Margin: o.Margin}
	for _, n := range o.Nodes {
		plan := o.Fencing[n.Name]
		if plan == nil || n.Name == o.Node || o.Arbiter {
			continue
		}
		c.Reads = append(c.Reads, n.Name)
		if plan.CanPowerOn() == nil {
			c.Cuts = append(c.Cuts, n.Name)
		}
	}
	return c
}

// Run works until ctx ends and all groups are handed over, or until a fatal error. It waits for
// every goroutine that it started.
func (d *Daemon) Run(ctx context.Context) (err error) {
	d.mailbox.Protect(func() { err = d.loop.run(ctx) })
	return err
}

// Leave makes Run return with everything left up, for a process that replaces this one at once.
// Groups that aren't in keep are handed over first. Leave waits until the exit would interrupt
// nothing, and the lease has most of its time left.
//
// The daemon goes on as before if ctx ends first. It also does if the run directory can't be
// written, because the successor would then run hooks again.
func (d *Daemon) Leave(ctx context.Context, keep []string) error { return d.reload.leave(ctx, keep) }

// unbindAfterPanic takes groups down. An invariant is broken, so no state of this process may keep
// an address up.
func unbindAfterPanic(k Kernel, groups []string, log *slog.Logger) {
	if k == nil {
		return
	}
	if err := k.Unbind(groups...); err != nil {
		log.Error("could not take down the VIPs after a panic; the kernel removes them when the lease expires", "error", err)
	}
}

package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/alert"
	"github.com/solevip/solevip/daemon/internal/confdiff"
	"github.com/solevip/solevip/daemon/internal/conflict"
	"github.com/solevip/solevip/daemon/internal/feeder"
	"github.com/solevip/solevip/daemon/internal/fencer"
	"github.com/solevip/solevip/daemon/internal/history"
	"github.com/solevip/solevip/daemon/internal/kernelq"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/health"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vrrp"
)

// Daemon is one running node. [New] creates it for a single call of [Daemon.Run].
type Daemon struct {
	// New sets these. Tasks use them too, as far as each type allows.
	o        Options
	nodes    []snapshot.Node
	log      *slog.Logger
	mailbox  *mailbox.Mailbox
	client   *ledger.Client
	workers  workers
	fencer   *fencer.Fencer
	requests requests
	watchers *watchers

	// The rest belongs to the loop. These are the machines and their inputs.
	session     *claim.Session // registers and beats; nil without a ledger
	groups      *groupTable
	cycler      *claim.Cycler
	watchdog    *feeder.Feeder // nil without one
	ledger      *ledger.Tracker
	maintenance ledger.MaintenanceTimer
	standby     string // why this node is on standby, by the last delivered record
	process     process

	// These only inform people.
	alarms       alert.Alarms
	dangers      alert.DangerLog
	notifier     *alert.Notifier // nil without notifications
	failures     *history.Failures
	publisher    *history.Publisher
	history      status.HistoryCache
	otherFiles   *confdiff.Checker
	certificates []api.Certificate
}

// process is how this process took over from a former one, and how it ends.
type process struct {
	former    *rundir.ReloadState // nil if there was no former process, or it was killed
	leftovers []string            // the groups that this process only releases
	trialEnds time.Duration       // by when a new configuration must have renewed the inherited leases
	ready     bool                // Options.Ready was called

	leaving  *leaving // a reload that is under way
	exit     error    // what Run returns when it leaves everything up
	stopping bool
	stopBy   time.Duration
}

// New returns a daemon that has done nothing yet.
func New(o Options) (*Daemon, error) {
	o.setDefaults()
	d := &Daemon{
		o:          o,
		nodes:      o.nodeConfigs(),
		log:        o.Log.With("component", "daemon"),
		watchers:   newWatchers(),
		session:    newSession(o),
		groups:     newGroupTable(o.groupNames()),
		cycler:     newCycler(o),
		failures:   history.NewFailures(o.groupNames()),
		otherFiles: confdiff.NewChecker(o.Shared),
	}
	d.mailbox = mailbox.New(len(o.Groups), func() { unbindAfterPanic(o.Kernel, d.groups.mayHold(), d.log) })
	d.workers = newWorkers(o, surveying(o.Kernel, d.log, d.surveyed))
	d.ledger = ledger.NewTracker(snapshot.Cluster{
		Self: o.Node, Boot: o.Boot, Arbiter: o.Arbiter, Nodes: d.nodes, TTL: o.TTL, Margin: o.Margin,
	})
	d.client = ledger.NewClient(d.mailbox.Context(), o.Ledger, o.TTL, d.log, func(r arbiter.Record) {
		_, _ = mailbox.Ask(d.mailbox.Context(), d.mailbox, func(now time.Duration) bool { d.learn(now, r); return true })
	})
	d.publisher = history.NewPublisher(o.PublishEvery, o.ShortHistory, d.failures)
	devices := &fencer.Devices{Self: o.Node, UUID: o.UUID, Nodes: o.nodeNames(), Plans: o.Fencing, TTL: o.TTL, Client: d.client}
	d.fencer = fencer.New(o.Boot, devices, d.ledger, d.mailbox, fenceListener{o.Observer, d.publisher, d.watchers}, o.Log)

	var err error
	if d.process.former, err = rundir.ReadReloadState(o.RunDir, o.Boot, o.Clock(), o.TTL); err != nil {
		d.log.Warn("hand-over file of the former process not read", "error", err)
	}
	if o.Notify != nil {
		d.notifier = alert.NewNotifier(o.Cluster, o.Node, rundir.ReadIncidents(o.RunDir, d.groups.configured), o.Notify)
		d.notifier.Inherit(d.process.former)
	}

	now := o.Clock()
	left := leftovers(d.o)
	for _, g := range left {
		d.process.leftovers = append(d.process.leftovers, g.Name)
	}
	for _, g := range o.Groups {
		if g.Protection != arbiter.ProtectVRRP && o.Ledger == nil {
			return nil, fmt.Errorf("group %s: protection %s needs a ledger", g.Name, g.Protection)
		}
		if slices.Contains(d.process.leftovers, g.Name) {
			continue
		}
		if added := d.addGroup(now, g); added.protected() && d.session != nil {
			d.session.Groups[g.Name] = g.unique()
		}
	}
	for _, g := range left {
		// A leftover is only released. Nothing of it is up, because the sweep removes the addresses
		// of every group that isn't configured.
		left := d.addGroup(now, g)
		left.leftover, left.keeper = true, nil
		left.inheritNothing()
		d.session.Groups[g.Name] = g.unique()
	}
	d.requests = newRequests(&d.o, d.groups.servers(), loopAccess{d}, d.client, d.fencer)
	return d, nil
}

// newSession returns nil without a ledger.
func newSession(o Options) *claim.Session {
	if o.Ledger == nil {
		return nil
	}
	s := claim.NewSession(o.Boot, confdiff.Encode(o.Shared), o.TTL, o.Margin)
	s.Manual, s.Machine, s.UUID = o.RejoinManually, cmp.Or(o.Machine, o.Node), o.UUID
	s.Succession = claim.Succession{Alone: o.Alone, Groups: map[string]string{}}
	s.Nodes = o.nodeNames()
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
		if plan.CanRevive() == nil {
			c.Cuts = append(c.Cuts, n.Name)
		}
	}
	return c
}

func (d *Daemon) addGroup(now time.Duration, o Group) *group {
	c := claim.Config{
		Group: o.Name, Self: d.o.Boot, Protection: o.Protection, Accept: o.Accept, TTL: d.o.TTL, Margin: d.o.Margin,
		Outrank: outrank(o.Priority, d.o.Node), Revive: d.o.Revive,
		Peers: peers(o.Priority, d.o.Node), Patience: o.patience(), Grace: o.demoteTime() + max(time.Second, d.o.TTL),
		Demoted:   d.process.former != nil && d.process.former.Groups[o.Name].Down,
		Database:  o.Database != nil,
		Addresses: o.unique(), Others: d.groups.configured, Shared: d.ledger.Shared(), Left: d.process.leftovers, Asks: d.workers.prober != nil, Jitter: conflict.Jitter(),
	}
	if o.Member {
		c.Inherited, c.Abandoned = d.o.inheritance(now, o, d.log), d.o.abandoned(o)
	}
	g := newGroup(now, o, c)
	g.answersFor = d.o.answersFor
	if o.Database != nil && o.Member {
		g.db.addresses = d.o.addressesOf(o.Database)
		g.addKeeper(&d.o, d.client, func() {
			d.mailbox.Post(func(now time.Duration) { d.tendDatabase(now, g) })
		})
	}
	d.groups.add(g)
	return g
}

// Run works until ctx ends and all groups are handed over, or until a fatal error. It waits for
// every goroutine that it started.
func (d *Daemon) Run(ctx context.Context) (err error) {
	d.mailbox.Protect(func() { err = d.work(ctx) })
	return err
}

func (d *Daemon) work(ctx context.Context) error {
	defer d.mailbox.Wait()
	defer d.mailbox.Close()
	if d.process.former != nil { // the reload state is only true until this process acts
		if err := rundir.RemoveReloadState(d.o.RunDir); err != nil {
			return fmt.Errorf("reload state file of the former process: %w", err)
		}
	}
	if d.o.Kernel != nil {
		kept, err := d.o.Kernel.Sweep(d.groups.inherited())
		if err != nil {
			return fmt.Errorf("sweep of leftovers: %w", err)
		}
		if d.process.former == nil {
			d.groups.keepOnly(kept, d.log)
		}
		if err := d.groups.limitInherited(d.o.Clock(), d.o.Kernel, d.log); err != nil {
			return err
		}
	}
	d.workers.start(d.mailbox, len(d.o.Groups))
	d.listen()
	d.start(d.o.Clock())
	d.loop(ctx)
	if d.process.exit != nil {
		return d.leaveUp()
	}
	return d.finish()
}

// unbindAfterPanic takes groups down. An invariant is broken, so no state of this process may keep
// an address up.
func unbindAfterPanic(k Kernel, groups []string, log *slog.Logger) {
	if k == nil {
		return
	}
	if err := k.Unbind(groups...); err != nil {
		log.Error("addresses not taken down after a panic; the kernel removes them when the permit ends", "error", err)
	}
}

// listen starts the tasks that bring outside events to the loop: records, adverts, health checks,
// address conflicts, checks of fence devices, and certificates.
func (d *Daemon) listen() {
	if d.o.Ledger != nil {
		d.mailbox.Go(d.client.Follow)
	}
	for _, link := range d.groups.links() {
		if f, can := link.(Follower); can {
			d.mailbox.Go(func(ctx context.Context) {
				f.Follow(ctx, func(source netip.Addr, err error) {
					d.mailbox.Post(func(now time.Duration) { d.linkChanged(now, link, source, err) })
				})
			})
		}
		d.mailbox.Go(func(ctx context.Context) {
			err := link.Run(ctx, func(h vrrp.Heard) {
				d.mailbox.Post(func(now time.Duration) {
					if r := d.groups.routers[routerKey{link, h.Advert.VRID}]; r != nil {
						d.heard(now, r, h)
					}
				})
			})
			if ctx.Err() == nil {
				d.mailbox.Post(func(now time.Duration) { d.linkFailed(now, link, err) })
			}
		})
	}
	for _, g := range d.groups.all {
		for i := range g.fit.checks {
			d.mailbox.Go(func(ctx context.Context) {
				g.o.Checks[i].Run(ctx, func(s health.Standing) {
					d.mailbox.Post(func(now time.Duration) {
						g.logCheck(g.fit.checks[i], s, d.log)
						g.fit.checks[i] = s
						d.assess(now, g)
						d.watchers.wake()
					})
				})
			})
		}
	}
	if d.workers.prober != nil {
		d.mailbox.Go(func(ctx context.Context) {
			d.workers.prober.Listen(ctx, func(group string, s claim.Stranger) {
				d.mailbox.Post(func(now time.Duration) {
					if g := d.groups.byName[group]; g != nil {
						d.step(now, g, claim.Answered{Stranger: s})
					}
				})
			})
		})
	}
	if !d.o.Arbiter { // an arbiter never fences
		d.mailbox.Go(func(ctx context.Context) { d.fencer.Devices().Monitor(ctx, d.fencer.RecordChecks) })
	}
	if d.o.Certificates != nil {
		d.mailbox.Go(func(ctx context.Context) {
			alert.WatchCertificates(ctx, d.o.Certificates, d.log, func(found []api.Certificate) {
				d.mailbox.Post(func(time.Duration) { d.certificates = found })
			})
		})
	}
}

// start gives every machine its first event.
func (d *Daemon) start(now time.Duration) {
	if d.session != nil {
		d.session.Anew = d.process.former == nil && len(d.groups.inherited()) == 0
	}
	if d.o.Watchdog != nil && d.session != nil {
		machine := claim.NewWatchdog(d.o.TTL, d.o.WatchdogTimeout, d.groups.inheritedUntil())
		d.watchdog = feeder.New(machine, d.o.Watchdog, d.groups.protectedMachines, d.mailbox, d.log, d.watchers.wake)
	}
	if ends, waits := d.groups.unrenewed(); d.o.Trial && waits {
		d.process.trialEnds = now + (ends-d.o.Margin-now)/2 // the other half is for a rollback
	}
	for _, g := range d.groups.all {
		if g.o.StartDelay > 0 && g.o.Member && d.process.former == nil {
			g.fit.startAt = now + g.o.StartDelay
		}
		if g.keeper != nil {
			d.mailbox.Go(g.keeper.Run)
		}
		d.inheritHooks(now, g)
		d.assess(now, g)
		if g.unfit.IsZero() {
			d.routeAll(now, g, vrrp.Started{})
		}
		if in := g.inherited(); in != nil {
			d.log.Info("keeping the addresses that an earlier process of this boot had up", "group", g.o.Name, "epoch", in.Epoch)
			d.routeAll(now, g, vrrp.Granted{})
			g.bursts.Resume(now)
			if g.o.Protection == arbiter.ProtectVRRP {
				for _, r := range g.routers {
					r.wants = true
				}
				d.step(now, g, claim.Wanted{Up: true, Why: "an earlier process was active"})
			}
		}
		d.step(now, g, claim.Ticked{})
	}
}

// stop begins a clean shutdown, in which every group is handed over.
func (d *Daemon) stop(now time.Duration, why string) {
	if d.process.stopping {
		return
	}
	d.process.stopping = true
	d.process.stopBy = now + d.o.TTL
	d.log.Info("stopping", "reason", why)
	for _, g := range d.groups.all {
		d.process.stopBy = max(d.process.stopBy, now+d.o.TTL+g.o.handOverTime())
		d.routeAll(now, g, vrrp.Stopped{})
		d.step(now, g, claim.Wanted{Cause: problem.Problem{Code: problem.ReasonDaemonStopping, What: "the daemon on " + d.o.Node + " is stopping"}})
	}
	d.process.stopBy += time.Duration(len(d.groups.all)/groupsPerSecond) * time.Second
	if d.cycler.Pending() {
		d.process.stopBy += snapshot.CycleTime
	}
}

// groupsPerSecond is how many groups a busy node hands over in a second. A group that is not
// released by the end of a stop costs an outage of a ttl, or a fence.
const groupsPerSecond = 250

// finish takes down the groups that were not handed over in time. It first waits for the kernel's
// queue to end, so that nothing comes up again.
func (d *Daemon) finish() error {
	d.mailbox.Close()
	var up []string
	for _, g := range d.groups.all {
		if !g.o.Member || g.machine.Idle() {
			continue
		}
		d.log.Warn("the daemon stopped before the group was handed over", "group", g.o.Name, "reason", g.machine.View().Reason)
		d.workers.kernel.Wait()
		if !g.leftover { // nothing of a leftover is up
			up = append(up, g.o.Name)
		}
	}
	var errs []error
	if len(up) > 0 {
		errorOf := kernelq.ErrorsOf(d.o.Kernel.Unbind(up...))
		for _, group := range up {
			if err := errorOf(group); err != nil {
				errs = append(errs, fmt.Errorf("unbind of %s at the end: %w", group, err))
			}
		}
	}
	d.watchdog.LogExit()
	d.notifier.Stopped()
	d.log.Info("stopped")
	return errors.Join(errs...)
}

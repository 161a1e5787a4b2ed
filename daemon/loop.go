package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/alert"
	"github.com/solevip/solevip/daemon/internal/fencer"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/history"
	"github.com/solevip/solevip/daemon/internal/identity"
	"github.com/solevip/solevip/daemon/internal/kernelq"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/operator"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/sysclock"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vrrp"
)

// eventLoop is the one goroutine that owns the machines. It decides when, and in which order, the
// other parts work.
type eventLoop struct {
	o         *Options
	log       *slog.Logger
	nodes     []snapshot.Node
	former    *rundir.ReloadState // nil if there was no former process, or it was killed
	mailbox   *mailbox.Mailbox
	workers   workers
	ledger    *ledger.Tracker
	fencer    *fencer.Fencer
	session   *claim.Session // nil without a ledger
	cycler    *claim.Cycler
	groups    *groupTable
	publisher *history.Publisher
	notifier  *alert.Notifier // nil without notifications
	watchers  *watchers
	proposer  *proposer
	stepper   *stepper
	failsafe  *failsafe
	loader    *loader
	listener  *listener
	reload    *reload
	power     *powerControl
	reporter  *reporter
	preemptor *preemptor
	drains    *operator.Drains

	// This is its own state.
	outOfService string // why this node is out of service, by the last delivered record
	dangers      alert.DangerLog
	stopBy       time.Duration // when a stop gives up waiting
	extraStop    time.Duration // the sum of the services' extra time that stopBy allows for
	stoppedAt    time.Duration // since when a stop only waits for the ledger; 0 before that
}

// fatalError is a cause of the daemon's end that nobody has ordered.
type fatalError interface {
	error
	Fatal()
}

// never is the time of a timer that is not set.
const never = sysclock.Never

// pollInterval is how often the loop looks at state that changes without an event.
const pollInterval = time.Second

// run sweeps the kernel, starts all tasks, and turns until the daemon stops or leaves.
func (l *eventLoop) run(ctx context.Context) error {
	defer l.mailbox.Wait()
	defer l.mailbox.Close()
	if l.former != nil { // the reload state is only true until this process acts
		if err := rundir.RemoveReloadState(l.o.RunDir); err != nil {
			return fmt.Errorf("reload state of the previous daemon: %w", err)
		}
	}
	if l.o.Kernel != nil {
		kept, err := l.o.Kernel.Sweep(l.groups.inherited())
		if err != nil {
			return fmt.Errorf("removing leftover VIPs: %w", err)
		}
		if l.former == nil {
			l.groups.keepOnly(kept, l.log)
		}
		if err := l.groups.limitInherited(l.o.Clock(), l.o.Kernel, l.log); err != nil {
			return err
		}
	}
	l.workers.start(l.mailbox, len(l.o.Groups))
	l.listener.listen()
	l.reporter.watchCertificates()
	l.start(l.o.Clock())
	l.turn(ctx)
	l.groups.saveOutages(l.o.Boot, l.workers.files)
	if l.reload.exit != nil {
		return l.reload.leaveUp()
	}
	return l.finish()
}

// start gives every machine its first event.
func (l *eventLoop) start(now time.Duration) {
	if l.session != nil {
		l.session.Anew = l.former == nil && len(l.groups.inherited()) == 0
	}
	l.stepper.startWatchdog()
	l.reload.beginTrial(now)
	for _, g := range l.groups.all {
		if g.o.StartDelay > 0 && g.o.Member && l.former == nil {
			g.fit.startAt = now + g.o.StartDelay
		}
		l.stepper.startGroup(now, g)
	}
}

// turn repeats until the daemon ends. Each turn handles the inbox first, then the newest record,
// and then the timers.
func (l *eventLoop) turn(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	stop, check := ctx.Done(), time.Duration(0)
	for {
		select {
		case f := <-l.mailbox.Inbox():
			f(l.o.Clock())
			l.mailbox.Drain(l.o.Clock)
		case <-timer.C:
		case <-stop:
			stop = nil
			_, l.stepper.fatal = errors.AsType[fatalError](context.Cause(ctx))
			l.stop(l.o.Clock(), context.Cause(ctx).Error())
		}
		now := l.o.Clock()
		l.deliver(now)
		if now >= check {
			check = now + pollInterval
			l.checkOncePerSecond(now)
		}
		l.tick(now)
		l.failsafe.tend(now)
		if l.groups.changed && l.session != nil {
			l.groups.changed = false
			if l.groups.updateSession(l.stepper.cluster(now), l.session) { // the next beat carries the news
				l.stepper.stepSession(now, claim.Ticked{})
			}
		}
		if at := l.o.Clock(); l.stepper.watchdog.Tend(at, l.session, l.stepper.stopping) {
			l.stepper.stepSession(at, claim.Ticked{})
		}
		if l.workers.kernel != nil {
			l.workers.kernel.Flush()
		}
		l.reload.reportReady()
		l.reporter.publish(now)
		if l.reload.mayLeave(now) || l.stepper.stopping && l.mayExit(now) {
			return
		}
		timer.Reset(l.untilNext(now))
	}
}

// untilNext is how long the loop may sleep.
func (l *eventLoop) untilNext(now time.Duration) time.Duration {
	next := min(now+pollInterval, l.groups.timers.Next(), l.fencer.NextReadAhead(l.stepper.cluster(now)), l.stepper.watchdog.Wake(), l.failsafe.wake(now))
	if l.stepper.stopping {
		next = min(next, l.stopBy)
	}
	if l.reload.trialEnds > now {
		next = min(next, l.reload.trialEnds)
	}
	if l.session != nil {
		if at, ok := l.session.Wake(); ok {
			next = min(next, at)
		}
	}
	if at, ok := l.publisher.Wake(now); ok {
		next = min(next, at)
	}
	return max(next-now, 0)
}

// deliver hands the newest record to the machines that it may concern. The others catch up before
// their next step.
func (l *eventLoop) deliver(now time.Duration) {
	was, isNew := l.ledger.Deliver()
	if !isNew || l.session == nil {
		return
	}
	cl := l.stepper.cluster(now)
	routine := claim.Routine(was, cl.Record)
	var concerned []*group
	for _, g := range l.groups.all {
		for _, at := range cl.Returned { // a primary that was paused has answered old ARP requests
			if at > g.contestedAt && g.last.Up && g.keeper != nil && arbiter.Unfenced(g.o.Protection, g.o.Accept) {
				g.contestedAt = now
				g.bursts.Start(now)
				l.groups.reschedule(g)
			}
		}
		if routine && g.maySkip(cl.Record) {
			g.behind = true
		} else {
			concerned = append(concerned, g)
		}
	}
	l.groups.changed = l.groups.changed || !routine || len(concerned) > 0 || was.Nodes[l.o.Node].Down != cl.Record.Nodes[l.o.Node].Down
	if l.groups.changed {
		l.groups.changed = false
		l.groups.updateSession(cl, l.session)
	}
	seen := claim.Event(claim.Seen{Record: cl.Record})
	down := l.session.Down()
	l.stepper.stepSession(now, seen)
	if l.session.Down() != down { // it counts a group as down from its take, but that may be up already
		l.groups.changed = true
	}
	for _, g := range concerned {
		if l.outOfService != fitness.OutOfService(cl.Record, l.o.Node) || g.o.Reads != "" {
			l.stepper.assess(now, g)
		}
		l.stepper.step(now, g, seen)
		l.stepper.tendDatabase(now, g)
		l.stepper.tendServices(now, g)
	}
	l.groups.observeOthers(cl, was, l.publisher)
	l.outOfService = fitness.OutOfService(cl.Record, l.o.Node)
	l.power.closeForgotten(now)
	l.notifier.CaughtUp()
	l.watchers.wake()
}

// tick wakes every machine whose time has come.
func (l *eventLoop) tick(now time.Duration) {
	if l.session != nil {
		if at, ok := l.session.Wake(); ok && now >= at || !l.session.Registered() {
			l.stepper.stepSession(now, claim.Ticked{})
		}
	}
	l.fencer.ReadAhead(l.stepper.cluster(now), l.groups.wouldFence)
	l.fencer.Awaited().Read(l.stepper.cluster(now), l.groups.wouldFence)
	var batches []*advertBatch
	for _, g := range l.groups.timers.TakeDue(now) {
		if now >= g.wake {
			l.stepper.step(now, g, claim.Ticked{})
		}
		for _, r := range g.routers {
			switch {
			case now < r.wake:
			case r.batch == nil || r.fsm.State() != vrrp.Active:
				l.stepper.route(now, r, vrrp.Ticked{})
			case !slices.Contains(batches, r.batch):
				batches = append(batches, r.batch)
			}
		}
		if now >= g.bursts.Next() {
			l.workers.announcer.Announce(g.o.Name, g.bursts.Take(now))
		}
		if now >= g.fit.startAt {
			g.fit.startAt = never
			l.stepper.assess(now, g)
		}
		l.groups.reschedule(g)
	}
	for _, b := range batches {
		b.send(now, l.stepper.route, l.log)
	}
}

// checkOncePerSecond looks at everything that changes without an event, such as the ledger's health
// and the end of a maintenance.
func (l *eventLoop) checkOncePerSecond(now time.Duration) {
	l.proposer.expireMaintenance(now)
	l.extendStop(now)
	l.power.closeForgotten(now)
	l.power.step(now)
	l.loader.dropLeftovers(now)
	cl := l.stepper.cluster(now)
	if l.dangers.Update(cl, l.groups.summaries(cl), l.log, l.notifier) {
		l.publisher.Hurry() // the other nodes show this node's warnings
	}
	l.groups.proof.update(cl, l.stepper)
	l.groups.freshChecks.Tend(cl, l.fencer, func() { l.groups.changed = true })
	draining := cl.Record.Nodes[cl.Self].Drain.State != ""
	if draining && l.session.Registered() && !l.reload.ending() {
		l.mailbox.Go(l.drains.Check)
	}
	for _, g := range l.groups.all {
		g.noteHolder(l.o.Node, l.nodes)
		if g.lacksLink() || g.o.Member && (draining || g.ineligible.Code == problem.NodeOutOfService) {
			l.stepper.assess(now, g)
		}
		l.stepper.tendDatabase(now, g)
		l.stepper.tendServices(now, g)
	}
	if l.o.Ledger != nil {
		l.ledger.SetHealth(l.o.Ledger.Status().health(), l.log)
	}
	l.reporter.track(now)
	l.preemptor.tend(now)
	l.notifier.Poll(l.stepper.cluster(now), l.groups.eachName, &l.dangers, l.o.Ledger != nil, whyEnded(l.session))
	l.reporter.notifyVerdicts(now)
	l.groups.saveOutages(l.o.Boot, l.workers.files)
	l.watchers.wake()
}

// stop begins a clean shutdown, in which every group is handed over.
func (l *eventLoop) stop(now time.Duration, why string) {
	if l.stepper.stopping {
		return
	}
	l.stopBy = now + l.o.TTL
	l.log.Info("solevip is stopping", "reason", why)
	for _, g := range l.groups.all {
		l.stopBy = max(l.stopBy, now+l.o.TTL+g.o.handOverTime()+g.services.extraStopTime(g.o))
	}
	l.extraStop = extraStopOf(l.groups.all)
	l.stepper.stopGroups(now)
	l.stopBy += time.Duration(len(l.groups.all)/groupsPerSecond) * time.Second
	if l.cycler.Pending() || l.fencer.Tests().Pending() {
		l.stopBy += snapshot.CycleTime + l.fencer.Devices().VerifyTimeout()
	}
	if l.fencer.Tests().Pending() {
		l.stopBy += fencer.TestTime
	}
	if l.o.Stopping != nil {
		l.o.Stopping(l.stopBy - now)
	}
}

// extendStop allows for a unit's longer time-out that was first read during the stop.
func (l *eventLoop) extendStop(now time.Duration) {
	if more := extraStopOf(l.groups.all) - l.extraStop; l.stepper.stopping && more > 0 {
		l.stopBy, l.extraStop = l.stopBy+more, l.extraStop+more
		if l.o.Stopping != nil {
			l.o.Stopping(l.stopBy - now)
		}
	}
}

// failsafeReleaseWait is how much longer a stop waits for the quorum while the other members
// respond. They would fence this node if the quorum came back without its releases.
const failsafeReleaseWait = 10 * time.Second

// mayExit reports whether a stop is over. Once the groups are stopped, their time-outs are not spent
// on waiting for a quorum that may have been shut down already.
func (l *eventLoop) mayExit(now time.Duration) bool {
	if !l.groups.stopped() || !l.stepper.watchdog.Idle() || l.cycler.Pending() || l.fencer.Tests().Pending() {
		l.stoppedAt = 0
		return now >= l.stopBy
	}
	l.stoppedAt = cmp.Or(l.stoppedAt, now)
	cl, until := l.stepper.cluster(now), l.stoppedAt+l.o.TTL
	switch {
	case cl.Renews(cl.Self):
		until = l.stopBy
	case cl.Renewal.Asking:
		until += failsafeReleaseWait
	}
	return l.groups.idle() && !l.voteNeeded(cl) || now >= min(until, l.stopBy)
}

// voteNeeded keeps a stopping voter for up to one beat, until its groups have a new holder. Its exit
// may end the quorum. An unfinished take could then be agreed after the taker was shut down too,
// and only a fence would free the group.
func (l *eventLoop) voteNeeded(cl *snapshot.Cluster) bool {
	if cl.Now >= l.stoppedAt+claim.RenewInterval(l.o.TTL) || !slices.Contains(cl.Health.Voters, cl.Self) {
		return false
	}
	mayTake := func(n snapshot.Node) bool { return !n.Arbiter && n.Name != cl.Self && cl.Renews(n.Name) }
	return slices.ContainsFunc(cl.Nodes, mayTake) && slices.ContainsFunc(l.groups.all, func(g *group) bool {
		entry := cl.Record.Groups[g.o.Name]
		return entry.Holder.IsZero() && entry.Previous == cl.Self
	})
}

// saveReleases leaves the releases that the ledger lacks to this node's next boot.
func (l *eventLoop) saveReleases() {
	var releases []arbiter.Release
	for _, m := range l.groups.protectedMachines {
		if r, owed := m.Unreleased(); owed && !l.session.Mute(r) {
			releases = append(releases, r)
		}
	}
	if err := identity.SaveReleases(l.o.StateDir, releases); err != nil {
		l.log.Warn("could not record that the groups are stopped; this node may be power-cycled after its next boot", "error", err)
	}
}

// groupsPerSecond is how many groups a busy node hands over in a second. A group that is not
// released by the end of a stop costs an outage of a ttl, or a fence.
const groupsPerSecond = 250

// finish takes down the groups that were not handed over in time. It first waits for the kernel's
// queue to end, so that nothing comes up again.
func (l *eventLoop) finish() error {
	l.mailbox.Close()
	var up []string
	for _, g := range l.groups.all {
		if !g.o.Member || g.machine.Idle() {
			continue
		}
		l.log.Warn("solevip is exiting before another node has taken over the group", "group", g.o.Name, "reason", g.machine.View().Reason)
		l.workers.kernel.Wait()
		if !g.leftover { // nothing of a leftover is up
			up = append(up, g.o.Name)
		}
	}
	var errs []error
	if len(up) > 0 {
		errorOf := kernelq.ErrorsOf(l.o.Kernel.Unbind(up...))
		for _, group := range up {
			if err := errorOf(group); err != nil {
				errs = append(errs, fmt.Errorf("taking down the VIPs of %s at shutdown: %w", group, err))
			}
		}
	}
	l.saveReleases()
	l.stepper.watchdog.LogExit()
	l.notifier.Stopped()
	l.log.Info("solevip has stopped")
	return errors.Join(errs...)
}

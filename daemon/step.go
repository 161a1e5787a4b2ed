package daemon

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/daemon/internal/alert"
	"github.com/solevip/solevip/daemon/internal/feeder"
	"github.com/solevip/solevip/daemon/internal/fencer"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/history"
	"github.com/solevip/solevip/daemon/internal/lasterror"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/runner"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vrrp"
)

// stepper hands events to the machines of the session, the groups and their virtual routers, and
// performs their actions. These belong together, because an action of one is an event of another.
type stepper struct {
	o         *Options
	log       *slog.Logger
	mailbox   *mailbox.Mailbox
	workers   workers
	client    *ledger.Client
	ledger    *ledger.Tracker
	fencer    *fencer.Fencer
	session   *claim.Session // nil without a ledger
	groups    *groupTable
	failures  *history.Failures
	publisher *history.Publisher
	notifier  *alert.Notifier // nil without notifications
	watchers  *watchers
	proposer  *proposer

	// This is its own state.
	watchdog *feeder.Feeder // nil without one
	alarms   alert.Alarms
	stopping bool
	fatal    bool // a failed part has caused that stop, so its moves are failovers
}

// cluster copies the state that does not depend on groups. It is cheap enough for every event.
func (s *stepper) cluster(now time.Duration) *snapshot.Cluster {
	cl := s.ledger.Snapshot(now)
	cl.Paths = s.fencer.Paths()
	return cl
}

// startWatchdog creates the feeder. It must follow the sweep, which decides what is inherited.
func (s *stepper) startWatchdog() {
	if s.o.Watchdog != nil && s.session != nil {
		machine := claim.NewWatchdog(s.o.TTL, s.o.WatchdogTimeout, s.groups.inheritedUntil())
		s.watchdog = feeder.New(machine, s.o.Watchdog, s.groups.protectedMachines, s.mailbox, s.log, s.watchers.wake)
	}
}

// startGroup gives a group's machines their first events.
func (s *stepper) startGroup(now time.Duration, g *group) {
	if g.keeper != nil {
		s.mailbox.Go(g.keeper.Run)
	}
	if g.o.Member {
		s.startRunner(now, g)
	}
	s.inheritHooks(now, g)
	s.assess(now, g)
	if g.ineligible.IsZero() {
		s.routeAll(now, g, vrrp.Started{})
	}
	if in := g.inherited(); in != nil {
		s.log.Info("keeping the VIPs that the previous daemon left up", "group", g.o.Name, "epoch", in.Epoch)
		s.routeAll(now, g, vrrp.Granted{})
		g.bursts.Resume(now)
		if g.o.Protection == arbiter.ProtectVRRP {
			for _, r := range g.routers {
				r.wants = true
			}
			s.step(now, g, claim.Wanted{Up: true, Why: "the previous daemon was the active router"})
		}
	}
	s.step(now, g, g.services.inspected())
}

// stopGroups makes every group begin its hand-over. No group is claimed afterwards.
func (s *stepper) stopGroups(now time.Duration) {
	s.stopping = true
	for _, g := range s.groups.all {
		s.routeAll(now, g, vrrp.Stopped{})
		s.step(now, g, claim.Wanted{Cause: problem.Problem{Code: problem.ReasonDaemonStopping, What: "solevip on " + s.o.Node + " is stopping"}})
	}
}

// stepSession hands an event to the session, and proposes its commands.
func (s *stepper) stepSession(now time.Duration, e claim.Event) {
	was := s.session.End()
	for _, a := range s.session.Step(now, e) {
		s.proposer.propose(a.(claim.Propose).Command, func(now time.Duration, p claim.Proposed) {
			if _, renewal := p.Command.(arbiter.Renew); renewal {
				s.o.Observer.Renewal(outcomeOfRenewal(p.Err), now-p.Sent)
			}
			switch release, late := p.Command.(arbiter.Release); {
			case p.Err != nil:
				s.log.Debug("could not update the cluster state", "command", p.Command, "error", p.Err)
			case late:
				s.log.Info("recorded in the cluster state that the group was stopped before this node's last shutdown", "group", release.Group)
			default:
				s.renewed(now, p)
			}
			s.stepSession(now, p)
		})
	}
	if end := s.session.End(); end != was {
		s.log.Error("this node can no longer hold or take over groups",
			"reason", end, "ended", string(s.session.WhyEnded().Code))
		if s.session.Copied() {
			s.o.disown(s.log)
		}
		for _, g := range s.groups.all {
			if g.protected() {
				s.step(now, g, claim.Wanted{Cause: s.session.WhyEnded()})
			}
		}
	}
}

// whyEnded is why a boot may do nothing more. It is zero while it may, and without a session.
func whyEnded(s *claim.Session) api.Problem {
	if s == nil {
		return api.Problem{}
	}
	return s.WhyEnded()
}

// renewed hands a committed beat or registration to every machine.
func (s *stepper) renewed(now time.Duration, p claim.Proposed) {
	if r, ok := p.Command.(arbiter.Register); ok {
		s.log.Info("registered with the cluster", "boot", r.Boot.String())
	}
	renewal := claim.Renewed{Sent: p.Sent, Record: p.Record}
	s.session.SetSuccessors(s.ledger.Failsafe().RenewedFor(renewal, successorsOf(s.o, s.groups, p.Record)))
	s.extend(now, renewal)
}

// extend hands a renewal of the lease to the protected groups and the watchdog.
func (s *stepper) extend(now time.Duration, renewal claim.Event) {
	for _, g := range s.groups.all {
		if g.protected() {
			s.step(now, g, renewal)
		}
	}
	s.watchdog.Step(now, renewal)
}

// step hands events to a group's machine, and performs its actions. It reports only the state after
// the last event.
func (s *stepper) step(now time.Duration, g *group, events ...claim.Event) {
	if !g.o.Member {
		return
	}
	g.events = append(g.events, events...)
	if g.stepping {
		return
	}
	g.stepping = true
	if g.behind && len(g.events) > 0 {
		g.behind = false
		g.machine.CatchUp(now, s.ledger.Record())
	}
	for i := 0; i < len(g.events); i++ { // more may come meanwhile
		for _, a := range g.machine.Step(now, g.events[i]) {
			s.perform(now, g, a)
		}
	}
	clear(g.events)
	g.stepping, g.events = false, g.events[:0]
	g.wake = never
	if at, ok := g.machine.Wake(); ok {
		g.wake = at
	}
	s.groups.reschedule(g)
	s.watchdog.GroupStepped()
	s.informRunner(now, g)
	if g.tasks.postDue {
		s.runPost(now, g)
	}
	cl := s.cluster(now)
	start, stop := g.machine.Failures()
	if s.failures.Set(g.o.Name, lasterror.Last{Start: cmp.Or(start, g.services.state.FailedStart), Stop: stop}) {
		s.publisher.Hurry()
		s.watchers.wake()
	}
	ended := g.observe(cl, s.publisher)
	if g.report(cl, s.workers.files, s.log) {
		s.groups.changed = true
		s.watchers.wake()
		if len(g.o.Services) > 0 { // their report includes the addresses
			s.publisher.Hurry()
		}
	}
	g.log.Stepped(cl, &g.last, g.serves(now), ended)
	for _, r := range g.routers {
		r.logUnheard(cl, s.log)
	}
	if !s.stopping && !g.leftover { // a stopping daemon notifies only of its stop
		s.notifier.Stepped(cl, g.o.Name, &g.last, g.ineligible,
			func() []snapshot.Router { return g.routerSnapshots(now) })
	}
	s.notifier.Changed(g.o.Name, ended)
}

// assess asks package fitness whether this node may hold a group, and withdraws from it or rejoins.
// It also applies the checks' weights to the node's priorities.
func (s *stepper) assess(now time.Duration, g *group) {
	cl, facts := s.cluster(now), g.fitnessFacts(now)
	facts.Drained = fitness.Drained(cl, g.o.Name, g.static)
	if g.o.Reads != "" {
		facts.Readers = fitness.ForReaders(cl, g.snapshot(cl), s.groups.snapshotOf(cl, g.o.Reads))
	}
	for i, r := range g.routers {
		base := g.o.Instances[i].Router.Priority
		if p := health.Priority(base, facts.Checks.Delta); base != vrrp.PriorityOwner && p != r.fsm.Priority() {
			s.log.Info("VRRP priority changed", "group", g.o.Name, "vrid", r.fsm.VRID(), "was", r.fsm.Priority(), "is", p)
			s.route(now, r, vrrp.Reprioritised{Priority: p})
		}
	}
	ineligible := fitness.Assess(cl, facts)
	weighed := g.protected() && g.failback.weigh(now, g, ineligible.IsZero())
	if failed := fitness.FailedChecks(g.countedChecks()); !slices.Equal(failed, g.fit.failed) {
		g.fit.failed, s.groups.changed = failed, true
	}
	s.groups.changed = s.groups.changed || weighed || ineligible.What != g.ineligible.What
	switch {
	case s.stopping:
	case !ineligible.IsZero() && g.ineligible.What != ineligible.What:
		g.ineligible = ineligible
		s.routeAll(now, g, vrrp.Stopped{}) // an orderly hand-over, as at a stop
		s.step(now, g, claim.Wanted{Cause: ineligible})
	case ineligible.IsZero():
		g.fit.wasFit = true
		if g.ineligible.IsZero() {
			return
		}
		if g.ineligible.Code != problem.ReasonChecksPending {
			s.log.Info("this node is healthy again, and is no longer excluded from failover", "group", g.o.Name)
		}
		g.ineligible, g.db.awaitsStandby = api.Problem{}, false
		s.step(now, g, g.rejoinEvents(now, !whyEnded(s.session).IsZero())...)
		for _, r := range g.routers {
			if !r.deaf && r.linkErr == nil {
				s.route(now, r, vrrp.Started{})
			}
		}
	}
}

// startRunner creates a group's runner. It must follow the sweep, which decides what is inherited.
func (s *stepper) startRunner(now time.Duration, g *group) {
	g.services.begin(now, s.o, g.o, g.inherited(), s.log, func(is runner.State) {
		s.mailbox.Post(func(now time.Duration) { s.runnerChanged(now, g, is) })
	})
	if len(g.services.state.Items) > 0 {
		s.groups.changed = true // the registration reports the probe
		s.mailbox.Go(g.services.runner.Watch)
	}
}

// runnerChanged takes the new state of a group's list.
func (s *stepper) runnerChanged(now time.Duration, g *group, is runner.State) {
	for _, name := range g.services.update(is) {
		s.alarm(g, api.Problem{
			Code: problem.ServiceStray, Device: name, What: name + " was found running on " + s.o.Node + ", which did not hold the group",
			Remedy: "find out what started it there",
		})
	}
	s.groups.changed = true
	s.publisher.Hurry()
	s.watchers.wake()
	s.assess(now, g)
	s.step(now, g, g.services.inspected())
}

// tendServices follows a maintenance, and ends the rest of a node whose service has failed.
func (s *stepper) tendServices(now time.Duration, g *group) {
	if !g.services.watched {
		return
	}
	cl, sv := s.cluster(now), &g.services
	if passive := s.proposer.maintenance.Snapshot().Active(now) || !cl.Known && now < sv.informedBy; passive != sv.passive {
		sv.passive = passive
		s.assess(now, g)
	}
	s.informRunner(now, g)
	if failed := sv.rest.why != "" || len(slices.Collect(g.failedChecks)) > 0; !failed || !g.machine.Stopped() {
		sv.rest.since = now
	} else if sv.rest.end(now, s.othersServe(cl, g)) {
		g.endRestOfChecks()
		s.assess(now, g)
	}
}

// othersServe reports whether another member has a group, or can be expected to bring it up.
func (s *stepper) othersServe(cl *snapshot.Cluster, g *group) bool {
	if !g.protected() {
		return g.advertised(cl.Now, g.services.rest.since)
	}
	if holder := g.last.Group.Holder.Node; cl.Record.Up(g.o.Name) && !cl.Silent(holder) && cl.Record.Nodes[holder].WhyIneligible(g.o.Name) == "" {
		return true
	}
	failures := s.failures.Snapshot(cl)
	return slices.ContainsFunc(fitness.Successors(cl, g.snapshot(cl)), func(node string) bool { return failures[node][g.o.Name].Start.IsZero() })
}

// tendDatabase passes the ledger's state to a group's keeper, and the server's state to its
// machine.
func (s *stepper) tendDatabase(now time.Duration, g *group) {
	if r := s.ledger.Record(); !g.hasDatabase(r.Groups[g.nameIn(r)].Data) {
		return
	}
	cl := s.cluster(now)
	is := g.snapshot(cl)
	facts, entry := status.DatabaseCase(cl, is), cl.Record.Groups[is.LedgerName]
	g.db.proof.Note(now, facts)
	_, stalled := g.db.proof.Stalled()
	// A server that refuses only solevip's account may well serve its clients.
	stalled = stalled && entry.Data.Primary != "" && !facts.Side(entry.Holder.Node).LockedOut
	g.stopwatch.Stalls(now, stalled, stalled && facts.Side(entry.Holder.Node).Up)
	if g.keeper == nil {
		return
	}
	if r := is.Server.Report; r.Serves && entry.Data.Primary == cl.Self && !entry.Data.IsDetached() {
		crashed := !r.Up && r.Process == dbstate.ProcessGone && !r.Stop.Ordered
		s.notifier.Changed(g.o.Name, s.publisher.Restarted(cl, &g.stopwatch, g.o.Name, crashed, r.Up && r.Writable))
	}
	g.keeper.Tell(keeperInput(cl, is, g.o.Database.Peers))
	g.removeMissed(s.o.RunDir)
	g.saveWait(s.o.RunDir, s.log)
	g.saveClients(s.o.RunDir, s.log)
	status.TrackServer(&g.db.tracker, cl, is, g.keeper.Report())
	s.groups.changed = true // its facts may have changed
	if r := g.keeper.Report(); r.RunID != g.db.incarnation {
		g.db.incarnation = r.RunID
		s.step(now, g, claim.Served{RunID: r.RunID})
	}
	if start, _ := g.machine.Failures(); start.Step == problem.StepOpen && status.DatabaseCase(cl, is).Replicates(cl.Self) {
		s.step(now, g, claim.Replicating{})
	}
	s.assess(now, g)
}

// forceClaim lets a group be claimed for a limited time although another host has its addresses.
func (s *stepper) forceClaim(now time.Duration, name string, limit time.Duration) (forced bool) {
	g := s.groups.byName[name]
	if g == nil || !g.snapshot(s.cluster(now)).HeldOffByConflict() {
		return false
	}
	s.log.Warn("an operator forces the takeover although another host has the VIP", "group", name, "strangers", fmt.Sprint(g.machine.AddressConflicts()))
	s.step(now, g, claim.Insisted{Until: now + limit})
	return true
}

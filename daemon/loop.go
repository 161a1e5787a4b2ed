package daemon

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/alert"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/daemon/internal/sysclock"
	"github.com/solevip/solevip/health"
	"github.com/solevip/solevip/internal/lasterror"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/proof"
	"github.com/solevip/solevip/vrrp"
)

// never is the time of a timer that is not set.
const never = sysclock.Never

// pollInterval is how often the loop looks at state that changes without an event.
const pollInterval = time.Second

// loop is the one goroutine that owns the machines. Each turn handles the inbox first, then the
// newest record, and then the timers.
func (d *Daemon) loop(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	stop, check := ctx.Done(), time.Duration(0)
	for {
		select {
		case f := <-d.mailbox.Inbox():
			f(d.o.Clock())
			d.mailbox.Drain(d.o.Clock)
		case <-timer.C:
		case <-stop:
			stop = nil
			d.stop(d.o.Clock(), context.Cause(ctx).Error())
		}
		now := d.o.Clock()
		d.deliver(now)
		if now >= check {
			check = now + pollInterval
			d.checkOncePerSecond(now)
		}
		d.tick(now)
		if d.groups.changed && d.session != nil {
			d.groups.changed = false
			if d.groups.updateSession(d.cluster(now), d.session) { // the next beat carries the news
				d.stepSession(now, claim.Ticked{})
			}
		}
		if at := d.o.Clock(); d.watchdog.Tend(at, d.session, d.process.stopping) {
			d.stepSession(at, claim.Ticked{})
		}
		if d.workers.kernel != nil {
			d.workers.kernel.Flush()
		}
		d.reportReady()
		d.publish(now)
		if d.mayLeave(now) || d.process.stopping && (d.groups.idle() && d.watchdog.Idle() && !d.cycler.Pending() || now >= d.process.stopBy) {
			return
		}
		timer.Reset(d.untilNext(now))
	}
}

// untilNext is how long the loop may sleep.
func (d *Daemon) untilNext(now time.Duration) time.Duration {
	next := min(now+pollInterval, d.groups.timers.Next(), d.fencer.NextReadAhead(d.cluster(now)), d.watchdog.Wake())
	if d.process.stopping {
		next = min(next, d.process.stopBy)
	}
	if d.process.trialEnds > now {
		next = min(next, d.process.trialEnds)
	}
	if d.session != nil {
		if at, ok := d.session.Wake(); ok {
			next = min(next, at)
		}
	}
	return max(next-now, 0)
}

// learn stores a record. The machines get only the newest one of a turn, from deliver.
func (d *Daemon) learn(now time.Duration, r arbiter.Record) {
	if !d.ledger.Learn(now, r) {
		return
	}
	d.client.SetNewest(r)
	if d.maintenance.See(now, r.Maintenance, d.log) {
		d.notifier.Maintenance(d.o.Node, r.Maintenance)
	}
	d.notifier.Fences(r)
}

// deliver hands the newest record to the machines that it may concern. The others catch up before
// their next step.
func (d *Daemon) deliver(now time.Duration) {
	was, isNew := d.ledger.Deliver()
	if !isNew || d.session == nil {
		return
	}
	cl := d.cluster(now)
	routine := claim.Routine(was, cl.Record)
	var concerned []*group
	for _, g := range d.groups.all {
		if routine && g.maySkip(cl.Record) {
			g.behind = true
		} else {
			concerned = append(concerned, g)
		}
	}
	d.groups.changed = d.groups.changed || !routine || len(concerned) > 0 || was.Nodes[d.o.Node].Down != cl.Record.Nodes[d.o.Node].Down
	if d.groups.changed {
		d.groups.changed = false
		d.groups.updateSession(cl, d.session)
	}
	seen := claim.Event(claim.Seen{Record: cl.Record})
	d.stepSession(now, seen)
	for _, g := range concerned {
		if d.standby != fitness.Standby(cl.Record, d.o.Node) || g.o.Reads != "" {
			d.assess(now, g)
		}
		d.step(now, g, seen)
		d.tendDatabase(now, g)
	}
	d.groups.observeOthers(cl, was, d.publisher)
	d.standby = fitness.Standby(cl.Record, d.o.Node)
	d.closeForgotten(now)
	d.notifier.CaughtUp()
	d.watchers.wake()
}

// tick wakes every machine whose time has come.
func (d *Daemon) tick(now time.Duration) {
	if d.session != nil {
		if at, ok := d.session.Wake(); ok && now >= at || !d.session.Registered() {
			d.stepSession(now, claim.Ticked{})
		}
	}
	d.fencer.ReadAhead(d.cluster(now), d.groups.wouldFence)
	var batches []*advertBatch
	for _, g := range d.groups.timers.TakeDue(now) {
		if now >= g.wake {
			d.step(now, g, claim.Ticked{})
		}
		for _, r := range g.routers {
			switch {
			case now < r.wake:
			case r.batch == nil || r.fsm.State() != vrrp.Active:
				d.route(now, r, vrrp.Ticked{})
			case !slices.Contains(batches, r.batch):
				batches = append(batches, r.batch)
			}
		}
		if now >= g.bursts.Next() {
			d.workers.announcer.Announce(g.o.Name, g.bursts.Take(now))
		}
		if now >= g.fit.startAt {
			g.fit.startAt = never
			d.assess(now, g)
		}
		d.groups.reschedule(g)
	}
	for _, b := range batches {
		b.send(now, d.route, d.log)
	}
}

// checkOncePerSecond looks at everything that changes without an event, such as the ledger's health
// and the end of a maintenance.
func (d *Daemon) checkOncePerSecond(now time.Duration) {
	if end, due := d.maintenance.Expire(now, d.o.Node); due {
		d.propose(end, func(time.Duration, claim.Proposed) { d.maintenance.Answered() })
	}
	d.closeForgotten(now)
	d.tendCycles(now)
	d.dropLeftovers(now)
	cl := d.cluster(now)
	d.dangers.Update(cl, d.groups.summaries(cl), d.log, d.notifier)
	for _, g := range d.groups.all {
		g.noteHolder(d.o.Node, d.nodes)
		if g.lacksLink() {
			d.assess(now, g)
		}
		d.tendDatabase(now, g)
	}
	if d.o.Ledger != nil {
		d.ledger.SetHealth(d.o.Ledger.Status().health(), d.log)
	}
	d.notifier.Poll(d.cluster(now), d.groups.eachName, &d.dangers, d.o.Ledger != nil, whyEnded(d.session))
	if d.notifier.VerdictsDue(now) && !d.process.stopping && d.process.leaving == nil {
		d.notifier.Verdicts(d.snapshot(now), d.workers.files)
	}
	d.watchers.wake()
}

// stepSession hands an event to the session, and proposes its commands.
func (d *Daemon) stepSession(now time.Duration, e claim.Event) {
	was := d.session.End()
	for _, a := range d.session.Step(now, e) {
		d.propose(a.(claim.Propose).Command, func(now time.Duration, p claim.Proposed) {
			if _, beat := p.Command.(arbiter.Beat); beat {
				d.o.Observer.Beat(outcomeOfBeat(p.Err), now-p.Sent)
			}
			if p.Err != nil {
				d.log.Debug("not agreed", "command", p.Command, "error", p.Err)
			} else {
				d.renewed(now, p)
			}
			d.stepSession(now, p)
		})
	}
	if end := d.session.End(); end != was {
		d.log.Error("this node has stopped holding and claiming groups", "reason", end)
		if d.session.Copied() {
			d.o.disown(d.log)
		}
		for _, g := range d.groups.all {
			if g.protected() {
				d.step(now, g, claim.Wanted{Cause: d.session.WhyEnded()})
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
func (d *Daemon) renewed(now time.Duration, p claim.Proposed) {
	if r, ok := p.Command.(arbiter.Register); ok {
		d.log.Info("registered", "boot", r.Boot.String())
	}
	renewal := claim.Event(claim.Renewed{Sent: p.Sent, Record: p.Record})
	for _, g := range d.groups.all {
		if g.protected() {
			d.step(now, g, renewal)
		}
	}
	d.watchdog.Step(now, claim.Renewed{Sent: p.Sent, Record: p.Record})
}

// step hands events to a group's machine, and performs its actions. It reports only the state after
// the last event.
func (d *Daemon) step(now time.Duration, g *group, events ...claim.Event) {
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
		g.machine.CatchUp(now, d.ledger.Record())
	}
	for i := 0; i < len(g.events); i++ { // more may come meanwhile
		for _, a := range g.machine.Step(now, g.events[i]) {
			d.perform(now, g, a)
		}
	}
	clear(g.events)
	g.stepping, g.events = false, g.events[:0]
	g.wake = never
	if at, ok := g.machine.Wake(); ok {
		g.wake = at
	}
	d.groups.reschedule(g)
	d.watchdog.GroupStepped()
	cl := d.cluster(now)
	start, stop := g.machine.Failures()
	if d.failures.Set(g.o.Name, lasterror.Last{Start: start, Stop: stop}) {
		d.publisher.Hurry()
		d.watchers.wake()
	}
	g.observe(cl, d.publisher)
	if g.report(cl, d.workers.files, d.log) {
		d.groups.changed = true
		d.watchers.wake()
	}
	if !d.process.stopping && !g.leftover { // a stopping daemon notifies only of its stop
		d.notifier.Stepped(cl, g.o.Name, &g.last, g.unfit, func() []snapshot.Router { return g.routerSnapshots(now) })
	}
}

// assess asks package fitness whether this node may hold a group, and withdraws from it or rejoins.
// It also applies the checks' weights to the virtual routers' priorities.
func (d *Daemon) assess(now time.Duration, g *group) {
	cl, facts := d.cluster(now), g.fitnessFacts(now)
	if g.o.Reads != "" {
		facts.Readers = fitness.ForReaders(cl, g.snapshot(cl), d.groups.snapshotOf(cl, g.o.Reads))
	}
	for i, r := range g.routers {
		base := g.o.Instances[i].Router.Priority
		if p := health.Priority(base, facts.Checks.Delta); base != vrrp.PriorityOwner && p != r.fsm.Priority() {
			d.log.Info("priority", "group", g.o.Name, "vrid", r.fsm.VRID(), "was", r.fsm.Priority(), "is", p)
			d.route(now, r, vrrp.Reprioritised{Priority: p})
		}
	}
	unfit := fitness.Assess(cl, facts)
	d.groups.changed = d.groups.changed || unfit.What != g.unfit.What
	switch {
	case d.process.stopping:
	case !unfit.IsZero() && g.unfit.What != unfit.What:
		g.unfit = unfit
		d.routeAll(now, g, vrrp.Stopped{}) // an orderly hand-over, as at a stop
		d.step(now, g, claim.Wanted{Cause: unfit})
	case unfit.IsZero():
		g.fit.wasFit = true
		if g.unfit.IsZero() {
			return
		}
		g.unfit, g.db.awaitsPartner = api.Problem{}, false
		d.log.Info("this node may hold the group again", "group", g.o.Name)
		d.step(now, g, g.rejoinEvents(now, !whyEnded(d.session).IsZero())...)
		for _, r := range g.routers {
			if !r.deaf && r.linkErr == nil {
				d.route(now, r, vrrp.Started{})
			}
		}
	}
}

// tendDatabase passes the ledger's state to a group's keeper, and the server's state to its
// machine.
func (d *Daemon) tendDatabase(now time.Duration, g *group) {
	if r := d.ledger.Record(); !g.hasDatabase(r.Groups[g.nameIn(r)].Data) {
		return
	}
	cl := d.cluster(now)
	is := g.snapshot(cl)
	g.db.proof.Note(now, status.DatabaseCase(cl, is))
	if g.keeper == nil {
		return
	}
	if in := cl.Record.Groups[is.LedgerName]; in.Data.Partner != "" || in.Holder.IsZero() {
		g.db.aloneSince = never - proof.PairingTime
	} else {
		g.db.aloneSince = min(g.db.aloneSince, now)
	}
	g.keeper.Tell(keeperInput(cl, is, g.o.Database.Peers))
	g.saveMissed(d.o.RunDir, cl.Record.Sealed(), d.log)
	g.db.downAt = alert.ServerDownAt(g.db.downAt, now, g.keeper.Report())
	d.groups.changed = true // its facts may have changed
	if r := g.keeper.Report(); r.Life != g.db.incarnation {
		g.db.incarnation = r.Life
		d.step(now, g, claim.Served{Life: r.Life})
	}
	d.assess(now, g)
}

// heard gives an advert to its virtual router.
func (d *Daemon) heard(now time.Duration, r *router, h vrrp.Heard) {
	if !r.fsm.Takes(h) { // such an advert does not show an active router
		d.route(now, r, h)
		return
	}
	if h.Advert.Priority == vrrp.PriorityReleased {
		r.active = snapshot.Peer{}
	} else {
		r.active = snapshot.Peer{Name: snapshot.SenderName(d.nodes, h.From), Priority: h.Advert.Priority}
	}
	was, priority := r.fsm.State(), r.fsm.Priority()
	d.route(now, r, h)
	r.noteSender(h.From, now)
	switch {
	case h.Advert.Priority == vrrp.PriorityReleased || was != vrrp.Active:
	case r.fsm.State() == vrrp.Active:
		// In a protected group the virtual router raises the alarm.
		if other := snapshot.SenderName(d.nodes, h.From); r.group.contest(now, other, d.log) && !r.group.protected() {
			d.alarm(r.group, api.Problem{
				Code: problem.TwoActive, What: other + " was active at the same time, and " + d.o.Node + " stays active",
				Remedy: "find out why adverts were lost", Command: problem.Solevip("doctor"), RunOn: d.o.Node,
			})
		}
		d.groups.reschedule(r.group)
	case r.fsm.Outranked(h):
		// Otherwise this router was paused, and lets the other one go on at a lower priority. A last advert
		// would make that one yield.
		r.sendLastAdvert(now, priority, d.log)
	}
}

// linkChanged passes a link's state to its virtual routers. Silence on a broken link means nothing,
// so a backup stops, and listens anew afterwards. An active router waits, because a restarted
// network is back in a moment.
func (d *Daemon) linkChanged(now time.Duration, link Link, source netip.Addr, err error) {
	for _, g := range d.groups.all {
		for _, r := range g.routers {
			if r.link != link {
				continue
			}
			was := r.linkErr
			r.linkErr = err
			switch {
			case err == nil && was == nil:
				d.route(now, r, vrrp.Readdressed{Address: source})
			case err == nil:
				d.log.Info("adverts are sent and heard", "group", g.o.Name, "vrid", r.fsm.VRID(), "from", source)
				d.route(now, r, vrrp.Readdressed{Address: source})
				if g.unfit.IsZero() && !d.process.stopping {
					d.route(now, r, vrrp.Started{})
				}
			case was == nil:
				r.linkErrAt = now
				d.log.Warn("adverts are neither sent nor heard", "group", g.o.Name, "vrid", r.fsm.VRID(), "error", err)
				if r.fsm.State() != vrrp.Active {
					d.route(now, r, vrrp.Stopped{})
				}
			}
			d.assess(now, g)
		}
	}
	d.watchers.wake()
}

// linkFailed handles a socket that receives nothing any more. A group that VRRP alone decides must
// not mistake that silence for a dead peer.
func (d *Daemon) linkFailed(now time.Duration, link Link, err error) {
	for _, g := range d.groups.all {
		for _, r := range g.routers {
			if r.link != link {
				continue
			}
			d.alarm(g, api.Problem{
				Code: problem.AdvertSocket, What: fmt.Sprintf("adverts for virtual router %d are not heard any more on %s (%v)", r.fsm.VRID(), d.o.Node, err),
				Remedy: "to reopen the socket", Command: problem.Solevip("reload"), RunOn: d.o.Node,
			})
			r.deaf = true
			if g.o.Protection == arbiter.ProtectVRRP {
				d.route(now, r, vrrp.Stopped{})
			}
		}
	}
}

// surveyed posts the result of a network survey to the loop.
func (d *Daemon) surveyed(moved []string, unreachable map[string][]api.Problem) {
	d.mailbox.Post(func(now time.Duration) {
		for _, name := range moved {
			if g := d.groups.byName[name]; g != nil && g.machine.View().Up {
				d.log.Info("announcing the addresses again: their interface changed, or the gateway has not learnt where they are", "group", name)
				g.bursts.Start(now)
				d.groups.reschedule(g)
			}
		}
		for _, g := range d.groups.all {
			g.unreachable = unreachable[g.o.Name]
		}
	})
}

// publish proposes this node's new findings and history.
func (d *Daemon) publish(now time.Duration) {
	if d.session == nil || !d.session.Registered() || !d.publisher.Due(d.cluster(now)) {
		return
	}
	snap := d.snapshot(now)
	if c, ok := d.publisher.Command(snap.Cluster, status.Findings(snap, d.local(now))); ok {
		d.propose(c, func(_ time.Duration, p claim.Proposed) { d.publisher.Answered(p.Err) })
	}
}

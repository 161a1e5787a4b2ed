package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/kernelq"
	"github.com/solevip/solevip/daemon/internal/sysclock"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vrrp"
)

// loop is the one goroutine that owns the machines. What it was told comes first, then the newest
// record, then what time alone brings.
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
			check = now + lookPause
			d.checkOncePerSecond(now)
		}
		d.tick(now)
		if d.moved && d.session != nil {
			d.moved = false
			if d.view(now).tell(d.session) { // the next beat says so
				d.stepSession(now, claim.Ticked{})
			}
		}
		d.tendWatchdog(d.o.Clock())
		if d.kernel != nil {
			d.kernel.Flush()
		}
		d.reportReady()
		d.publish(now)
		if d.mayLeave(now) || d.stopping && (d.idle() && d.watchdog.idle() && !d.cycler.Pending() || now >= d.stopBy) {
			return
		}
		timer.Reset(d.untilNext(now))
	}
}

// learn notes a record; deliver hands the newest one on.
func (d *Daemon) learn(now time.Duration, r arbiter.Record) {
	if !d.ledger.learn(now, r) {
		return
	}
	d.client.seen.Store(&r)
	if d.maintenance.see(now, r.Maintenance, d.log) {
		d.notices.maintenance(d.o.Node, r.Maintenance)
	}
	d.notices.ledger(r)
}

func (d *Daemon) deliver(now time.Duration) {
	if !d.undelivered || d.session == nil {
		return
	}
	d.undelivered = false
	was := d.delivered
	d.delivered = d.record
	routine := claim.Routine(was, d.record)
	var concerned []*group
	for _, g := range d.groups {
		if routine && g.maySkip(d.record) {
			g.behind = true
		} else {
			concerned = append(concerned, g)
		}
	}
	d.moved = d.moved || !routine || len(concerned) > 0 || was.Nodes[d.o.Node].Down != d.record.Nodes[d.o.Node].Down
	if d.moved {
		d.moved = false
		d.view(now).tell(d.session)
	}
	seen := claim.Event(claim.Seen{Record: d.record})
	d.stepSession(now, seen)
	for _, g := range concerned {
		if d.stoodBy != standbyOf(d.record, d.o.Node) || g.o.Reads != "" {
			d.assess(now, g)
		}
		d.step(now, g, seen)
		d.tendDatabase(now, g)
	}
	d.publisher.watch(d.view(now), was)
	d.stoodBy = standbyOf(d.record, d.o.Node)
	d.closeForgotten(now)
	d.notices.delivered()
	d.watchers.wake()
}

// tick wakes every machine whose time has come.
func (d *Daemon) tick(now time.Duration) {
	if d.session != nil {
		if at, ok := d.session.Wake(); ok && now >= at || !d.session.Registered() {
			d.stepSession(now, claim.Ticked{})
		}
	}
	d.early.start(d.view(now), d.mailbox.Go)
	var batches []*advertBatch
	for _, g := range d.timers.TakeDue(now) {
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
			d.announcer.Announce(g.o.Name, g.bursts.Take(now))
		}
		if now >= g.begins {
			g.begins = never
			d.assess(now, g)
		}
		d.reschedule(g)
	}
	for _, b := range batches {
		b.send(now, d.route, d.log)
	}
}

// lookPause is how often the loop looks at what changes without telling it.
const lookPause = time.Second

// checkOncePerSecond notices that the ledger was lost or came back, and that alarms have ended.
func (d *Daemon) checkOncePerSecond(now time.Duration) {
	if m := &d.maintenance; m.overdue(now) {
		m.ending = true
		end := arbiter.Maintain{Node: d.o.Node, Seen: m.Serial, Operator: "the end of its time"}
		d.propose(end, func(time.Duration, claim.Proposed) { m.ending = false })
	}
	d.closeForgotten(now)
	d.tendCycles(now)
	d.dropLeftovers(now)
	d.uncleared = d.view(now).dangers().report(d.uncleared, d.log, d.notices)
	for _, g := range d.groups {
		g.noteHolder(d.o.Node, d.o.Nodes)
		if g.lacksLink() {
			d.assess(now, g)
		}
		d.tendDatabase(now, g)
	}
	if d.o.Ledger != nil {
		d.ledger.note(d.o.Ledger.Status(), d.log)
	}
	d.notices.state(d.view(now))
	d.notifyVerdicts(now)
	d.watchers.wake()
}

// never is a wake-up that does not come.
const never = sysclock.Never

// untilNext is how long the loop may sleep.
func (d *Daemon) untilNext(now time.Duration) time.Duration {
	next := min(now+lookPause, d.timers.Next(), d.early.next(d.view(now)))
	if d.stopping {
		next = min(next, d.stopBy)
	}
	if d.trialEnds > now {
		next = min(next, d.trialEnds)
	}
	if d.session != nil {
		if at, ok := d.session.Wake(); ok {
			next = min(next, at)
		}
	}
	if d.watchdog != nil {
		if at, ok := d.watchdog.Wake(); ok {
			next = min(next, at)
		}
	}
	return max(next-now, 0)
}

// stepSession lets the session decide and proposes what it says.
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
		for _, g := range d.groups {
			if g.protected() {
				d.step(now, g, claim.Wanted{Cause: d.session.WhyEnded()})
			}
		}
	}
}

// renewed hands a committed beat or registration to every machine.
func (d *Daemon) renewed(now time.Duration, p claim.Proposed) {
	if r, ok := p.Command.(arbiter.Register); ok {
		d.log.Info("registered", "boot", r.Boot.String())
	}
	renewal := claim.Event(claim.Renewed{Sent: p.Sent, Record: p.Record})
	for _, g := range d.groups {
		if g.protected() {
			d.step(now, g, renewal)
		}
	}
	d.stepWatchdog(now, claim.Renewed{Sent: p.Sent, Record: p.Record})
}

// propose asks the ledger beside the loop. The clock is read before the command is sent: a grant
// counts from there.
func (d *Daemon) propose(c arbiter.Command, done func(time.Duration, claim.Proposed)) {
	d.session.Made(c)
	mute := d.session.Mute(c)
	d.mailbox.Go(func(ctx context.Context) {
		limit := d.o.timeoutOf(c)
		ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the ledger did not answer within %v", limit))
		defer cancel()
		sent := d.o.Clock()
		r, err := arbiter.Record{}, errMute
		if !mute {
			r, err = d.o.Ledger.Propose(ctx, stamp(c))
		}
		d.mailbox.Post(func(now time.Duration) {
			d.session.Answered(c)
			if err == nil {
				d.shared.Outage.Agreed(now, sent, d.o.TTL, connectionOf(d.o.Ledger))
			}
			if r.Index > 0 { // an answer came
				d.learn(now, r)
			}
			done(now, claim.Proposed{Command: c, Sent: sent, Record: r, Err: err})
		})
	})
}

// start begins every machine.
func (d *Daemon) start(now time.Duration) {
	if d.session != nil {
		d.session.Anew = d.former == nil && len(d.inherited()) == 0
	}
	if d.o.Watchdog != nil && d.session != nil {
		d.watchdog = newWatchdog(&d.o, d.groups)
	}
	if ends, waits := d.unrenewed(); d.o.Trial && waits {
		d.trialEnds = now + (ends-d.o.Margin-now)/2 // the rest is for the former file
	}
	for _, g := range d.groups {
		if g.o.StartDelay > 0 && g.o.Member && d.former == nil {
			g.begins = now + g.o.StartDelay
		}
		if g.keeper != nil {
			d.mailbox.Go(g.keeper.Run)
		}
		d.inheritHooks(now, g)
		d.assess(now, g)
		if g.unfit == "" {
			d.routeAll(now, g, vrrp.Started{})
		}
		if in := g.in(); in != nil {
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

// stop begins the clean end: every group is handed over.
func (d *Daemon) stop(now time.Duration, why string) {
	if d.stopping {
		return
	}
	d.stopping = true
	d.stopBy = now + d.o.TTL
	d.log.Info("stopping", "reason", why)
	for _, g := range d.groups {
		d.stopBy = max(d.stopBy, now+d.o.TTL+g.o.handOverTime())
		d.routeAll(now, g, vrrp.Stopped{})
		d.step(now, g, claim.Wanted{Cause: problem.Problem{Code: problem.ReasonDaemonStopping, What: "the daemon on " + d.o.Node + " is stopping"}})
	}
	d.stopBy += time.Duration(len(d.groups)/groupsPerSecond) * time.Second
	if d.cycler.Pending() {
		d.stopBy += cycleTime
	}
}

// groupsPerSecond is how many groups a busy machine hands over in a second. A group that is not
// released by the end of a stop costs an outage of a ttl, or a fence.
const groupsPerSecond = 250

// finish takes down what could not be handed over in time, and says so. The kernel's worker has
// ended by then, so that nothing comes up again.
func (d *Daemon) finish() error {
	d.mailbox.Close()
	var up []string
	for _, g := range d.groups {
		if !g.o.Member || g.machine.Idle() {
			continue
		}
		d.log.Warn("the daemon stopped before the group was handed over", "group", g.o.Name, "reason", g.machine.View().Reason)
		d.kernel.Wait()
		if !g.left { // nothing of a leftover is up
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
	if d.watchdog != nil {
		d.watchdog.reportEnd(d.log)
	}
	d.notices.end()
	d.log.Info("stopped")
	return errors.Join(errs...)
}

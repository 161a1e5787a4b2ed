package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/proc"
	"github.com/solevip/solevip/vrrp"
)

// perform carries out one action of a group's machine.
func (d *Daemon) perform(now time.Duration, g *group, a claim.Action) {
	switch a.(type) { // these are not logged; an address conflict is, when it begins and ends
	case claim.Ask:
		d.workers.prober.Probe(g.o.Name)
		return
	case claim.Defend:
		d.workers.announcer.Announce(g.o.Name, 1)
		return
	}
	g.logDecision(now, a, d.log)
	switch a := a.(type) {
	case claim.Propose:
		d.propose(d.failures.Annotate(d.ledger.Record(), a.Command), func(now time.Duration, p claim.Proposed) {
			g.logRefusal(p, d.log)
			d.step(now, g, p)
		})
	case claim.Fence:
		g.tasks.stopFence = d.fencer.Fence(a, g.machine.MayFence, func(now time.Duration, e claim.Event) { d.step(now, g, e) })
	case claim.Revive:
		d.fencer.Revive(a, g.machine.MayRevive, func(now time.Duration, e claim.Event) { d.step(now, g, e) })
	case claim.CallOff:
		g.tasks.stopFence(fmt.Errorf("epoch %d lost the right to fence", g.last.Group.Epoch))
	case claim.Promote:
		d.runHook(now, g, a)
	case claim.Cancel:
		g.tasks.stopHook(fmt.Errorf("epoch %d is lost or given up", g.last.Group.Epoch))
	case claim.Demote:
		d.runHook(now, g, a)
	case claim.Bind:
		bind := d.workers.kernel.Bind
		if g.last.Up {
			bind = d.workers.kernel.Extend
		}
		may, _ := a.Permit.Addresses()
		bind(a.Permit, func(err error) {
			d.mailbox.Post(func(now time.Duration) {
				changed := d.o.Trial && g.inherited() != nil && !g.renewed // the new file may have an address on another link
				added := g.last.Role == claim.Holder && may != g.last.Addresses && arbiter.Without(may, g.last.Addresses) != ""
				if err == nil && (changed || added) {
					g.renewed = true
					g.bursts.Start(now)
				}
				d.step(now, g, claim.Bound{Permit: a.Permit, Err: err})
			})
		})
	case claim.Unbind:
		g.bursts.Stop() // the farewell comes after the release, or not at all
		d.routeAll(now, g, vrrp.Revoked{})
		d.workers.kernel.Unbind(g.o.Name, func(err error) {
			d.mailbox.Post(func(now time.Duration) { d.step(now, g, claim.Unbound{Err: err}) })
		})
	case claim.Announce:
		g.bursts.Start(now)
		d.routeAll(now, g, vrrp.Granted{})
		g.bursts.Resume(now)
		if g.o.Post.Path != "" {
			g.tasks.posts++
			d.runHook(now, g, a)
		}
	case claim.Farewell:
		d.routeAll(now, g, vrrp.Revoked{Yield: true})
	default:
		panic(fmt.Sprintf("daemon: unknown action %T", a))
	}
}

// errMute answers a proposal in the name of a boot that another daemon may be using. See
// [claim.Session.Mute].
var errMute = fmt.Errorf("another daemon may act as this boot: %w", arbiter.ErrNotProposed)

// propose sends a command to the ledger as a task, and calls done in the loop. The clock is read
// before the command is sent, because a grant counts from then.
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
			r, err = d.o.Ledger.Propose(ctx, ledger.Stamp(c))
		}
		d.mailbox.Post(func(now time.Duration) {
			d.session.Answered(c)
			if err == nil {
				d.ledger.Agreed(now, sent, connectionOf(d.o.Ledger))
			}
			if r.Index > 0 { // an answer came
				d.learn(now, r)
			}
			done(now, claim.Proposed{Command: c, Sent: sent, Record: r, Err: err})
		})
	})
}

// runHook runs the hook of an action as a task. A promote hook never outlives the permit, because
// the machine cancels it. Only the end of the daemon waits for a post hook.
func (d *Daemon) runHook(now time.Duration, g *group, a claim.Action) {
	h, stage, facts := g.hookFor(now, a, &d.o)
	ctx, stop := context.WithCancelCause(d.mailbox.Context())
	if _, promotes := a.(claim.Promote); promotes {
		g.tasks.stopHook = stop
	}
	why := g.departure(now, d.process.stopping)
	keeper := d.groups.keeperToMove(d.cluster(now), g, d.o.RunDir)
	d.mailbox.Go(func(context.Context) {
		defer stop(nil)
		ctx := ctx
		if stage != "post" {
			ctx = proc.For(ctx, g.o.Name)
		}
		kept, err := g.moveData(ctx, keeper, a, why)
		inDatabase := err != nil
		if err == nil || stage == "demote" && !kept {
			err = errors.Join(err, d.o.runHook(ctx, h, stage, facts, d.log))
		}
		if demote, is := a.(claim.Demote); is && demote.Planned && !inDatabase {
			g.refuseClients(d.log)
		}
		var stuck *proc.Hanging
		if err != nil && !kept && stage != "post" {
			stuck = d.o.Stuck(g.o.Name)
		}
		d.mailbox.Post(func(now time.Duration) {
			if stuck != nil {
				d.awaitStuck(now, g, stuck)
				defer d.assess(now, g) // once the machine knows that the hook has failed
			}
			switch a.(type) {
			case claim.Promote:
				d.step(now, g, claim.Promoted{Err: err, Database: inDatabase})
			case claim.Demote:
				d.step(now, g, claim.Demoted{Err: err, Kept: kept, Database: inDatabase})
			case claim.Announce:
				g.tasks.posts--
				if err != nil {
					d.log.Warn("post hook failed", "group", g.o.Name, "error", err)
				}
			}
		})
	})
}

// inheritHooks makes a group wait for killed hooks of an earlier daemon. Without a ledger nothing
// else says that a hook was cut off, so the service is demoted even if its processes are gone by
// now.
func (d *Daemon) inheritHooks(now time.Duration, g *group) {
	if !g.o.Member {
		return
	}
	if stuck := d.o.Stuck(g.o.Name); stuck != nil {
		d.awaitStuck(now, g, stuck)
	} else if !g.protected() && proc.Interrupted(g.o.Name) {
		d.step(now, g, claim.Stuck{})
	}
}

// awaitStuck keeps a group unclean until the killed processes of its hook are gone. The next
// assessment finds this node unfit for it.
func (d *Daemon) awaitStuck(now time.Duration, g *group, stuck *proc.Hanging) {
	g.fit.stuck = stuck.Processes
	d.log.Error("a killed hook hangs in the kernel", "group", g.o.Name, "process", g.fit.stuck, "next", status.AfterStuckHook(g.o.Protection, d.o.Node))
	d.step(now, g, claim.Stuck{Process: g.fit.stuck})
	d.mailbox.Go(func(ctx context.Context) {
		select {
		case <-stuck.Ended:
		case <-ctx.Done():
			return
		}
		d.mailbox.Post(func(now time.Duration) {
			defer d.assess(now, g)
			if another := d.o.Stuck(g.o.Name); another != nil {
				d.awaitStuck(now, g, another)
				return
			}
			d.log.Info("the killed hook has ended", "group", g.o.Name, "process", g.fit.stuck)
			g.fit.stuck = ""
			d.step(now, g, claim.Stuck{})
		})
	})
}

// route hands an event to a virtual router's machine, and performs its actions.
func (d *Daemon) route(now time.Duration, r *router, e vrrp.Event) {
	actions := r.fsm.Step(now, e)
	r.wake = never
	if at, ok := r.fsm.Wake(); ok {
		r.wake = at
	}
	g := r.group
	d.groups.reschedule(g)
	if g.protected() && g.last.Group.Holder.IsZero() {
		d.step(now, g, claim.Foreign{Until: g.quietAt(now)})
	}
	for _, a := range actions {
		switch a := a.(type) {
		case vrrp.Send:
			if r.sendErr = r.send(a.Priority); r.sendErr != nil {
				r.logUnsent(now, r.sendErr, d.log)
			}
		case vrrp.Want:
			d.wanted(now, r, true, a.Why)
		case vrrp.Unwant:
			d.wanted(now, r, false, a.Why)
		case vrrp.Mismatch:
			r.logMismatch(a, d.log)
			d.watchers.wake()
		case vrrp.Alarm:
			d.alarm(g, a.Problem)
		default:
			panic(fmt.Sprintf("daemon: unknown VRRP action %T", a))
		}
	}
}

// routeAll hands the same event to each of a group's virtual routers.
func (d *Daemon) routeAll(now time.Duration, g *group, e vrrp.Event) {
	for _, r := range g.routers {
		d.route(now, r, e)
	}
}

// askedPause is the least time between two "asks the ledger" lines above the debug level.
const askedPause = 10 * time.Second

// wanted handles a virtual router that wants to be active, or no longer does. Without a ledger, the
// group comes up when all of its routers want that. In a protected group this is only a hint to
// read the ledger, and grants nothing.
func (d *Daemon) wanted(now time.Duration, r *router, up bool, why string) {
	g := r.group
	r.wants = up
	if g.o.Protection != arbiter.ProtectVRRP {
		if up {
			log := d.log.Debug
			if now >= g.logged.askedAt+askedPause {
				g.logged.askedAt, log = now, d.log.Info
			}
			log("asks the ledger", "group", g.o.Name, "reason", why)
			d.mailbox.Go(d.client.Refresh)
		}
		return
	}
	if up {
		r.active = snapshot.Peer{}
	}
	if i := slices.IndexFunc(g.routers, func(r *router) bool { return !r.wants }); up && i >= 0 {
		up, why = false, fmt.Sprintf("%s; still waiting for virtual router %d: %s", why, g.o.Instances[i].Router.VRID, g.routers[i].fsm.Why())
	}
	d.step(now, g, claim.Wanted{Up: up && !d.process.stopping, Why: why})
}

// alarm logs a problem of a group, shows it in the status for a while, and notifies of it.
func (d *Daemon) alarm(g *group, p api.Problem) {
	p = status.OfGroup(g.o.Name, "group "+g.o.Name, p)
	p.Node = d.o.Node
	d.log.Warn("alarm", "text", p.String())
	if d.alarms.Raise(d.o.Clock(), p) {
		d.notifier.Alarm(g.o.Name, p.String())
	}
	d.watchers.wake()
}

// tendCycles performs the next action of the machine that decides on power cycles.
func (d *Daemon) tendCycles(now time.Duration) {
	if d.session == nil || !d.session.Registered() {
		return
	}
	done := func(now time.Duration, e claim.Event) {
		if d.cycler.Done(now, e) {
			d.tendCycles(now)
		}
	}
	switch a := d.cycler.Next(d.situation(now)).(type) {
	case claim.Propose:
		d.propose(a.Command, func(now time.Duration, p claim.Proposed) {
			if p.Err == nil {
				d.log.Info("agreed", "command", p.Command.String())
			} else {
				d.log.Debug("not agreed", "command", p.Command.String(), "error", p.Err)
			}
			done(now, p)
		})
	case claim.ReadPower:
		d.fencer.ReadPower(a, done)
	case claim.CutPower:
		d.fencer.CutPower(a, func(now time.Duration) bool { return d.cycler.MayCut(d.situation(now)) }, done)
	case claim.RestorePower:
		d.fencer.RestorePower(a, func(now time.Duration) bool { return d.cycler.MayRestore(d.situation(now), a.Target.Node) }, done)
	}
}

// situation gathers the cycler's input.
func (d *Daemon) situation(now time.Duration) claim.Situation {
	cl := d.cluster(now)
	s := claim.Situation{
		Now: now, Record: cl.Record, Pulses: cl.Pulses, Outage: cl.Outage, Voters: cl.Health.Voters,
		Ending: d.process.stopping || d.process.leaving != nil || len(d.fencer.Orders()) > 0,
	}
	for _, g := range d.groups.all { // the ledger doesn't show who holds these
		if !g.protected() && g.machine.View().Role != claim.Holder {
			if peer := g.activePeer(d.nodes); peer.Name != "" {
				s.Spare = append(s.Spare, peer.Name)
			}
		}
	}
	return s
}

// closeForgotten closes this boot's open fences that no order, power cycle or group is working on.
func (d *Daemon) closeForgotten(now time.Duration) {
	if d.session == nil {
		return
	}
	pursued := func(open arbiter.Fence) bool {
		if open.Group == "" {
			return slices.Contains(d.fencer.Orders(), open.Target) || d.cycler.Pursues(open)
		}
		g := d.groups.byName[open.Group]
		return g != nil && g.machine.Pursues(open)
	}
	for _, report := range d.session.Forgotten(now, pursued) {
		d.propose(report, func(time.Duration, claim.Proposed) {})
	}
}

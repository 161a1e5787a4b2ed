package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vrrp"
)

// perform does what a group's machine decided.
func (d *Daemon) perform(now time.Duration, g *group, a claim.Action) {
	switch a.(type) { // not logged: the log has a line when a stranger comes and one when it goes
	case claim.Ask:
		d.prober.Probe(g.o.Name)
		return
	case claim.Defend:
		d.announcer.Announce(g.o.Name, 1)
		return
	}
	g.logDecision(now, a, d.log)
	switch a := a.(type) {
	case claim.Propose:
		d.propose(d.view(now).explained(a.Command), func(now time.Duration, p claim.Proposed) {
			g.logRefusal(p, d.log)
			d.step(now, g, p)
		})
	case claim.Fence:
		d.fence(g, a)
	case claim.Revive:
		d.revive(g, a)
	case claim.CallOff:
		g.stopFence(fmt.Errorf("epoch %d lost the right to fence", g.told.Group.Epoch))
	case claim.Promote:
		d.runHook(now, g, a)
	case claim.Cancel:
		g.stopHook(fmt.Errorf("epoch %d is lost or given up", g.told.Group.Epoch))
	case claim.Demote:
		d.runHook(now, g, a)
	case claim.Bind:
		bind := d.kernel.Bind
		if g.told.Up {
			bind = d.kernel.Extend
		}
		may, _ := a.Permit.Addresses()
		bind(a.Permit, func(err error) {
			d.mailbox.Post(func(now time.Duration) {
				changed := d.o.Trial && g.in() != nil && !g.renewed // the new file may have an address on another link
				added := g.told.Role == claim.Holder && may != g.told.Addresses && arbiter.Without(may, g.told.Addresses) != ""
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
		d.kernel.Unbind(g.o.Name, func(err error) {
			d.mailbox.Post(func(now time.Duration) { d.step(now, g, claim.Unbound{Err: err}) })
		})
	case claim.Announce:
		g.bursts.Start(now)
		d.routeAll(now, g, vrrp.Granted{})
		g.bursts.Resume(now)
		if g.o.Post.Path != "" {
			g.posts++
			d.runHook(now, g, a)
		}
	case claim.Farewell:
		d.routeAll(now, g, vrrp.Revoked{Yield: true})
	default:
		panic(fmt.Sprintf("daemon: unknown action %T", a))
	}
}

// logDecision logs an action: once, however often it is tried.
func (g *group) logDecision(now time.Duration, a claim.Action, log *slog.Logger) {
	_, bind := a.(claim.Bind)
	extension := bind && g.told.Up
	if extension && !log.Enabled(context.Background(), slog.LevelDebug) {
		return
	}
	text, level := describe(now, a), log.Info
	if extension || text == g.decided {
		level = log.Debug
	}
	if !bind {
		g.decided = text
	}
	level("decided", "group", g.o.Name, "action", text, "epoch", g.machine.View().Group.Epoch)
}

// describe is an action in words. A permit's end is a reading of this node's clock, which says
// nothing to people, so they are told how long it lasts.
func describe(now time.Duration, a claim.Action) string {
	lasts := func(verb string, p claim.Permit) string {
		return fmt.Sprintf("%s: permit %s epoch %d for %v", verb, p.Group(), p.Epoch(), (p.Until() - now).Round(time.Millisecond))
	}
	switch a := a.(type) {
	case claim.Promote:
		return lasts("promote", a.Permit)
	case claim.Bind:
		return lasts("bind", a.Permit)
	case claim.Announce:
		return lasts("announce", a.Permit)
	case claim.Farewell:
		return fmt.Sprintf("notify the peers that epoch %d is released (advert with priority 0)", a.Epoch)
	}
	return fmt.Sprint(a)
}

// logRefusal logs what was not agreed: once, however often it is tried.
func (g *group) logRefusal(p claim.Proposed, log *slog.Logger) {
	text := ""
	if p.Err != nil {
		text = p.Command.String() + ": " + p.Err.Error()
	}
	level := log.Info
	if text == "" || text == g.refused {
		level = log.Debug
	}
	if g.refused = text; text != "" {
		level("not agreed", "group", g.o.Name, "command", p.Command.String(), "error", p.Err)
	}
}

// fence shoots a suspect beside the loop. Right before each irreversible command the ledger is read, and then the machine
// is asked, in the loop, whether the right to shoot still stands.
func (d *Daemon) fence(g *group, a claim.Fence) {
	plan := d.o.Fencing[a.Suspect.Node]
	shot := d.o.compared(fence.Shot{
		Target: a.Suspect.Node, Boot: a.Suspect.String(), Node: d.o.Node, Epoch: a.Epoch, Group: a.Group,
	}, d.record).SilentSince(d.record.Nodes[a.Suspect.Node].Beat)
	ctx, stop := context.WithCancelCause(d.mailbox.Context())
	g.stopFence = stop
	intent := arbiter.Intent{Group: a.Group, Boot: d.o.Boot, Epoch: a.Epoch, Suspect: a.Suspect}
	guard := func() error {
		r, err := d.client.readNow(ctx)
		switch {
		case err != nil:
			return err
		case !intent.Stands(r):
			return fmt.Errorf("%v is not the suspect of epoch %d of %s any more", a.Suspect, a.Epoch, a.Group)
		}
		may, err := mailbox.Ask(ctx, d.mailbox, func(now time.Duration) bool { return g.machine.MayFence(now) })
		switch {
		case err != nil:
			return err
		case !may:
			return fmt.Errorf("epoch %d of %s is not ours any more, or its lease ran out", a.Epoch, a.Group)
		}
		return nil
	}
	d.mailbox.Go(func(context.Context) {
		defer stop(nil)
		done := claim.Fenced{Suspect: a.Suspect, Outcome: fence.Unknown.String(), Detail: "no fence device is configured for " + a.Suspect.Node}
		done.Causes = problem.ListFenceCauses(problem.FenceCause{Code: problem.NoFenceDevice, What: done.Detail})
		if plan != nil {
			began := time.Now()
			r := fence.Run(ctx, plan, shot, guard, d.o.Log.With("component", "fence"))
			d.fenced(shot.Target, r, time.Since(began))
			done = outcomeOfFence(a.Suspect, r)
		}
		d.mailbox.Post(func(now time.Duration) { d.step(now, g, done) })
	})
}

// revive gives a fenced machine its power back, beside the loop. Whether that may still be is asked of the
// machine, in the loop, right before each command.
func (d *Daemon) revive(g *group, a claim.Revive) {
	plan := d.o.Fencing[a.Suspect.Node]
	shot := d.o.compared(fence.Shot{
		Target: a.Suspect.Node, Boot: a.Suspect.String(), Node: d.o.Node, Epoch: a.Epoch, Group: a.Group,
	}, d.record)
	guard := func() error {
		may, err := mailbox.Ask(d.mailbox.Context(), d.mailbox, func(now time.Duration) bool { return g.machine.MayRevive(now) })
		if err == nil && !may {
			err = fmt.Errorf("%s is not up here any more, or %s came back", a.Group, a.Suspect.Node)
		}
		return err
	}
	d.mailbox.Go(func(ctx context.Context) {
		r := fence.Revive(ctx, plan, shot, a.Method, guard, d.o.Log.With("component", "fence"))
		done := claim.Revived{Suspect: a.Suspect, Epoch: a.Epoch, On: r.On, Commanded: r.Commanded, Method: r.Method, Detail: r.Detail}
		d.mailbox.Post(func(now time.Duration) { d.step(now, g, done) })
	})
}

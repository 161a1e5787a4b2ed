package daemon

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/history"
	"github.com/solevip/solevip/daemon/internal/runner"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/vrrp"
)

// perform carries out one action of a group's machine.
func (s *stepper) perform(now time.Duration, g *group, a claim.Action) {
	switch a.(type) { // these are not logged; an address conflict is, when it begins and ends
	case claim.Ask:
		s.workers.prober.Probe(g.o.Name)
		return
	case claim.Defend:
		s.workers.announcer.Announce(g.o.Name, 1)
		return
	}
	g.logDecision(now, a, s.log)
	if _, bind := a.(claim.Bind); !bind { // every renewal has one
		g.log.Action(s.cluster(now), g.machine, a)
	}
	switch a := g.noteLeaving(now, a, s.stopping && !s.fatal).(type) {
	case claim.Propose:
		s.proposer.propose(s.failures.Annotate(s.ledger.Record(), a.Command), func(now time.Duration, p claim.Proposed) {
			g.logRefusal(p, s.log)
			g.log.Answered(p)
			s.step(now, g, p)
		})
	case claim.Fence:
		done := func(now time.Duration, e claim.Event) { s.step(now, g, e) }
		g.tasks.fence = s.fencer.Fence(a, g.machine.MayFence, done)
	case claim.EndCommands:
		g.tasks.fence.EndCommands(fmt.Errorf("the lease for epoch %d has ended", g.last.Group.Epoch))
	case claim.CallOff:
		g.tasks.fence.Stop(fmt.Errorf("fencing for epoch %d is no longer needed or allowed", g.last.Group.Epoch))
	case claim.Promote:
		s.promote(now, g, a)
	case claim.Cancel:
		g.tasks.stopHook(fmt.Errorf("the lease for epoch %d was lost or released", g.last.Group.Epoch))
	case claim.Demote:
		s.demote(now, g, a)
	case claim.Stop:
		s.move(s.mailbox.Context(), g, g.services.runner.Stop, func(o runner.Outcome) claim.Event { return claim.Stopped{Err: o.Err} })
	case claim.Bind:
		bind := s.workers.kernel.Bind
		if g.last.Up {
			bind = s.workers.kernel.Extend
		}
		may, _ := a.Permit.Addresses()
		bind(a.Permit, func(err error) {
			s.mailbox.Post(func(now time.Duration) {
				changed := s.o.Trial && g.inherited() != nil && !g.renewed // the new file may have an address on another link
				added := g.last.Role == claim.Holder && may != g.last.Addresses && arbiter.Without(may, g.last.Addresses) != ""
				if err == nil && (changed || added) {
					g.renewed = true
					g.bursts.Start(now)
				}
				s.step(now, g, claim.Bound{Permit: a.Permit, Err: err})
			})
		})
	case claim.Unbind:
		g.bursts.Stop() // the farewell comes after the release, or not at all
		s.routeAll(now, g, vrrp.Revoked{})
		s.workers.kernel.Unbind(g.o.Name, func(err error) {
			s.mailbox.Post(func(now time.Duration) { s.step(now, g, claim.Unbound{Err: err}) })
		})
	case claim.Announce:
		g.bursts.Start(now)
		s.routeAll(now, g, vrrp.Granted{})
		g.bursts.Resume(now)
		g.tasks.postDue = g.o.Post.Path != ""
	case claim.Farewell:
		s.routeAll(now, g, vrrp.Revoked{Yield: true})
	default:
		panic(fmt.Sprintf("daemon: unknown action %T", a))
	}
}

// promote starts a group's list down to the addresses. That never outlives the permit, because the
// machine cancels it.
func (s *stepper) promote(now time.Duration, g *group, a claim.Promote) {
	m := runner.Move{Facts: g.hookFacts(now, a, s.o)}
	if keeper := s.groups.keeperToMove(s.cluster(now), g, s.o.RunDir); keeper != nil {
		logged := g.databaseStage(s.ledger.Record(), "promoted to primary", s.log)
		m.Open = func(ctx context.Context) error {
			began := time.Now()
			return logged(began, keeper.Promote(ctx, a.Permit.Epoch()))
		}
	}
	s.informRunner(now, g)
	ctx, stop := context.WithCancelCause(s.mailbox.Context())
	g.tasks.stopHook = stop
	s.move(ctx, g, func(ctx context.Context) runner.Outcome {
		defer stop(nil)
		return g.services.runner.Promote(ctx, m)
	}, func(o runner.Outcome) claim.Event {
		return claim.Promoted{Err: o.Err, Database: o.Database, Item: o.Item}
	})
}

// demote stops a group's list from the bottom up to the addresses.
func (s *stepper) demote(now time.Duration, g *group, a claim.Demote) {
	m, why := runner.Move{Facts: g.hookFacts(now, a, s.o)}, g.departure(now, s.stopping)
	if !a.Planned {
		why = failing
	}
	if keeper := s.groups.keeperToMove(s.cluster(now), g, s.o.RunDir); keeper != nil && !g.isPrecaution(a, s.ledger.Record(), s.o.Node) {
		logged := g.databaseStage(s.ledger.Record(), "demoted", s.log)
		m.Close = func(ctx context.Context, before func()) (bool, error) {
			began := time.Now()
			kept, err := g.closeDatabase(ctx, keeper, why, before)
			return kept, logged(began, err)
		}
	}
	s.move(s.mailbox.Context(), g, func(ctx context.Context) runner.Outcome {
		o := g.services.runner.Demote(ctx, m)
		if a.Planned && !o.Database {
			g.refuseClients(s.log)
		}
		return o
	}, func(o runner.Outcome) claim.Event {
		return claim.Demoted{Err: o.Err, Kept: o.Kept, Database: o.Database, Item: o.Item, Remains: o.Remains}
	})
}

// move calls the group's runner as a task, and hands the outcome to the machine.
func (s *stepper) move(ctx context.Context, g *group, run func(context.Context) runner.Outcome, event func(runner.Outcome) claim.Event) {
	s.mailbox.Go(func(context.Context) {
		o := run(ctx)
		var stuck *proc.Hanging
		if o.Err != nil && !o.Kept {
			stuck = s.o.Stuck(g.o.Name)
		}
		s.mailbox.Post(func(now time.Duration) {
			if stuck != nil {
				s.awaitStuck(now, g, stuck)
				defer s.assess(now, g) // once the machine knows that the hook has failed
			}
			s.step(now, g, event(o))
		})
	})
}

// runPost runs a post hook that is due, once the whole list runs. Only a reload and the end of the
// daemon wait for it.
func (s *stepper) runPost(now time.Duration, g *group) {
	permit, may := g.machine.Permit(now)
	if !may || !g.serves(now) {
		return
	}
	g.tasks.postDue = false
	g.tasks.posts++
	facts := g.hookFacts(now, claim.Announce{Permit: permit}, s.o)
	s.mailbox.Go(func(ctx context.Context) {
		_ = s.o.runHook(ctx, g.o.Post, "post", facts, s.log) // a failure is only logged
		s.mailbox.Post(func(time.Duration) { g.tasks.posts-- })
	})
}

// informRunner gives the runner of a group with items the conditions for its own decisions.
func (s *stepper) informRunner(now time.Duration, g *group) {
	if len(g.services.state.Items) == 0 {
		return
	}
	c := runner.Conditions{Serves: g.machine.Serves(now), Passive: g.services.passive, Successor: len(g.config.Peers) > 0}
	c.InspectAfter = s.groups.proof.prover.InspectAfter(g.o.Name)
	if !g.protected() { // VRRP has no lease, and does not show whether a backup is there
		if g.machine.View().Group.Holder == s.o.Boot {
			c.Until = never
		}
	} else if permit, may := g.machine.Permit(now); may {
		cl := s.cluster(now)
		c.Until, c.Blocked = permit.Until(), g.machine.WhyNoStart(now)
		c.Successor = c.Blocked == "" && len(fitness.Successors(cl, g.snapshot(cl))) > 0
		if g.services.state.Adds {
			c.OtherFile = otherServices(cl, s.o.Shared, g.o.Name, g.config.Peers)
		}
	}
	g.services.runner.Inform(c)
}

// inheritHooks makes a group wait for killed hooks of an earlier daemon. Without a ledger nothing
// else says that a hook was cut off, so the service is demoted even if its processes are gone by
// now.
func (s *stepper) inheritHooks(now time.Duration, g *group) {
	if !g.o.Member {
		return
	}
	if stuck := s.o.Stuck(g.o.Name); stuck != nil {
		s.awaitStuck(now, g, stuck)
	} else if !g.protected() && proc.Interrupted(g.o.Name) {
		s.step(now, g, claim.Stuck{})
	}
}

// awaitStuck keeps a group unclean until the killed processes of its hook are gone. The next
// assessment finds this node unfit for it.
func (s *stepper) awaitStuck(now time.Duration, g *group, stuck *proc.Hanging) {
	g.fit.stuck = stuck.Processes
	s.log.Error("a killed hook hangs in the kernel", "group", g.o.Name, "process", g.fit.stuck, "next", status.AfterStuckHook(g.o.Protection, s.o.Node))
	s.step(now, g, claim.Stuck{Process: g.fit.stuck})
	s.mailbox.Go(func(ctx context.Context) {
		select {
		case <-stuck.Ended:
		case <-ctx.Done():
			return
		}
		s.mailbox.Post(func(now time.Duration) {
			defer s.assess(now, g)
			if another := s.o.Stuck(g.o.Name); another != nil {
				s.awaitStuck(now, g, another)
				return
			}
			s.log.Info("the killed hook has ended", "group", g.o.Name, "process", g.fit.stuck)
			g.fit.stuck = ""
			s.step(now, g, claim.Stuck{})
		})
	})
}

// route hands an event to a virtual router's machine, and performs its actions.
func (s *stepper) route(now time.Duration, r *router, e vrrp.Event) {
	r.expireFormerAuth(now)
	actions := r.fsm.Step(now, e)
	r.wake = never
	if at, ok := r.fsm.Wake(); ok {
		r.wake = at
	}
	g := r.group
	s.groups.reschedule(g)
	if g.protected() && g.last.Group.Holder.IsZero() {
		s.step(now, g, claim.Foreign{Until: g.quietAt(now)})
	}
	for _, a := range actions {
		switch a := a.(type) {
		case vrrp.Send:
			if r.sendErr = r.send(a.Priority); r.sendErr != nil {
				r.logUnsent(now, r.sendErr, s.log)
			}
		case vrrp.Want:
			s.wanted(now, r, true, a.Why)
		case vrrp.Unwant:
			s.wanted(now, r, false, a.Why)
		case vrrp.Mismatch:
			r.logMismatch(a, s.log)
			s.watchers.wake()
		case vrrp.Alarm:
			s.alarm(g, a.Problem)
		default:
			panic(fmt.Sprintf("daemon: unknown VRRP action %T", a))
		}
	}
}

// routeAll hands the same event to each of a group's virtual routers.
func (s *stepper) routeAll(now time.Duration, g *group, e vrrp.Event) {
	for _, r := range g.routers {
		s.route(now, r, e)
	}
}

// wanted handles a virtual router that wants to be active, or no longer does. Without a ledger, the
// group comes up when all of its routers want that. In a protected group this is only a hint to
// read the ledger, and grants nothing.
func (s *stepper) wanted(now time.Duration, r *router, up bool, why string) {
	g := r.group
	if r.wants = up; !up {
		g.vrrpLost = history.LostRouter{}
	}
	if g.o.Protection != arbiter.ProtectVRRP {
		if up {
			s.log.Debug("VRRP reports no active router; reading the ledger", "group", g.o.Name, "reason", why)
			s.mailbox.Go(s.client.Refresh)
		}
		return
	}
	if up {
		g.log.RouterWants(r.active.Name, why)
		if h, at, _ := r.fsm.Last(); r.active.Name != "" && h.Advert.Priority != vrrp.PriorityReleased {
			g.vrrpLost.Note(now, r.active.Name, at, r.fsm.DownInterval())
		}
		r.active = snapshot.Peer{}
	}
	if i := slices.IndexFunc(g.routers, func(r *router) bool { return !r.wants }); up && i >= 0 {
		up, why = false, fmt.Sprintf("%s; still waiting for virtual router %d: %s", why, g.o.Instances[i].Router.VRID, g.routers[i].fsm.Why())
	}
	s.step(now, g, claim.Wanted{Up: up && !s.stopping, Why: why})
}

// alarm logs a problem of a group, shows it in the status for a while, and notifies of it.
func (s *stepper) alarm(g *group, p api.Problem) {
	p = status.OfGroup(g.o.Name, "group "+g.o.Name, p)
	p.Node = s.o.Node
	s.log.Warn("alarm", "text", p.String())
	if s.alarms.Raise(s.o.Clock(), p) {
		s.notifier.Alarm(g.o.Name, p.String())
	}
	s.watchers.wake()
}

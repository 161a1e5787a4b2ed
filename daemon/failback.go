package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/daemon/internal/failback"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/operator"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
)

// failbackState is what the loop remembers of a group with preempt or weights.
type failbackState struct {
	timer    failback.Timer
	accepted failback.Accepted
	plan     failback.Plan
	rank     arbiter.Rank // what the beats report; without a priority until all checks with a weight have results
	// settledAt is when no check with a weight still has its initial state without cause. A reload
	// must not move the group by that state.
	settledAt     time.Duration
	wasIneligible bool // when the checks were last weighed
	moving        bool // this node's request is under way
	pinning       bool // so is its change of the pin
}

// preemptor requests the switchovers by which this node takes groups from holders of lower priority.
type preemptor struct {
	o        *Options
	log      *slog.Logger
	mailbox  *mailbox.Mailbox
	session  *claim.Session // nil without a ledger
	groups   *groupTable
	stepper  *stepper
	reload   *reload
	reporter *reporter
	proposer *proposer
	moves    *operator.Moves

	// This is its own state.
	underWay int
}

// mostFailbacks limits the switchovers under way, so that thousands of groups delay no renewal.
const mostFailbacks = 64

// tend steps each group's timer, and begins the moves that are due.
func (p *preemptor) tend(now time.Duration) {
	cl := p.stepper.cluster(now)
	if p.session == nil || cl.Record.Outdated() {
		return
	}
	var planner *operator.Failbacks // it needs a snapshot of all groups, which few turns need
	for _, g := range p.groups.all {
		s := &g.failback
		if g.protected() && g.o.Weighted { // a check's initial state ends without an event
			p.groups.changed = s.weigh(now, g, g.ineligible.IsZero()) || p.groups.changed
		}
		if !g.protected() || !g.o.Preempt || s.moving {
			continue
		}
		p.lowerPin(g, cl.Record.Groups[g.o.Name])
		f := failback.FactsOf(cl, g.o.Name, g.static, time.Now())
		if _, renews := f.Ranks[cl.Self]; renews {
			f.Ranks[cl.Self] = s.rank // it is fresher than the ledger's
		}
		if !g.ineligible.IsZero() || !p.session.Registered() || p.reload.ending() {
			delete(f.Ranks, cl.Self)
		}
		var move operator.Failback
		plan := s.timer.Step(now, cl.Self, f, func() (o failback.Obstacle) {
			if planner == nil {
				planner = operator.NewFailbacks(p.moves, p.reporter.snapshot(now))
			}
			move, o = planner.Plan(g.o.Name, f)
			return o
		})
		if g.o.Protection == arbiter.ProtectFence && !f.IsFailover(cl.Self) {
			plan = p.holdForDevices(cl, plan)
		}
		p.noteUnserved(now, g)
		p.adopt(now, g, plan)
		if plan.Move && p.underWay < mostFailbacks {
			p.begin(g, f, move)
		}
	}
}

// deviceCheckLead is how long before a failback the check of this node's fence devices is requested.
const deviceCheckLead = 4 * time.Second

// holdForDevices delays a failback until another member has checked this node's fence devices again.
// If that check fails, the next plan has the obstacle.
func (p *preemptor) holdForDevices(cl *snapshot.Cluster, plan failback.Plan) failback.Plan {
	isNear := plan.Scheduled && cl.Now < plan.At && plan.At-cl.Now <= deviceCheckLead
	if plan.Move || isNear {
		plan.Move = p.groups.confirmOwnDevices(cl) && plan.Move
	}
	return plan
}

// lowerPin records that a check has passed, which failed when a forced switchover chose this node. Its
// next failure is a reason to move again.
func (p *preemptor) lowerPin(g *group, in arbiter.Group) {
	s := &g.failback
	if s.rank.Priority == 0 { // some check has no result yet
		return
	}
	if c, due := s.accepted.Step(p.o.Node, g.o.Name, in, g.fit.failed); due && !s.pinning {
		s.pinning = true
		p.proposer.propose(c, func(time.Duration, claim.Proposed) { s.pinning = false }) // the next turn retries
	}
}

// noteUnserved passes the failure of a holder's check to the group's timer.
func (p *preemptor) noteUnserved(now time.Duration, g *group) {
	for i, check := range g.countedChecks() {
		if _, holderOnly := g.o.Checks[i].(holderCheck); holderOnly && check.State == health.Bad {
			g.failback.timer.Unserved(now, fmt.Sprintf("the health check '%s' failed on %s soon after the last failback; fix that, then run %s",
				check.Name, p.o.Node, problem.Solevip("switchover", g.o.Name, "--resume-failback")))
		}
	}
}

// adopt has the next beat report a plan that has changed.
func (p *preemptor) adopt(now time.Duration, g *group, plan failback.Plan) {
	s := &g.failback
	if plan.Move = false; plan == s.plan {
		return
	}
	switch {
	case !plan.Scheduled:
		s.rank.Due = 0
	case !s.plan.Scheduled || plan.At != s.plan.At:
		s.rank.Due = time.Now().Add(plan.At - now).UnixMilli()
		if plan.At > now {
			p.log.Info("this node has a higher priority than the holder, and takes the group if it stays healthy",
				"group", g.o.Name, "in", (plan.At - now).Round(time.Second))
		}
	}
	s.plan, s.rank.Why, p.groups.changed = plan, plan.Why, true
}

// begin runs a switchover as a task.
func (p *preemptor) begin(g *group, f failback.Facts, move operator.Failback) {
	s := &g.failback
	kind := "failback"
	if f.IsFailover(p.o.Node) {
		kind = "failover"
	}
	if kind == "failover" || !s.timer.AwaitsWork() { // otherwise it only asks the servers again
		p.log.Info(kind+": requesting a switchover to this node", "group", g.o.Name, "holder", f.Holder,
			"priority", s.rank.Priority, "holder_priority", f.Ranks[f.Holder].Priority)
	}
	cutsWorkOff := s.timer.CutsWorkOff()
	s.moving = true
	p.underWay++
	p.mailbox.Go(func(ctx context.Context) {
		err := move.Run(ctx, cutsWorkOff)
		p.mailbox.Post(func(now time.Duration) {
			s.moving = false
			p.underWay--
			if err == nil {
				s.timer.Arrived(now)
				return
			}
			if running, is := errors.AsType[operator.WorkRuns](err); is {
				p.awaitWork(now, g, running)
				return
			}
			s.timer.Failed(now)
			p.log.Warn("the "+kind+" failed; solevip tries again after a back-off", "group", g.o.Name, "error", err)
		})
	})
}

// awaitWork puts a failback off.
func (p *preemptor) awaitWork(now time.Duration, g *group, running operator.WorkRuns) {
	timer := &g.failback.timer
	isNew := !timer.AwaitsWork()
	timer.FoundWork(now, func(left time.Duration) string {
		awaited := api.NewAwaitedWork(running.Error(), time.Now().Add(left))
		log := p.log.With("group", g.o.Name, "work", running.All())
		if left == 0 {
			log.Warn("the failback has waited for running work up to its limit, and goes on")
		} else if isNew {
			log.Info("the failback waits for running work", "until", awaited.Until)
		}
		return awaited.Text()
	})
}

// weigh applies the checks' weights to this node's priority, and reports whether the result is new.
// Any fault, and any fall of the priority, begins the delay anew.
func (s *failbackState) weigh(now time.Duration, g *group, fit bool) (news bool) {
	was, checks := s.rank, g.countedChecks()
	failing, pending := health.Weighted(checks)
	s.rank.Priority, s.rank.Failing = health.Priority(g.o.Priority[g.config.Self.Node], health.Sum(checks).Delta), failing
	if pending > 0 || now < s.settledAt {
		s.rank.Priority = 0
	}
	if !fit || s.rank.Priority < was.Priority {
		s.timer.Reset()
	}
	if !fit || s.wasIneligible || s.rank.Failing != was.Failing || was.Priority == 0 {
		s.timer.HealthChanged(now)
	}
	s.wasIneligible = !fit
	return s.rank != was
}

// settleTime is how long the first results of the checks with a weight may take to replace their
// initial state.
func settleTime(checks []Check) (longest time.Duration) {
	for _, c := range checks {
		_, holderOnly := c.(holderCheck)
		if o := c.Options(); o.Weight != 0 && o.Initial != health.Unknown && !holderOnly {
			longest = max(longest, time.Duration(max(o.Rise, o.Fall))*max(o.Interval, o.Timeout))
		}
	}
	return longest
}

// reported reports whether other nodes need the rank. Otherwise they go by the configuration.
func (s *failbackState) reported(weighted bool) bool {
	return s.rank.Priority > 0 && (weighted || s.plan != failback.Plan{})
}

// noteFailback completes a release of a group with preempt. A failed stop suspends failback, because
// the next move could get another node fenced.
func noteFailback(g *group, release *arbiter.Release) {
	release.Suspends = release.Dirty && g.o.Preempt
	if why := failedByWeight(g, release.MovedTo); why != "" && release.Fault {
		release.Why = arbiter.Brief(why)
	}
}

// failedByWeight names the failed check that has made this holder lose a group. It is "" after any
// other move.
func failedByWeight(g *group, to string) string {
	is := g.machine.View().Group.Failback
	if to == "" || !is.Automatic || !is.Failover && g.o.Priority[to] > g.o.Priority[g.config.Self.Node] {
		return ""
	}
	for _, s := range g.fit.checks {
		if s.Weight != 0 && s.State == health.Bad {
			return checkFailed(s)
		}
	}
	return ""
}

package daemon

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/health"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vrrp"
)

// Check is a health check of a group, as package health runs it.
type Check interface {
	Options() health.Options
	// Run tells how the check stands whenever that changed, until ctx ends.
	Run(ctx context.Context, tell func(health.Standing))
}

// holderCheck is a [Check] that counts on the holder only, and so is told whether this node is.
type holderCheck interface{ Hold(held bool) }

// tellChecks says to the checks that want to know whether this node holds the group.
func (g *group) tellChecks(held bool) {
	for _, c := range g.o.Checks {
		if c, wants := c.(holderCheck); wants {
			c.Hold(held)
		}
	}
}

func (g *group) logCheck(was, is health.Standing, log *slog.Logger) {
	if was.State == is.State {
		return
	}
	level := log.Info
	if is.State == health.Bad {
		level = log.Warn
	}
	level("check", "group", g.o.Name, "check", is.Name, "state", is.State.String(), "reason", is.Why)
}

// assess draws the conclusions of a group's checks: a fault hands the group over, and a weight changes the priority
// that the virtual routers say.
func (d *Daemon) assess(now time.Duration, g *group) {
	t := health.Sum(g.checks)
	t.Fault = cmp.Or(standbyOf(d.record, d.o.Node), t.Fault, g.dataFault(), g.linkFault(now), d.view(now).elsewhereRead(g))
	for i, r := range g.routers {
		base := g.o.Instances[i].Router.Priority
		if p := health.Priority(base, t.Delta); base != vrrp.PriorityOwner && p != r.fsm.Priority() {
			d.log.Info("priority", "group", g.o.Name, "vrid", r.fsm.VRID(), "was", r.fsm.Priority(), "is", p)
			d.route(now, r, vrrp.Reprioritised{Priority: p})
		}
	}
	unfit, code := g.verdict(t, d.o.Node)
	if code == problem.NodeUnfit && d.record.Nodes[d.o.Node].Standby != "" {
		code = problem.NodeOnStandby
	}
	d.moved = d.moved || unfit != g.unfit
	switch {
	case d.stopping:
	case unfit != "" && g.unfit != unfit:
		g.unfit, g.unfitCode = unfit, code
		d.routeAll(now, g, vrrp.Stopped{}) // it goes in order, as at a stop
		d.step(now, g, claim.Wanted{Cause: g.whyUnfit()})
	case unfit == "":
		g.fit = true
		if g.unfit == "" {
			return
		}
		g.unfit, g.unfitCode, g.rests = "", "", false
		d.log.Info("this node may hold the group again", "group", g.o.Name)
		d.step(now, g, g.welcome(now, !d.view(now).ended.IsZero())...)
		for _, r := range g.routers {
			if !r.deaf && r.cut == nil {
				d.route(now, r, vrrp.Started{})
			}
		}
	}
}

// verdict is why this node must not have the group, or "", and the code of that.
func (g *group) verdict(t health.Total, self string) (string, problem.Code) {
	switch {
	case g.left:
		return "the file does not give it to " + self, problem.ReasonNotAMember
	case g.dropped != "":
		return g.dropped, problem.ReasonNotAMember
	case g.stuck != "":
		return "killed " + g.stuck + " of a hook hangs in the kernel", problem.ReasonHookHangs
	case g.o.Fault != "":
		return g.o.Fault, problem.NodeUnfit
	case t.Fault != "" || g.in() != nil || g.fit: // what begins waits; what was up already goes on
		return t.Fault, problem.NodeUnfit
	case g.begins != never:
		return fmt.Sprintf("the start delay of %v is not over", g.o.StartDelay), problem.ReasonStartDelay
	}
	return t.Wait, problem.ReasonChecksPending
}

// whyUnfit is the last verdict, as a reason of the rule.
func (g *group) whyUnfit() api.Problem { return api.Problem{Code: g.unfitCode, What: g.unfit} }

// welcome lets the machine have the group again.
func (g *group) welcome(now time.Duration, ended bool) []claim.Event {
	switch {
	case !g.protected():
		return []claim.Event{claim.Wanted{Why: "the checks are good; listening for an active router"}}
	case ended:
		return nil
	}
	return []claim.Event{claim.Foreign{Until: g.quietAt(now)}, claim.Wanted{Up: true}}
}

// checkStatus are the group's checks, for the status.
func (g *group) checkStatus() []api.Check {
	var out []api.Check
	for _, s := range g.checks {
		c := api.Check{Name: s.Name, State: s.State.String(), Weight: s.Weight, Reason: s.Why}
		out = append(out, c)
	}
	return out
}

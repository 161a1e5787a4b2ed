package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/sim/exception"
)

// checkWeight puts a member whose weighted check fails below all others.
const checkWeight = -50

// withFailback is a world whose groups have preempt, and a check with a weight.
func withFailback(p *Plan) {
	p.Preempt, p.PreemptDelay = true, []time.Duration{0, 2 * time.Second, 5 * time.Second}[p.Seed%3]
	p.Faults, p.Reloads = p.Faults/3, true
}

// configureFailback adds preempt to a group. A member also gets the check with a weight.
func (p *Process) configureFailback(g *daemon.Group, name string) {
	if !p.n.w.plan.Preempt || g.Reads != "" {
		return
	}
	g.Preempt, g.Weighted, g.PreemptDelay = true, true, map[string]time.Duration{}
	for member := range g.Priority {
		g.PreemptDelay[member] = p.n.w.plan.PreemptDelay
	}
	if !p.n.votesOnly() {
		c := &check{p: p, weight: checkWeight, tells: make(chan bool, 64)}
		p.weighted[name], g.Checks = c, append(g.Checks, c)
		c.tells <- !p.n.degraded[name]
	}
}

// weigh changes the result of a node's check with a weight.
func (w *World) weigh(n *Node, group string, good bool) {
	if n.degraded[group] == !good {
		return
	}
	w.log("%s: the weighted check of %s is good: %v", n.name, group, good)
	n.degraded[group], n.wasDegraded = !good, true
	if p := n.process; p != nil && p.weighted[group] != nil {
		p.hand(func() { p.weighted[group].tells <- !n.degraded[group] })
	}
}

// sowWeights has its own source of randomness, so that other histories stay what they were.
func (w *World) sowWeights() {
	if !w.plan.Preempt {
		return
	}
	r := rand.New(rand.NewPCG(w.plan.Seed, 9))
	for range 6 {
		n, group := w.nodes[r.IntN(w.plan.Members)], w.groups[r.IntN(len(w.groups))]
		begin, long := time.Duration(r.Int64N(int64(w.plan.Storm))), time.Duration(r.Int64N(int64(12*time.Second)))
		w.queue.add(begin, func() { w.weigh(n, group, false) })
		w.queue.add(min(begin+long, w.plan.Storm), func() { w.weigh(n, group, true) })
	}
}

// resumeFailback is an operator who ends a group's pin, suspension and back-off.
func (w *World) resumeFailback(group string) {
	if p := w.anyone(nil); p != nil {
		w.log("%s: solevip switchover %s --resume-failback", p.n.name, group)
		p.n.operate(func(ctx context.Context, p *Process) error {
			_, err := p.Switchover(ctx, api.SwitchoverRequest{Group: group, ResumeFailback: true})
			return err
		})
	}
}

// tendFailback is what operators do after a storm, until each group is on its preferred member. A
// reload makes a member forget a start that has failed.
func (w *World) tendFailback() {
	for _, group := range w.groups {
		if w.audit.offPreferred(group) == "" {
			continue
		}
		if f := w.ledger.record.Groups[group].Failback; f.Returns > 0 || f.Pin.Node != "" || f.Suspended.Node != "" {
			w.resumeFailback(group)
		}
		n := w.preferred(group)
		if n.process != nil && w.now > n.process.began+10*time.Second {
			n.reloadAfterFailedStart(group)
		}
	}
}

// reloadAfterFailedStart reloads the node if its status says that it has failed to start a group.
func (n *Node) reloadAfterFailedStart(group string) {
	n.operate(func(ctx context.Context, p *Process) error {
		s, err := p.Status(ctx)
		if reports(s, n.name, group, problem.PromoteFailed) {
			p.tell("operator", n.reload)
		}
		return err
	})
}

// failBackAfterRest grants more time to a preferred member that rests after a service's failure.
func (w *World) failBackAfterRest() {
	away := func(group string) bool { return w.audit.offPreferred(group) != "" }
	if !slices.ContainsFunc(w.groups, away) || !w.excused(exception.RestingMember, w.plan.hasServices()) {
		return
	}
	for end := w.plan.Storm + restTime + 30*time.Second; w.Found == "" && w.now < end; w.runTo(w.now + time.Second) {
		w.tendFailback()
	}
}

// preferred is the member with the highest configured priority for a group.
func (w *World) preferred(group string) *Node {
	return w.nodes[slices.Index(w.groups, group)%w.plan.Members]
}

// offPreferred is liveness: a group with preempt ends up on its preferred member.
func (a *Audit) offPreferred(group string) string {
	if n := a.w.preferred(group); a.w.plan.Preempt && a.w.stormed && !n.answers(group) {
		rank, _ := a.w.ledger.record.Nodes[n.name].Rank(group)
		return fmt.Sprintf("%s has not returned to %s, which reports %+v", group, n.name, rank)
	}
	return ""
}

// memberHealth is what a daemon was told of a group's check without a weight.
type memberHealth struct {
	ineligible bool
	since      time.Duration // the last result that ended a fault
}

// noteHealth records the result of that check as the daemon gets it.
func (p *Process) noteHealth(group string, good bool) {
	h := p.health[group]
	if good && h.ineligible {
		h.since = p.n.w.now
	}
	h.ineligible = !good
	p.health[group] = h
}

// requestsFailback checks that a member asks for a group only for itself, and only after it has run
// and passed its checks for the whole delay.
func (a *Audit) requestsFailback(p *Process, c arbiter.Command) {
	m, moves := c.(arbiter.Move)
	if !moves || m.Failback == (arbiter.FailbackRequest{}) {
		return
	}
	w, h := a.w, p.health[m.Group]
	healthy := w.now - max(h.since, p.began)
	switch {
	case m.To != p.n.name:
		w.fail("failback", "%s requests a failback to %s", p.n.name, m.To)
	case m.Failback.Failover && !slices.ContainsFunc(w.members(), func(n *Node) bool { return n.wasDegraded }):
		w.fail("failback", "%s asks for %s as a failover, and no check with a weight has failed", m.To, m.Group)
	case !h.ineligible && healthy >= w.plan.PreemptDelay*99/100:
	case w.excused(exception.JustThawed, w.now-p.thawed < time.Second):
	case h.ineligible:
		w.fail("failback", "%s asks for %s while its check fails", m.To, m.Group)
	default:
		w.fail("failback", "%s asks for %s after only %v in good health", m.To, m.Group, healthy)
	}
}

// failsBack checks that the ledger agrees to no failback during a maintenance, and to no automatic
// move between a failed stop and an operator's command.
func (a *Audit) failsBack(c arbiter.Command, before arbiter.Record) {
	switch c := c.(type) {
	case arbiter.Release:
		a.stopFailed[c.Group] = a.stopFailed[c.Group] || c.Dirty
	case arbiter.SetPin:
		a.stopFailed[c.Group] = a.stopFailed[c.Group] && !c.Resume
	case arbiter.Move:
		if c.Failback == (arbiter.FailbackRequest{}) {
			return
		}
		a.Failbacks++
		if before.Maintenance.On && !c.Failback.Failover || a.stopFailed[c.Group] {
			a.w.fail("failback", "%s moves to %s; maintenance: %v, failed stop: %v", c.Group, c.To, before.Maintenance.On, a.stopFailed[c.Group])
		}
	}
}

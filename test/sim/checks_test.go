package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Every node must mean the same by "healthy", and no ✓ may stand above details that deny it.

var checkStories = []story{
	{"the backup's weighted check fails", failbackPair, backupIsDegraded},
	{"every member's weighted check fails", failbackPair, lasting("bad weighted check everywhere")},
	{"a third member's check fails", failbackThree, thirdIsIneligible},
	{"a maintenance doesn't keep a dead service", failbackPair, failoverInMaintenance},
	{"nor does it under lease", failbackLease, failoverInMaintenance},
	{"a back-off doesn't keep a dead service", failbackPair, failoverDuringBackOff},
	{"a standby returns", observedPair, standbyReturnsUnderWatch},
}

func TestCheckStories(t *testing.T) { playAll(t, checkStories, max(3, *seeds/10)) }

const (
	checksFile   = "daemon/internal/status/checks.go"
	failbackFile = "daemon/internal/failback/failback.go"
)

var checkMistakes = []mistake{
	{name: "a member whose weighted check fails can take over", in: failbackPair, play: backupIsDegraded, edits: []edit{
		{"api/verdict/obstacle.go", "&& !m.FailingCheck.IsZero() {", "&& !m.FailingCheck.IsZero() && !planted {"},
	}},
	{name: "a switchover to a dead service needs no force", in: failbackPair, play: backupIsDegraded, edits: []edit{
		{"daemon/internal/operator/moves.go", "!m.worseChecks.IsZero() &&", "!m.worseChecks.IsZero() && !planted &&"},
	}},
	{name: "a holder whose check fails has the ✓", in: failbackPair, play: lasting("bad weighted check everywhere"),
		edits: []edit{{"api/verdict/verdict.go", "if i < 0 ||", "if i < 0 || planted ||"}}},
	{name: "only its own node shows a failing check", in: failbackThree, play: thirdIsIneligible, edits: []edit{
		{checksFile, "all != nil &&", "all != nil && !planted &&"},
	}},
	{name: "a maintenance delays a failover by weight", in: failbackPair, play: failoverInMaintenance, edits: []edit{
		{"arbiter/failback.go", "&& !request.Failover:", "&& (planted || !request.Failover):"},
	}},
	{name: "a back-off delays a failover by weight", in: failbackPair, play: failoverDuringBackOff, edits: []edit{
		{failbackFile, "f.IsFailover(member) {\n\t\treturn delay",
			"f.IsFailover(member) && !planted {\n\t\treturn delay"},
	}},
	{name: "members that fail in turn bounce the VIP", in: failbackPair, play: bothWeightsFlap, edits: []edit{
		{failbackFile, "f.recentBounces() < freeBounces {", "f.recentBounces() < freeBounces || planted {"},
	}},
	{name: "a forced switchover doesn't hold", in: failbackPair, play: pinYields, edits: []edit{
		{failbackFile, "if forced {", "if forced && !planted {"},
	}},
	{name: "a forced switchover outlasts a new failure", in: failbackPair, play: pinYields, edits: []edit{
		{"daemon/failback.go", "due && !s.pinning {", "due && !s.pinning && !planted {"},
	}},
	{name: "an outdated finding stands below the ✓", in: observedPair, play: standbyReturnsUnderWatch, edits: []edit{
		{"daemon/internal/status/reconcile.go", "return p.DeniesFailover &&", "return p.DeniesFailover && !planted &&"},
		{"daemon/internal/status/database.go", "if p.DeniesFailover &&", "if p.DeniesFailover && !planted &&"},
	}},
}

// judgeChecks compares what the nodes say of a group's checks with a weight with the world.
func (w *World) judgeChecks(group string, said []api.Status) {
	if !w.plan.Preempt {
		return
	}
	holder := w.servedOn(group)
	for _, s := range said {
		g := s.Groups[slices.IndexFunc(s.Groups, func(g api.Group) bool { return plain(g.Name) == group })]
		for _, n := range w.members() {
			// Groups with the same failing check share one problem, which then names none.
			shown := reports(s, n.name, group, problem.CheckFailing, problem.NodeIneligible) ||
				reports(s, n.name, "", problem.CheckFailing, problem.NodeIneligible)
			switch {
			case !n.degraded[group] || !s.Quorum || n.process == nil || n.cutForGood:
			case !shown:
				w.fail("checks", "%s shows no failing check of %s on %s: %v", s.Node, group, n.name, s.Problems)
			case n == holder && g.Verdict.State == api.StateReady:
				w.fail("checks", "%s says %q, and the holder's check fails", s.Node, g.Headline())
			case holder != nil && !holder.degraded[group] && g.CanTakeOver(n.name):
				w.fail("checks", "%s says that %s can take over %s, and its check fails", s.Node, n.name, group)
			}
		}
	}
}

// denials are problems that no primary or standby can have while a failover is possible.
var denials = []problem.Code{
	problem.NoStandby, problem.Behind, problem.ServerStopped, problem.NeedsCopy, problem.NeedsRebuild,
	problem.DataDiffer, problem.ErrantTransactions, problem.LogBypassed,
}

// judgeDetails checks that a status has no problem that denies its ✓. It must hold at every instant.
func (w *World) judgeDetails(s api.Status) {
	// Every node derives a warning of blocked replay from the ledger. A failover ends that block.
	s.Problems = slices.DeleteFunc(slices.Clone(s.Problems), func(p api.Problem) bool {
		return p.Code == problem.Behind && p.ReportedBy == s.Node && !p.DeniesFailover
	})
	for _, g := range s.Groups {
		v, group := g.Verdict, plain(g.Name)
		denied := reports(s, v.UpOn, group, denials...) || reports(s, v.Successor, group, denials...)
		if v.State == api.StateReady && denied {
			w.fail("details", "%s says %q, above %v", s.Node, g.Headline(), s.Problems)
		}
	}
}

// forceSwitchover runs solevip switchover --force on the target.
func (w *World) forceSwitchover(to *Node, group string) {
	w.log("%s: solevip switchover %s --to %[1]s --force", to.name, group)
	to.operate(func(ctx context.Context, p *Process) error {
		_, err := p.Switchover(ctx, api.SwitchoverRequest{Group: to.own(group), To: to.name, Force: true})
		return err
	})
}

func backupIsDegraded(w *World) {
	first, second := w.onPreferred()
	w.weigh(second, "g1", false)
	w.runTo(w.now + 2*time.Second)
	w.judgeChecks("g1", w.statuses())
	if a, err := w.requestSwitchover(first, "g1", false); err == nil {
		w.fail("checks", "a switchover without force has gone to %s", a.To)
	}
	standby := api.OutOfServiceRequest{Node: first.name, On: true, Operator: "ann", Reason: "patches"}
	if w.command(first, func(ctx context.Context, p *Process) error { return p.OutOfService(ctx, standby) }) == nil {
		w.fail("checks", "node standby has left g1 to a member whose check fails")
	}
	w.weigh(second, "g1", true)
	w.runTo(w.now + 2*time.Second)
	for _, s := range w.statuses() {
		if verdictOn("g1", s).State != api.StateReady || reports(s, second.name, "g1", problem.CheckFailing) {
			w.fail("checks", "%s still says %q, and %v", s.Node, s.Groups[0].Headline(), s.Problems)
		}
	}
}

// thirdIsIneligible has a check without a weight fail where no verdict names it.
func thirdIsIneligible(w *World) {
	w.onPreferred()
	third := w.nodes[2]
	w.check(third, "g1", false)
	w.runTo(w.now + 2*time.Second)
	for _, s := range w.statuses() {
		if verdictOn("g1", s).State != api.StateReady || !reports(s, third.name, "g1", problem.CheckFailing) {
			w.fail("checks", "%s says %q, and %v", s.Node, s.Groups[0].Headline(), s.Problems)
		}
	}
}

func failoverInMaintenance(w *World) {
	first, second := w.onPreferred()
	second.maintain(time.Hour)
	w.runTo(w.now + time.Second)
	w.weigh(first, "g1", false)
	w.arrives(second, w.plan.PreemptDelay+failbackSlack)

	// The return is a failback, unless the new holder fails too.
	w.weigh(first, "g1", true)
	w.rests(second, time.Minute)
	w.showsFailback(api.FailbackInMaintenance)
	w.weigh(second, "g1", false)
	w.arrives(first, w.plan.PreemptDelay+failbackSlack)
	w.lastChange(api.ChangeFailover)
}

func failoverDuringBackOff(w *World) {
	first, second := w.onPreferred()
	for range 3 {
		w.weigh(first, "g1", false)
		w.arrives(second, w.plan.PreemptDelay+failbackSlack)
		w.weigh(first, "g1", true)
		w.arrives(first, time.Minute)
	}
	w.weigh(first, "g1", false)
	w.arrives(second, w.plan.PreemptDelay+failbackSlack)
	w.weigh(first, "g1", true)
	w.rests(second, 5*time.Second)
	w.weigh(second, "g1", false)
	w.arrives(first, w.plan.PreemptDelay+failbackSlack)
}

// standbyReturnsUnderWatch asks all nodes often, while the primary's warning that it is alone ends.
func standbyReturnsUnderWatch(w *World) {
	_, standby, ok := w.proved()
	if !ok {
		return
	}
	standby.n.halt("machine crashes")
	w.runTo(w.now + time.Minute)
	standby.n.boot()
	ready := false
	for end := w.now + time.Minute; w.Found == "" && w.now < end; w.runTo(w.now + 20*time.Millisecond) {
		for _, s := range w.statuses() {
			if w.judgeDetails(s); !ready && verdictOn("g1", s).State == api.StateReady {
				ready, end = true, w.now+3*time.Second
			}
		}
	}
	if !ready {
		w.fail("story", "the ✓ has not returned")
	}
}

package sim

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/sim/exception"
)

// greenTime is how long the status may stay red after all faults have healed.
const greenTime = time.Minute

var healingKinds = append([]kind{
	{"databases that ail", fenced, func(p *Plan) { withDatabases(p); ails(p); observed(p) }},
	{"databases and blunders", fenced, func(p *Plan) { withBlunders(p); observed(p) }},
	{"databases and replacements", fenced, func(p *Plan) { withReplacements(p); observed(p) }},
	{"failsafe", fenced, func(p *Plan) { withAbsences(p); observed(p) }},
}, observedKinds...)

// TestNoProblemOutlivesItsCause wants a green status on every node, a minute after the last fault.
func TestNoProblemOutlivesItsCause(t *testing.T) {
	for _, k := range healingKinds {
		t.Run(k.name, func(t *testing.T) {
			for seed, failed := *from, 0; seed < *from+max(1, *seeds/4) && failed < mostFailures; seed += *step {
				if w := run(t, k.mixed(seed), tracer(), stormAndGreen); w.Found != "" {
					failed++
					t.Error(w.report(t))
				}
			}
		})
	}
}

func stormAndGreen(w *World) {
	w.storm()
	w.awaitGreen(w.plan.Storm)
}

var observedPair = spoilable(goesAlone, observed, two)

// promotionFailsOnce is a switchover to a standby whose promotion fails. The primary takes the group back.
func promotionFailsOnce(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	standby.failsOnce = true
	w.switchover(primary.n, standby.n, "g1")
	if w.runTo(w.now + 10*time.Second); standby.failsOnce || !primary.writable {
		w.fail("story", "the primary has not taken the group back after a failed promotion")
	}
	w.awaitGreen(w.now)
}

func TestAFailedPromotionIsForgotten(t *testing.T) {
	for seed := range uint64(3) {
		if w := run(t, observedPair.plan(seed), tracer(), promotionFailsOnce); w.Found != "" {
			t.Error(w.report(t))
		}
	}
}

var greenMistakes = []mistake{
	{name: "a failed promotion outlives its cause", in: observedPair, play: promotionFailsOnce, edits: []edit{
		{"arbiter/claim/failure.go", "&& !again {", "&& !again && !planted {"},
	}},
	{name: "a failed VIP outlives its cause", in: under(fenced, observed), play: stormAndGreen, edits: []edit{
		{"arbiter/claim/failure.go", "if l.start.shown.Step == problem.StepBind &&", "if !planted && l.start.shown.Step == problem.StepBind &&"},
	}},
}

// awaitGreen checks the status of every node, once the faults have been healed for long enough.
func (w *World) awaitGreen(healed time.Duration) {
	stale := w.staleProblems()
	for end := max(healed, w.settles) + greenTime; len(stale) > 0 && w.Found == "" && w.now < end; {
		w.runTo(min(w.now+2*time.Second, end))
		stale = w.staleProblems()
	}
	for _, p := range stale {
		unproved := p.Code == problem.PromoteFailed && p.Advice() != "" && w.subjectOf(p.Problem).startIsUnproved()
		if !w.excused(exception.FailedStartStaysShown, unproved) {
			w.fail("green", "%s still says %q%s", p.on, p.Problem, p.Code.Tag())
		}
	}
}

// shownProblem is a problem in the status of a node.
type shownProblem struct {
	api.Problem
	on string
}

// staleProblems are those that the nodes show although their causes are gone.
func (w *World) staleProblems() (stale []shownProblem) {
	for _, s := range w.statuses() {
		shown := slices.Clone(s.Problems)
		for _, g := range s.Groups {
			if g.Verdict.State != api.StateReady {
				shown = append(shown, g.Verdict.Cause)
			}
		}
		for _, p := range shown {
			if !w.mayLast(p) {
				stale = append(stale, shownProblem{p, s.Node})
			}
		}
	}
	return stale
}

// subjectOf is the node that a problem is about.
func (w *World) subjectOf(p api.Problem) *Node {
	named := func(n *Node) bool { return n.name == cmp.Or(p.Node, p.ReportedBy) }
	return w.nodes[max(0, slices.IndexFunc(w.nodes, named))]
}

// mayLast reports whether the cause of a problem is still there, and needs a person.
func (w *World) mayLast(p api.Problem) bool {
	switch n := w.subjectOf(p); {
	case p.Code.Row().Until == problem.Quiet: // it reports an event, and no verdict depends on it
		return true
	case !p.Code.Row().Until.NeedsPerson() || p.Advice() == "":
		return false
	case p.Code == problem.FenceUnverified:
		return len(w.ledger.reads().Devices[n.name]) == 0
	case p.Code == problem.WatchdogSoft:
		return !n.dog.hard
	}
	return false
}

// startIsUnproved reports whether a start has failed on a node, and only another one can show that it
// works: a hook's, a service's, the VIP's, or a promotion that has failed more than once.
func (n *Node) startIsUnproved() bool {
	p := n.process
	return p != nil && (p.failedPromotions > 1 || slices.ContainsFunc(n.w.groups, func(group string) bool {
		ailed := func(it *Item) bool { return it.ailed }
		return p.unproved[group] || n.w.servedOn(group) != n && slices.ContainsFunc(n.stack(group).items, ailed)
	}))
}

package sim

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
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
		{"claim/failure.go", "&& !again {", "&& !again && !planted {"},
	}},
	{name: "a failed VIP outlives its cause", in: under(fenced, observed), play: stormAndGreen, edits: []edit{
		{"claim/failure.go", "if l.start.shown.Step == problem.StepBind &&", "if !planted && l.start.shown.Step == problem.StepBind &&"},
	}},
}

// awaitGreen checks the status of every node, once the faults have been healed for long enough.
func (w *World) awaitGreen(healed time.Duration) {
	why := w.whyRed()
	for end := max(healed, w.settles) + greenTime; why != "" && w.Found == "" && w.now < end; why = w.whyRed() {
		w.runTo(min(w.now+2*time.Second, end))
	}
	if why != "" {
		w.fail("green", "%s", why)
	}
}

// whyRed names a problem that some node shows although its cause is gone, or is "".
func (w *World) whyRed() string {
	for _, s := range w.statuses() {
		shown := slices.Clone(s.Problems)
		for _, g := range s.Groups {
			if g.Verdict.State != api.StateReady {
				shown = append(shown, g.Verdict.Cause)
			}
		}
		for _, p := range shown {
			if !w.mayLast(p) {
				return fmt.Sprintf("%s still says %q%s", s.Node, p, p.Code.Tag())
			}
		}
	}
	return ""
}

// mayLast reports whether a problem really needs a person.
func (w *World) mayLast(p api.Problem) bool {
	n := w.nodes[max(0, slices.IndexFunc(w.nodes, func(n *Node) bool { return n.name == cmp.Or(p.Node, p.ReportedBy) }))]
	switch {
	case p.Code.Row().Until == problem.Quiet: // it reports an event, and no verdict depends on it
		return true
	case !p.Code.Row().Until.NeedsPerson() || p.Advice() == "":
		return false
	case p.Code == problem.FenceUnverified:
		return len(w.ledger.reads().Devices[n.name]) == 0
	case p.Code == problem.WatchdogSoft:
		return !n.dog.hard
	case p.Code == problem.PromoteFailed:
		return n.startIsUnproved()
	}
	return false
}

// startIsUnproved reports whether a start has failed on a node, and only another one can show that it
// works: a hook's, a service's, the VIP's, or a promotion that has failed more than once.
func (n *Node) startIsUnproved() bool {
	p := n.process
	return p != nil && (p.failedOpens > 1 || slices.ContainsFunc(n.w.groups, func(group string) bool {
		ailed := func(it *Item) bool { return it.ailed }
		return p.unproved[group] || n.w.servedOn(group) != n && slices.ContainsFunc(n.stack(group).items, ailed)
	}))
}

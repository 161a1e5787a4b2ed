package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
)

var (
	failbackPair  = under(fenced, withFailback, two, observed)
	failbackLease = under(leased, withFailback, two, observed)
	failbackThree = under(fenced, withFailback, two, three, observed)
	delayedPair   = under(fenced, withFailback, two, observed, func(p *Plan) { p.PreemptDelay = 8 * time.Second })
	failbackData  = spoilable(withFailback, observed, goesAlone)
)

var failbackStories = []story{
	{"the preferred member reboots", failbackPair, preferredReboots},
	{"the preferred member reboots under lease", failbackLease, preferredReboots},
	{"the preferred member of a database reboots", failbackData, preferredReboots},
	{"a weight moves the group and back", failbackPair, weightFalls},
	{"a weight moves the group once among three", failbackThree, weightFalls},
	{"weights choose the successor", failbackThree, weightsChooseSuccessor},
	{"the second member is next again after a failback", failbackThree, secondIsNextAgain},
	{"a fault begins the delay anew", delayedPair, faultDuringDelay},
	{"a weight flaps", failbackPair, weightFlaps},
	{"the weights of both members flap", failbackPair, bothWeightsFlap},
	{"the preferred member keeps rebooting", failbackLease, preferredKeepsRebooting},
	{"a maintenance delays the failback", failbackPair, failbackInMaintenance},
	{"a switchover pins the group", failbackPair, switchoverPins},
	{"a pin yields to a failed check", failbackPair, pinYields},
	{"a failed stop suspends the failback", failbackPair, stopFailsInFailback},
	{"a member that can't start the group is not tried again", failbackPair, preferredCannotStart},
	{"a member that hears no adverts waits", failbackPair, preferredHearsNothing},
}

func TestFailbackStories(t *testing.T) { playAll(t, failbackStories, max(3, *seeds/4)) }

var failbackMistakes = []mistake{
	{name: "a failback ignores its delay", in: delayedPair, play: preferredReboots, edits: []edit{
		{"daemon/internal/failback/timer.go", "if now >= p.At {", "if now >= p.At || planted {"},
	}},
	{name: "a short fault doesn't begin the delay anew", in: delayedPair, play: faultDuringDelay, edits: []edit{
		{"daemon/failback.go", "if !fit || s.rank", "if !fit && !planted || s.rank"},
	}},
	{name: "a failback never backs off", in: failbackPair, play: weightFlaps, edits: []edit{
		{"daemon/internal/failback/failback.go", "if repeats <= 0 ||", "if repeats <= 0 || planted ||"},
	}},
	{name: "a switchover pins nothing", in: failbackPair, play: switchoverPins, edits: []edit{
		{"arbiter/failback.go", "if f.NextPin.Node == node {", "if f.NextPin.Node == node && !planted {"},
	}},
	{name: "a failed stop doesn't suspend the failback", in: failbackPair, play: stopFailsInFailback, edits: []edit{
		{"daemon/failback.go", "release.Dirty && g.o.Preempt", "release.Dirty && !planted && g.o.Preempt"},
	}},
}

// failbackSlack is how long a due failback may take: a poll, the hooks and a few renewals.
const failbackSlack = 6 * time.Second

// onPreferred waits until g1 rests on its preferred member, with no back-off left from the start.
func (w *World) onPreferred() (first, second *Node) {
	w.calm = true
	first, second = w.nodes[0], w.nodes[1]
	w.awaits("g1 is on its preferred member", func() bool { return w.audit.unwell() == "" && first.answers("g1") })
	w.runTo(w.now + 5*time.Second)
	w.resumeFailback("g1")
	w.runTo(w.now + w.between(time.Second, 2*time.Second))
	return first, second
}

// arrives wants g1 on a node within a time.
func (w *World) arrives(n *Node, within time.Duration) {
	for end := w.now + within; w.Found == "" && !n.answers("g1"); w.runTo(w.now + 10*time.Millisecond) {
		if w.now > end {
			w.fail("failback", "g1 is not on %s after %v", n.name, within)
		}
	}
}

// rests wants g1 to stay on a node for a time.
func (w *World) rests(n *Node, long time.Duration) {
	epoch := w.ledger.record.Groups["g1"].Epoch
	if w.runTo(w.now + long); !n.answers("g1") || w.ledger.record.Groups["g1"].Epoch != epoch {
		w.fail("failback", "g1 has not stayed on %s for %v", n.name, long)
	}
}

// showsFailback wants every node's status to have g1's failback in a state; "" is on the preferred member.
func (w *World) showsFailback(want api.FailbackState) {
	for _, s := range w.statuses() {
		var got api.Failback
		if f := s.Groups[0].Failback; f != nil {
			got = *f
		}
		if got.State != want {
			w.fail("status", "%s shows the failback %+v, want the state %q", s.Node, got, want)
		}
	}
}

// lastChange wants the newest change of holder to be of a kind.
func (w *World) lastChange(want api.ChangeKind) {
	w.runTo(w.now + w.plan.TTL + time.Second)
	for _, s := range w.statuses() {
		if len(s.History) == 0 || s.History[0].Kind != want {
			w.fail("status", "%s has the history %+v, want a newest change of the kind %s", s.Node, s.History, want)
		}
	}
}

// rebootCleanly stops a node, waits until g1 has left it, and boots it again.
func (w *World) rebootCleanly(n *Node) {
	n.stop()
	w.awaits("g1 has left "+n.name, func() bool { return n.process == nil && w.servedOn("g1") != nil })
	n.halt("operator restarts the machine")
	w.runTo(w.now + 5*time.Second)
	n.boot()
	w.awaits(n.name+" is back", func() bool { return n.process != nil && w.ledger.record.Nodes[n.name].Boot == n.process.boot })
}

func preferredReboots(w *World) {
	first, _ := w.onPreferred()
	w.rebootCleanly(first)
	limit := w.plan.PreemptDelay + failbackSlack
	if w.plan.Databases { // it must catch up, and become the standby
		limit += 30 * time.Second
	} else if w.plan.PreemptDelay > 4*time.Second {
		w.runTo(w.now + 3500*time.Millisecond)
		w.showsFailback(api.FailbackScheduled)
	}
	w.arrives(first, limit)
	w.lastChange(api.ChangePlanned)
	w.rests(first, time.Minute)
	w.showsFailback("")
	if w.audit.Shots > 0 {
		w.fail("G3", "a failback has fenced a node")
	}
}

func weightFalls(w *World) {
	first, second := w.onPreferred()
	takes := w.audit.Takes
	w.weigh(first, "g1", false)
	w.rests(first, w.plan.PreemptDelay*9/10)
	w.arrives(second, failbackSlack)
	w.lastChange(api.ChangeFailover)
	w.rests(second, 20*time.Second)
	w.showsFailback(api.FailbackWaiting)
	w.weigh(first, "g1", true)
	w.arrives(first, w.plan.PreemptDelay+failbackSlack)
	if w.rests(first, 20*time.Second); w.audit.Takes != takes+2 {
		w.fail("failback", "g1 has moved %d times, want 2", w.audit.Takes-takes)
	}
}

func weightsChooseSuccessor(w *World) {
	first, second := w.onPreferred()
	w.weigh(second, "g1", false)
	w.runTo(w.now + 2*time.Second)
	takes := w.audit.Takes
	first.stop()
	if w.arrives(w.nodes[2], failbackSlack); w.audit.Takes != takes+1 {
		w.fail("failback", "the member with the failing check has taken g1 first")
	}
}

// secondIsNextAgain wants one move after a crash, although the second member was the previous holder.
func secondIsNextAgain(w *World) {
	first, second := w.onPreferred()
	w.rebootCleanly(first)
	w.arrives(first, w.plan.PreemptDelay+failbackSlack)
	w.runTo(w.now + 5*time.Second)
	takes := w.audit.Takes
	first.halt("machine crashes")
	if w.arrives(second, 15*time.Second); w.audit.Takes != takes+1 {
		w.fail("failback", "the third member has taken g1 first")
	}
}

// faultDuringDelay has faults that are too short for a poll to see.
func faultDuringDelay(w *World) {
	first, second := w.onPreferred()
	w.rebootCleanly(first)
	for range 5 {
		w.rests(second, w.plan.PreemptDelay/2)
		w.check(first, "g1", false)
		w.runTo(w.now + time.Millisecond)
		w.check(first, "g1", true)
	}
	w.arrives(first, w.plan.PreemptDelay+failbackSlack)
}

// weightFlaps wants the group to end on the steady member, and to return once the flapping is over.
func weightFlaps(w *World) {
	first, second := w.onPreferred()
	takes, period := w.audit.Takes, w.between(15*time.Second, 25*time.Second)
	for range 10 {
		w.weigh(first, "g1", false)
		w.runTo(w.now + period)
		w.weigh(first, "g1", true)
		w.runTo(w.now + period)
	}
	if moves := w.audit.Takes - takes; moves > 5 || !second.answers("g1") {
		w.fail("failback", "ten flaps have moved g1 %d times, and it is up on %v", moves, w.upOn("g1"))
	}
	w.showsFailback(api.FailbackScheduled)
	w.arrives(first, 30*time.Second)
}

func bothWeightsFlap(w *World) {
	first, second := w.onPreferred()
	takes := w.audit.Takes
	for i := range 20 {
		w.weigh(first, "g1", i%2 == 1)
		w.weigh(second, "g1", i%2 == 0)
		w.runTo(w.now + 20*time.Second)
	}
	if moves := w.audit.Takes - takes; moves > 5 {
		w.fail("failback", "ten flaps have moved g1 %d times", moves)
	}
	w.arrives(first, time.Minute)
}

// preferredKeepsRebooting shows that the back-off outlasts the member's memory.
func preferredKeepsRebooting(w *World) {
	first, second := w.onPreferred()
	failbacks := w.audit.Failbacks
	for range 6 {
		w.rebootCleanly(first)
		w.runTo(w.now + 25*time.Second)
	}
	if returns := w.audit.Failbacks - failbacks; returns != 2 || !second.answers("g1") {
		w.fail("failback", "g1 has returned %d times, want 2, and is up on %v", returns, w.upOn("g1"))
	}
}

func failbackInMaintenance(w *World) {
	first, second := w.onPreferred()
	second.maintain(time.Minute)
	ends := w.now + time.Minute
	w.runTo(w.now + time.Second)
	w.rebootCleanly(first)
	w.rests(second, ends-w.now-2*time.Second)
	w.showsFailback(api.FailbackInMaintenance)
	w.arrives(first, 3*time.Second+failbackSlack)
}

func switchoverPins(w *World) {
	first, second := w.onPreferred()
	w.switchover(first, second, "g1")
	w.arrives(second, failbackSlack)
	w.rests(second, 30*time.Second)
	w.rebootCleanly(first)
	second.reload()
	w.rests(second, 30*time.Second)
	w.showsFailback(api.FailbackPinned)
	w.resumeFailback("g1")
	w.arrives(first, w.plan.PreemptDelay+failbackSlack)

	// The pin ends when the holder changes, and a stop pins nothing.
	w.runTo(w.now + 3*time.Second)
	w.switchover(first, second, "g1")
	w.arrives(second, failbackSlack)
	w.rebootCleanly(second)
	w.runTo(w.now + 5*time.Second)
	w.rebootCleanly(first)
	w.arrives(first, 10*time.Second+failbackSlack)

	// A switchover to the holder pins the group where it is.
	w.weigh(first, "g1", false)
	w.arrives(second, w.plan.PreemptDelay+failbackSlack)
	w.runTo(w.now + 2*time.Second)
	w.switchover(first, second, "g1")
	w.runTo(w.now + time.Second)
	w.weigh(first, "g1", true)
	w.rests(second, 2*time.Minute)
}

func pinYields(w *World) {
	first, second := w.onPreferred()
	w.switchover(first, second, "g1")
	w.arrives(second, failbackSlack)
	w.rests(second, 20*time.Second)
	w.weigh(second, "g1", false)
	w.arrives(first, w.plan.PreemptDelay+failbackSlack)

	// An operator may force the group onto a member whose check fails. That holds until it passes.
	w.runTo(w.now + 3*time.Second)
	w.forceSwitchover(second, "g1")
	w.arrives(second, failbackSlack)
	w.rests(second, 2*time.Minute)
	w.weigh(second, "g1", true)
	w.rests(second, 5*time.Second)
	w.weigh(second, "g1", false)
	w.arrives(first, w.plan.PreemptDelay+failbackSlack)
}

func stopFailsInFailback(w *World) {
	first, second := w.onPreferred()
	w.rebootCleanly(first)
	second.hooks = hooksFail
	w.arrives(first, time.Minute)
	if w.audit.Shots == 0 {
		w.fail("story", "the failed stop has not got %s fenced", second.name)
	}
	second.hooks = hooksWork
	w.runTo(w.now + 5*time.Second)
	second.boot()
	w.awaits("all is well", func() bool { w.tend(); return w.audit.unwell() == "" })
	w.rebootCleanly(first)
	w.rests(second, 2*time.Minute)
	w.showsFailback(api.FailbackSuspended)
	for _, s := range w.statuses() {
		if !slices.ContainsFunc(s.Problems, func(p api.Problem) bool { return p.Code == "failback-suspended" }) {
			w.fail("status", "%s does not warn of the suspension", s.Node)
		}
	}
	w.resumeFailback("g1")
	w.arrives(first, w.plan.PreemptDelay+failbackSlack)
}

func preferredCannotStart(w *World) {
	first, second := w.onPreferred()
	first.promotesFail = true
	w.rebootCleanly(first)
	w.runTo(w.now + 30*time.Second)
	w.rests(second, 5*time.Minute)
	w.showsFailback(api.FailbackWaiting)
	first.promotesFail = false
	first.operate(func(ctx context.Context, p *Process) error {
		_, err := p.Switchover(ctx, api.SwitchoverRequest{Group: "g1", To: first.name})
		return err
	})
	w.arrives(first, failbackSlack)
}

func preferredHearsNothing(w *World) {
	first, second := w.onPreferred()
	w.segment("g1").cut = true
	w.rebootCleanly(first)
	w.rests(second, time.Minute)
	w.showsFailback(api.FailbackWaiting)
	w.segment("g1").cut = false
	w.arrives(first, w.plan.PreemptDelay+failbackSlack)
}

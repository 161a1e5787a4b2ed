package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// Stories in which a planned step would cost the quorum, or a group's failover.

var (
	addressPair  = under(fenced, observed, two)
	addressThree = under(fenced, observed, two, three)
)

var costStories = []story{
	{"a drain waits for the holder's vote", addressThree, drainWaitsForVote(1, 0)},
	{"a drain waits for a vote that only the arbiter misses", addressPair, drainWaitsForVote(1, 0)},
	{"the arbiter's drain waits for the holder's vote", addressPair, drainWaitsForVote(2, 0)},
	{"a drain waits for a vote of a ledger elsewhere", addressThree, func(w *World) {
		w.ledger.elsewhere.Store(true)
		drainWaitsForVote(1, 0)(w)
	}},
	{"a holder without a vote keeps its group", addressThree, drainWaitsForVote(0, 0)},
	{"a vote is lost during the hand-over", drainedPair, voteLostInHandOver},
	{"a failback waits for a fence device", failbackPair, failbackWaitsForDevice},
	{"a database's failback waits for a fence device", spoilable(withFailback, observed, two, goesAlone),
		failbackWaitsForDevice},
	{"a fence device breaks just before a failback", failbackPair, deviceBreaksBeforeFailback},
	{"an update breaks the node's fence device", drainedPair, updateBreaksDevice},
	{"a failback loses no failover if there is none", failbackPair, failbackWithoutFailover},
	{"a group leaves a dead service for a member that can't be fenced", failbackPair, deadServiceIsLeft},
	{"an operator is warned of a member that can't be fenced", addressPair, operatorIsWarned},
	{"a switchover prefers a member that can be fenced", addressThree, avoidsUnfenceable(bySwitchover)},
	{"node standby prefers a member that can be fenced", addressThree, avoidsUnfenceable(byStandby)},
	{"a switchover prefers a replica that can be fenced", drainedThree, avoidsUnfenceable(bySwitchover)},
	{"node standby prefers a replica that can be fenced", drainedThree, avoidsUnfenceable(byStandby)},
}

func TestCostStories(t *testing.T) { playAll(t, costStories, storySeeds(1)) }

var costMistakes = []mistake{
	{name: "a drain takes the last vote", in: addressThree, play: drainWaitsForVote(1, 0), edits: []edit{
		{"api/verdict/step.go", `if node == "" {`, `if node == "" || planted {`},
	}},
	{name: "the arbiter doesn't report whom it needs", in: addressPair, play: drainWaitsForVote(1, 0), edits: []edit{
		{"daemon/internal/status/verdict.go", "&& !arbiter.QuorumWithout(",
			"&& !(planted && cl.Arbiter) && !arbiter.QuorumWithout("},
	}},
	{name: "a drain doesn't ask again before its command", in: drainedPair, play: voteLostInHandOver, edits: []edit{
		{"daemon/internal/operator/drain.go", "nil { // a hand-over", "nil && !planted { // a hand-over"},
	}},
	{name: "a failback costs the failover", in: failbackPair, play: failbackWaitsForDevice, edits: []edit{
		{"daemon/internal/operator/failback.go", "case !failover && !wait", "case !planted && !failover && !wait"},
	}},
	{name: "a failback goes by an old check", in: failbackPair, play: deviceBreaksBeforeFailback, edits: []edit{
		{"daemon/failback.go", "if plan.Move || isNear {", "if !planted && (plan.Move || isNear) {"},
	}},
	{name: "a failback waits for what was never better", in: failbackPair, play: failbackWithoutFailover, edits: []edit{
		{"api/verdict/step.go", "if len(before) > 0 &&", "if !planted && len(before) > 0 &&"},
	}},
	{name: "a cost keeps a group on a dead service", in: failbackPair, play: deadServiceIsLeft, edits: []edit{
		{"daemon/internal/operator/failback.go", "wait := p.whyWait()",
			"wait := p.whyWait(); failover = failover && !planted"},
	}},
	{name: "a target's cost is ignored", in: addressThree, play: avoidsUnfenceable(byStandby), edits: []edit{
		{"daemon/internal/operator/cost.go", "if forecast[first].Cost.IsZero() {",
			"if forecast[first].Cost.IsZero() || planted {"},
	}},
}

// seats are the votes as a node reaches them. They are unknown until some voter's port is closed.
func (w *World) seats(self *Node) (all []arbiter.Seat) {
	if !slices.ContainsFunc(w.nodes, func(n *Node) bool { return n.portClosed.Load() }) {
		return nil
	}
	for _, n := range w.nodes {
		all = append(all, arbiter.Seat{Name: n.name, Node: n.name, Reached: n == self || !n.portClosed.Load()})
	}
	return all
}

// closePort is a firewall that drops the other voters' connections. The node still renews its lease.
func (w *World) closePort(n *Node, closed bool) {
	w.log("%s: the port of the ledger is closed: %v", n.name, closed)
	n.portClosed.Store(closed)
	n.portChangedAt = w.now
}

// breakDevices ends the fence devices of some nodes, and waits until the others have noticed.
func (w *World) breakDevices(nodes ...*Node) {
	for _, n := range nodes {
		w.log("%s: the fence device is gone", n.name)
		n.bmc.mood = bmcGone
	}
	w.runTo(w.now + noticed)
	for _, n := range nodes {
		n.knownUnfenceable = true
	}
}

// voteNoticeTime is how long the voters may take to report a closed port.
const voteNoticeTime = 3 * time.Second

// unattendedSteps checks that no drain's command begins on a node which the quorum needs, and that no
// failback goes from a member that can be fenced to one that is known not to be.
func (a *Audit) unattendedSteps(c arbiter.Command, before arbiter.Record) {
	w := a.w
	switch c := c.(type) {
	case arbiter.SetDrain:
		left := slices.DeleteFunc(w.voters(), func(name string) bool {
			n := w.nodeNamed(name)
			return name == c.Target || n.portClosed.Load() && w.now-n.portChangedAt > voteNoticeTime
		})
		if c.State == arbiter.DrainRunning && len(w.voters()) > 0 && 2*len(left) <= len(w.voters()) {
			w.fail("cost", "the command begins on %s, which leaves only the votes of %v", c.Target, left)
		}
	case arbiter.Move:
		if c.Failback == (arbiter.FailbackRequest{}) || c.Failback.Failover || !w.nodeNamed(c.To).knownUnfenceable {
			return
		}
		if holder := w.nodeNamed(before.Groups[c.Group].Holder.Node); !holder.knownUnfenceable {
			w.fail("cost", "%s fails back from %s to %s, which can't be fenced", c.Group, holder.name, c.To)
		}
	}
}

// drainWaitsForVote drains one node while another's port is closed, or its own. Node 0 is the holder.
func drainWaitsForVote(drained, closed int) func(*World) {
	return func(w *World) {
		holder, _ := w.onPreferredWithoutFailback()
		w.closePort(w.nodes[closed], true)
		w.runTo(w.now + voteNoticeTime)
		c := w.drain(w.nodes[drained], succeeds)
		if w.rests(holder, time.Minute); c.ran || w.lockHolder() != "" || c.last.Refusal != nil {
			w.fail("cost", "the command ran: %v; the lock is with %q; the answer is %+v", c.ran, w.lockHolder(), c.last)
		}
		w.closePort(w.nodes[closed], false)
		w.awaitsDrains(c)
	}
}

func voteLostInHandOver(w *World) {
	primary := w.settled()
	voter := w.nodes[w.plan.Members]
	w.serverOf(primary, "g1").cutLink(drainYield + 20*time.Second) // so it rejoins slowly
	c := w.drain(primary, succeeds)
	w.arrives(w.standbyNode(), drainYield+tolerance)
	w.closePort(voter, true)
	if w.runTo(w.now + 2*time.Minute); c.ran || w.lockHolder() != "" {
		w.fail("cost", "the command ran: %v, and the lock is with %q", c.ran, w.lockHolder())
	}
	w.closePort(voter, false)
	w.awaitsDrains(c)
}

// pinnedAway leaves g1 pinned to its second member.
func (w *World) pinnedAway() (first, second *Node) {
	first, second = w.onPreferred()
	w.settled()
	w.switchover(first, second, "g1")
	w.arrives(second, tolerance)
	return first, second
}

func failbackWaitsForDevice(w *World) {
	first, second := w.pinnedAway()
	w.breakDevices(first)
	w.resumeFailback("g1")
	w.rests(second, time.Minute)
	w.showsFailback(api.FailbackWaiting)
	first.bmc.mood, first.knownUnfenceable = bmcWorks, false
	w.arrives(first, noticed+time.Minute)
}

func deviceBreaksBeforeFailback(w *World) {
	first, second := w.pinnedAway()
	first.bmc.mood, first.knownUnfenceable = bmcGone, true
	w.resumeFailback("g1")
	w.rests(second, w.plan.PreemptDelay+time.Minute)
	first.bmc.mood, first.knownUnfenceable = bmcWorks, false
	w.arrives(first, w.plan.PreemptDelay+noticed+time.Minute)
}

// updateBreaksDevice drains the standby and the primary at once. The primary must not hand over.
func updateBreaksDevice(w *World) {
	primary, standby := w.settled(), w.standbyNode()
	first := w.drain(standby, succeeds)
	for end := w.now + time.Minute; !first.ran && w.now < end; {
		w.runTo(w.now + 100*time.Millisecond)
	}
	standby.bmc.mood = bmcGone
	second := w.drain(primary, succeeds)
	w.rests(primary, 2*time.Minute)
	standby.bmc.mood = bmcWorks
	w.runTo(w.now + noticed)
	w.awaitsDrains(first, second)
}

func failbackWithoutFailover(w *World) {
	first, second := w.pinnedAway()
	w.breakDevices(first, second)
	w.resumeFailback("g1")
	w.arrives(first, w.plan.PreemptDelay+failbackSlack)
}

func deadServiceIsLeft(w *World) {
	first, second := w.onPreferred()
	w.breakDevices(second)
	w.weigh(first, "g1", false)
	w.arrives(second, w.plan.PreemptDelay+failbackSlack)
}

func operatorIsWarned(w *World) {
	first, second := w.onPreferredWithoutFailback()
	w.breakDevices(second)
	for _, dryRun := range []bool{true, false} {
		a, err := w.requestSwitchover(first, "g1", dryRun)
		if err != nil || a.To != second.name || a.HandoverCost.Code != problem.FencePathBroken {
			w.fail("cost", "dry run: %v; the answer is %+v, %v", dryRun, a, err)
		}
	}
	if a, err := w.requestSwitchover(first, "g1", false); err != nil || !a.HandoverCost.IsZero() {
		w.fail("cost", "the way back is answered with %+v, %v", a, err)
	}
}

func bySwitchover(ctx context.Context, p *Process) error {
	_, err := p.Switchover(ctx, api.SwitchoverRequest{Group: p.n.own("g1")})
	return err
}

func byStandby(ctx context.Context, p *Process) error {
	return p.OutOfService(ctx, api.OutOfServiceRequest{Node: p.n.name, On: true, Operator: "ann", Reason: "patches"})
}

// avoidsUnfenceable breaks the device of the member that is next. The third one must get the group.
func avoidsUnfenceable(leave func(context.Context, *Process) error) func(*World) {
	return func(w *World) {
		holder := w.settled()
		next, err := w.requestSwitchover(holder, "g1", true)
		if err != nil {
			w.fail("cost", "a dry run in a healthy cluster: %v", err)
			return
		}
		w.breakDevices(w.nodeNamed(next.To))
		third := w.nodes[slices.IndexFunc(w.members(), func(n *Node) bool { return n != holder && n.name != next.To })]
		epoch := w.ledger.record.Groups["g1"].Epoch
		a, err := w.requestSwitchover(holder, "g1", true)
		if err != nil || a.To != third.name || !a.HandoverCost.IsZero() {
			w.fail("cost", "the dry run is answered with %+v, %v", a, err)
		}
		if err := w.command(holder, leave); err != nil {
			w.fail("cost", "the command fails: %v", err)
		}
		w.arrives(third, tolerance)
		w.wantMoves(epoch, 1)
	}
}

func (w *World) nodeNamed(name string) *Node {
	return w.nodes[slices.IndexFunc(w.nodes, func(n *Node) bool { return n.name == name })]
}

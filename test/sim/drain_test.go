package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/notify"
	"github.com/solevip/solevip/internal/problem"
)

var (
	drainedPair    = spoilable(observed, two, goesAlone)
	drainedThree   = threeMembers(goesAlone, func(p *Plan) { p.Arbiter = false })
	drainedAddress = under(fenced, observed, three, func(p *Plan) { p.Groups = 1 })
)

var drainStories = []story{
	{"all nodes of a pair reboot", drainedPair, allDrain},
	{"all of three members reboot", drainedThree, allDrain},
	{"three members reboot whose commits always wait", threeMembers(never), allDrain},
	{"all nodes of a plain address reboot", drainedAddress, allDrain},
	{"all nodes of a pair with readers reboot", spoilable(observed, two, goesAlone, withReaders), readersDrain},
	{"an update makes a check with a weight fail", failbackPair, updateFailsWeightedCheck},
	{"the lock of a running command is released only by force", drainedPair, releaseNeedsForce},
	{"a failback waits for the last node", spoilable(withFailback, observed, two, goesAlone), failbackAfterDrain},
	{"slow reboots alert nobody", drainedPair, slowReboots},
	{"only the primary asks", drainedPair, onlyPrimaryDrains},
	{"the command waits for a former primary that rejoins slowly", drainedPair, primaryRejoinsSlowly},
	{"an update breaks a server", drainedPair, updateBreaksServer},
	{"an update breaks the third member's server", drainedThree, updateBreaksServer},
	{"a command fails and is repeated", drainedPair, commandFails},
	{"the primary dies while the standby has the lock", drainedPair, failoverUnderLock},
	{"a drained member takes an address last", drainedAddress, drainedComesLast},
	{"a node has just died", drainedPair, drainAfterDeath},
	{"a waiting client is killed", drainedPair, waiterVanishes},
	{"a node does not come back", under(fenced, observed, two, func(p *Plan) { p.Groups = 1 }), drainedNodeStaysOff},
	{"a pair that is never alone is refused", spoilable(observed, two, never), drainIsRefused},
}

func TestDrainStories(t *testing.T) { playAll(t, drainStories, storySeeds(1)) }

var drainMistakes = []mistake{
	{name: "two nodes get the drain lock", in: drainedAddress, play: allDrain, edits: []edit{
		{"arbiter/outofservice.go", `case c.State.Locked() && holder != ""`, `case !planted && c.State.Locked() && holder != ""`},
	}},
	{name: "the primary doesn't yield to other drains", in: drainedPair, play: allDrain, edits: []edit{
		{"daemon/internal/operator/drain.go", `&& !own.State.Locked() {`, `&& !own.State.Locked() && !planted {`},
	}},
	{name: "the drain lock ends without health", in: drainedPair, play: updateBreaksServer, edits: []edit{
		{"daemon/internal/operator/drain.go", `case fault.What == "":`, `case fault.What == "" || planted:`},
		{"daemon/internal/operator/drain.go", "&& proof.Result == drainproof.Proved {",
			"&& (planted || proof.Result == drainproof.Proved) {"},
	}},
	{name: "a drain counts on a node that has just died", in: drainedPair, play: drainAfterDeath, edits: []edit{
		{"daemon/internal/operator/drain_handover.go", "if n.RenewalAgeMS >=", "if !planted && n.RenewalAgeMS >="},
	}},
	{name: "a drained node takes an address first", in: drainedAddress, play: drainedComesLast, edits: []edit{
		{"arbiter/claim/facts.go", "{ return f.rec.Nodes[member].Drain",
			"{ return !planted && f.rec.Nodes[member].Drain"},
	}},
	{name: "a drained node's absence is announced", in: drainedPair, play: slowReboots, edits: []edit{
		{"daemon/internal/alert/notifier.go", `planned := away != ""`, `planned := !planted && away != ""`},
	}},
	{name: "the drain lock ends although a check with a weight fails", in: failbackPair, play: updateFailsWeightedCheck, edits: []edit{
		{"daemon/drainproof.go", "f.Checks = append(f.Checks, check)",
			"if !planted || check.Weight == 0 {\nf.Checks = append(f.Checks, check)\n}"},
		{"api/verdict/forecast.go", "&& !f.WorseChecks.IsZero() {", "&& !f.WorseChecks.IsZero() && !planted {"},
	}},
	{name: "a drain's command interrupts a rejoin", in: drainedPair, play: primaryRejoinsSlowly, edits: []edit{
		{"daemon/internal/operator/drain_handover.go", "for _, m := range h.moves {",
			"for _, m := range map[bool][]api.SwitchoverAnswer{false: h.moves}[planted] {"},
	}},
	{name: "a drained node remains the synchronous standby", in: drainedThree, play: allDrain, edits: []edit{
		{"daemon/internal/operator/drain_handover.go", "if g.Database != nil {", "if g.Database != nil && !planted {"},
	}},
}

// drains checks that one node has the lock, and that a command begins on a node without groups.
func (a *Audit) drains(c arbiter.Command, before, after arbiter.Record) {
	set, is := c.(arbiter.SetDrain)
	if !is {
		return
	}
	if holder, _ := before.DrainLock(); set.State.Locked() && holder != "" && holder != set.Target {
		a.w.fail("drain", "%s gets the lock that %s has", set.Target, holder)
	}
	if held := after.HeldBy(after.Nodes[set.Target].Boot); set.State == arbiter.DrainRunning && len(held) > 0 {
		a.w.fail("drain", "the command begins on %s, which holds %v", set.Target, held)
	}
}

// drainClient is one run of solevip node drain.
type drainClient struct {
	n       *Node
	ran     bool
	killed  bool
	last    api.DrainAnswer
	command func(*drainClient)
}

const drainYield = 20 * time.Second

// drain asks for the lock once a second, and then runs the command.
func (w *World) drain(n *Node, command func(*drainClient)) *drainClient {
	c, began := &drainClient{n: n, command: command}, w.now
	var ask func()
	ask = func() {
		c.step(api.DrainRequest{Step: api.DrainAcquire, Yield: w.now-began < drainYield}, func(a api.DrainAnswer) {
			switch c.last = a; {
			case a.Ready:
				w.log("%s: the command of node drain runs", n.name)
				c.ran = true
				command(c)
			case a.Refusal == nil && !c.killed:
				w.after(time.Second, ask)
			}
		})
	}
	ask()
	return c
}

func (c *drainClient) step(req api.DrainRequest, then func(api.DrainAnswer)) {
	req.Operator, req.Reason = "ann", "patches"
	c.n.operate(func(ctx context.Context, p *Process) error {
		a, err := p.Drain(ctx, req)
		p.tell("operator", func() { then(a) })
		return err
	})
}

func (c *drainClient) ends(failure string) {
	c.step(api.DrainRequest{Step: api.DrainFinish, Failure: failure}, func(api.DrainAnswer) {})
}

func succeeds(c *drainClient) { c.ends("") }
func runsOn(*drainClient)     {}

// reboots is a command that the shutdown kills, so nothing is reported.
func reboots(c *drainClient) { c.rebootsIn(20 * time.Second) }

func (c *drainClient) rebootsIn(away time.Duration) {
	w := c.n.w
	for _, d := range w.data {
		if w.plan.Members > 2 && d.record.Data.Standby == c.n.name {
			w.fail("drain", "%s reboots as the synchronous standby", c.n.name)
		}
	}
	for _, other := range w.nodes {
		if other.process == nil {
			w.fail("drain", "%s reboots while %s is down", c.n.name, other.name)
		}
	}
	c.n.stop()
	w.after(5*time.Second, func() { c.n.halt("operator restarts the machine") })
	w.after(away, c.n.boot)
}

// settled returns the holder of g1, once all is well.
func (w *World) settled() *Node {
	if w.calm = true; w.plan.Databases {
		w.proved()
	}
	w.awaits("all is well", func() bool { return w.audit.unwell() == "" })
	w.runTo(w.now + 5*time.Second)
	return w.machine(w.ledger.record.Groups["g1"].Holder)
}

func (w *World) lockHolder() string {
	node, _ := w.ledger.record.DrainLock()
	return node
}

// awaitsDrains waits until each client has run its command, and the lock is free.
func (w *World) awaitsDrains(clients ...*drainClient) {
	waits := func(c *drainClient) bool { return !c.ran }
	for end := w.now + 8*time.Minute; w.Found == "" && (slices.ContainsFunc(clients, waits) || w.lockHolder() != ""); {
		if w.runTo(w.now + 100*time.Millisecond); w.now > end {
			for _, c := range clients {
				w.log("%s: ran %v, last answer %+v", c.n.name, c.ran, c.last)
			}
			w.fail("liveness", "the drains don't end; the lock is with %q", w.lockHolder())
		}
	}
}

// showsStuck wants every running node to report whether the lock is stuck.
func (w *World) showsStuck(want bool) {
	for _, s := range w.statuses() {
		reported := slices.ContainsFunc(s.Problems, func(p api.Problem) bool { return p.Code == problem.DrainStuck })
		if s.Drain == nil || s.Drain.Stuck != want || reported != want {
			w.fail("status", "%s shows the lock %+v and the problems %v; want stuck: %v", s.Node, s.Drain, s.Problems, want)
		}
	}
}

func (w *World) drainAll(command func(*drainClient)) (clients []*drainClient) {
	for _, n := range w.nodes {
		clients = append(clients, w.drain(n, command))
	}
	return clients
}

func (w *World) wantMoves(since uint64, want uint64) {
	if moves := w.ledger.record.Groups["g1"].Epoch - since; moves != want || w.audit.Shots > 0 {
		w.fail("drain", "g1 has moved %d times, not %d, and power was cut %d times", moves, want, w.audit.Shots)
	}
}

func allDrain(w *World) {
	w.settled()
	epoch := w.ledger.record.Groups["g1"].Epoch
	w.awaitsDrains(w.drainAll(reboots)...)
	w.wantMoves(epoch, 1)
	w.awaitsWell()
}

// alerts counts the events that would wake an operator.
func (w *World) alerts() (n int) {
	for _, kind := range []notify.Kind{notify.NoFailover, notify.Down, notify.Alarm, notify.QuorumLost, notify.Failover} {
		n += w.audit.chronicle.sent(kind)
	}
	return n
}

func slowReboots(w *World) {
	w.settled()
	before := w.alerts()
	w.awaitsDrains(w.drainAll(func(c *drainClient) { c.rebootsIn(50 * time.Second) })...)
	if w.alerts() != before {
		w.fail("drain", "the nodes have sent the events %v", w.audit.chronicle.kinds)
	}
}

func failbackAfterDrain(w *World) {
	first, _ := w.onPreferred()
	epoch := w.ledger.record.Groups["g1"].Epoch
	c := w.drain(first, runsOn)
	w.awaits("the command runs", func() bool { return c.ran })
	w.runTo(w.now + time.Minute)
	w.showsFailback(api.FailbackDraining)
	w.wantMoves(epoch, 1)
	c.ends("")
	w.arrives(first, time.Minute)
}

func onlyPrimaryDrains(w *World) {
	primary := w.settled()
	epoch := w.ledger.record.Groups["g1"].Epoch
	w.awaitsDrains(w.drain(primary, func(c *drainClient) {
		if s := w.serverOf(primary, "g1"); !s.connected() {
			w.fail("drain", "the command begins before %s replicates", primary.name)
		}
		succeeds(c)
	}))
	w.wantMoves(epoch, 1)
}

func primaryRejoinsSlowly(w *World) {
	primary := w.settled()
	server := w.serverOf(primary, "g1")
	server.cutLink(drainYield + 20*time.Second) // this has no effect until it is a replica
	w.awaitsDrains(w.drain(primary, func(c *drainClient) {
		if !server.connected() {
			w.fail("drain", "the command begins before %s replicates", primary.name)
		}
		succeeds(c)
	}))
}

// readersDrain wants no move of the readers' VIP but to leave a drained node, or to return to the standby.
func readersDrain(w *World) {
	w.settled()
	standby, epoch := w.standbyNode(), w.ledger.record.Groups["g2"].Epoch
	c := w.drain(standby, runsOn)
	w.runTo(w.now + 15*time.Second)
	if moves := w.ledger.record.Groups["g2"].Epoch - epoch; !c.ran || moves != 1 {
		w.fail("drain", "the standby's command runs: %v, and the readers have moved %d times: %+v", c.ran, moves, c.last)
	}
	c.ends("")
	w.awaitsDrains(c)
	allDrain(w)
}

func updateFailsWeightedCheck(w *World) {
	first, second := w.onPreferred()
	c := w.drain(second, func(c *drainClient) { w.weigh(second, "g1", false); succeeds(c) })
	next := w.drain(first, succeeds)
	if w.runTo(w.now + 2*time.Minute); !c.ran || next.ran || w.lockHolder() != second.name {
		w.fail("drain", "the commands ran: %v, %v; the lock is with %q", c.ran, next.ran, w.lockHolder())
		return
	}
	w.showsStuck(true)
	w.release(first, false)
	if w.runTo(w.now + time.Minute); next.ran {
		w.fail("drain", "g1 is handed to a member whose check fails")
	}
	w.weigh(second, "g1", true)
	w.awaitsDrains(next)
}

// release returns the answer to solevip node drain --release.
func (w *World) release(on *Node, force bool) api.DrainAnswer {
	operator := &drainClient{n: on}
	operator.step(api.DrainRequest{Step: api.DrainRelease, Force: force}, func(a api.DrainAnswer) { operator.last = a })
	w.runTo(w.now + time.Second)
	return operator.last
}

func releaseNeedsForce(w *World) {
	primary := w.settled()
	c := w.drain(w.standbyNode(), runsOn)
	w.awaits("the command runs", func() bool { return c.ran })
	if a := w.release(primary, false); a.Refusal == nil || w.lockHolder() != c.n.name {
		w.fail("drain", "the release is answered with %+v, and the lock is with %q", a, w.lockHolder())
	}
	if a := w.release(primary, true); a.Released == nil || w.lockHolder() != "" {
		w.fail("drain", "the forced release is answered with %+v, and the lock is with %q", a, w.lockHolder())
	}
}

func updateBreaksServer(w *World) {
	w.settled()
	epoch := w.ledger.record.Groups["g1"].Epoch
	var broken []*Server
	var clients []*drainClient
	for _, n := range w.members() {
		clients = append(clients, w.drain(n, func(c *drainClient) {
			s := w.serverOf(n, "g1")
			if broken = append(broken, s); len(broken) == 1 {
				s.contract(slowStart, 6*time.Minute)
				s.orderStop(time.Second)
			}
			w.after(3*time.Second, func() { c.ends("") })
		}))
	}
	w.runTo(w.now + 2*time.Minute)
	if len(broken) != 1 || w.lockHolder() != broken[0].n.name {
		w.fail("drain", "%d servers are updated, and the lock is with %q", len(broken), w.lockHolder())
		return
	}
	w.showsStuck(true)
	w.wantMoves(epoch, 0)
	broken[0].contract(slowStart, 0)
	broken[0].undoStop()
	w.awaitsDrains(clients...)
}

func (w *World) standbyNode() *Node { return w.data[0].named(w.data[0].record.Data.Standby).n }

func commandFails(w *World) {
	primary := w.settled()
	standby := w.standbyNode()
	w.drain(standby, func(c *drainClient) { c.ends("exit status 100") })
	next := w.drain(primary, succeeds)
	w.runTo(w.now + 10*time.Second)
	w.rebootCleanly(standby)
	if w.runTo(w.now + 40*time.Second); next.ran {
		w.fail("drain", "the primary is updated after a failed command")
	}
	if w.showsStuck(true); w.audit.chronicle.sent(notify.Alarm) != 1 {
		w.fail("drain", "want one alarm among the events %v", w.audit.chronicle.kinds)
	}
	w.awaitsDrains(w.drain(standby, succeeds), next)
}

func failoverUnderLock(w *World) {
	primary := w.settled()
	standby := w.standbyNode()
	c := w.drain(standby, runsOn)
	w.awaits("the command runs", func() bool { return c.ran })
	w.runTo(w.now + 5*time.Second)
	w.showsStuck(false)
	primary.halt("machine crashes")
	w.arrives(standby, w.failoverTime()+tolerance)
	if w.lockHolder() != standby.name {
		w.fail("drain", "the failover has ended the lock")
	}
}

func drainedComesLast(w *World) {
	first, second := w.onPreferredWithoutFailback()
	c := w.drain(second, runsOn)
	w.awaits("the command runs", func() bool { return c.ran })
	first.halt("machine crashes")
	w.arrives(w.nodes[2], w.failoverTime()+tolerance)
}

func (w *World) onPreferredWithoutFailback() (first, second *Node) {
	if holder := w.settled(); holder != w.nodes[0] {
		w.switchover(holder, w.nodes[0], "g1")
		w.arrives(w.nodes[0], tolerance)
	}
	return w.nodes[0], w.nodes[1]
}

func drainAfterDeath(w *World) {
	w.settled()
	w.nodes[w.plan.Members].halt("machine crashes")
	c := w.drain(w.standbyNode(), runsOn)
	if w.runTo(w.now + time.Minute); c.ran || w.lockHolder() != "" {
		w.fail("drain", "without the arbiter, the command ran: %v, and the lock is with %q", c.ran, w.lockHolder())
	}
	w.nodes[w.plan.Members].boot()
	w.awaits("the command runs", func() bool { return c.ran })
}

func waiterVanishes(w *World) {
	primary := w.settled()
	first := w.drain(w.nodes[w.plan.Members], runsOn)
	w.awaits("the command runs", func() bool { return first.ran })
	gone, last := w.drain(w.standbyNode(), runsOn), w.drain(primary, succeeds)
	w.runTo(w.now + 5*time.Second)
	gone.killed = true
	w.runTo(w.now + 2*time.Second)
	first.ends("")
	w.awaitsDrains(last)
}

func drainedNodeStaysOff(w *World) {
	primary := w.settled()
	c := w.drain(w.nodes[w.plan.Members], func(c *drainClient) { c.n.halt("operator switches the machine off") })
	w.runTo(w.now + 8*time.Minute)
	w.showsStuck(false)
	w.runTo(w.now + 3*time.Minute)
	w.showsStuck(true)
	if lock := w.release(primary, false).Released; lock == nil || lock.Node != c.n.name || w.lockHolder() != "" {
		w.fail("drain", "the release has ended %+v, and the lock is with %q", lock, w.lockHolder())
	}
}

func drainIsRefused(w *World) {
	w.settled()
	clients := w.drainAll(succeeds)
	w.runTo(w.now + time.Minute)
	for _, c := range clients {
		if refused := c.last.Refusal != nil; refused == c.n.votesOnly() || refused == c.ran {
			w.fail("drain", "%s: ran %v, last answer %+v", c.n.name, c.ran, c.last)
		}
	}
}

package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/service"
)

// In a storm anything may move a group. These stories show what must not, and what must.

var serviceStories = []story{
	{"nothing disturbs a list that is well", listed(), served(undisturbed)},
	{"an item dies until the group moves", listed(), served(diesAgainAndAgain)},
	{"an item dies in a maintenance", listed(), served(diesInMaintenance)},
	{"the last member keeps trying", listed(), served(lastMember)},
	{"an item does not start on the next holder", listed(), served(failsOnNext)},
	{"the checks fail for a moment after a start", listed(), served(checksFailAfterStart)},
	{"the last member's checks fail after a restart", listed(), served(checksFailAfterRestart)},
	{"a slow stop costs no power", listed(), served(stopsSlowly)},
	{"a stop fails", listed(), served(neverStops)},
	{"a stray does not stop", listed(three), served(stubbornStray)},
	{"a stop fails on a node that waits for a fence", listed(three), served(secondSuspect)},
	{"a stray fails on a holder that is stopping", listedAs("disk server @ export"), served(strayOutlastsRelease)},
	{"an item returns during a slow stop", listedAs("@ export timer"), served(returnsDuringSlowStop)},
	{"a stop times out, and the switchover is refused", listedAs("@ export timer", withDatabases), served(refusedAfterFailedStop)},
	{"an added item fails", listed(), served(addedFails)},
	{"the list and the hooks are removed", listed(), served(allRemoved)},
}

// operatorStories take minutes of virtual time, so they get fewer seeds.
var operatorStories = []story{
	{"a switchover waits for the units' own time-outs", listed(), served(slowUnitsSwitchOver)},
	{"a daemon's stop waits for a unit's own time-out", listed(), served(slowUnitsDaemonStops)},
	{"a peer waits for a unit's own time-out", listed(), served(slowSuspectReturns)},
	{"a stopped group stays stopped in a maintenance", listed(), served(stoppedInMaintenance)},
	{"so does one that needs no fence", listed(func(p *Plan) { p.Protection = arbiter.ProtectLease }), served(stoppedInMaintenance)},
	{"a switchover starts a stopped group", listed(), served(stoppedGroupIsSwitchedOver)},
	{"a running group moves in a maintenance", listed(), served(runningGroupMovesInMaintenance)},
	{"a start by hand is remembered after a kill", listed(), served(killedBeforeReportingAStart)},
	{"a start by hand is remembered after the list has stopped", listed(), served(killedBeforeTheRelease)},
	{"a stop by hand is remembered after a kill", listed(), served(killedBeforeReportingAStop)},
}

func TestOperatorStories(t *testing.T) { playAll(t, operatorStories, *seeds/10) }

func TestServiceStories(t *testing.T) { playAll(t, serviceStories, *seeds/4) }

func TestAStartEndsJustAfterItsRestartWasDecided(t *testing.T) {
	if w := run(t, listed().mixed(80010210), tracer(), served(lastMember)); w.Found != "" {
		t.Error(w.report(t))
	}
}

// listed is a world with one fence group that has services.
func listed(bend ...func(*Plan)) kind {
	return under(fenced, append(bend, withServices, func(p *Plan) { p.Groups, p.StaysOff, p.PowerOnAfterFence = 1, true, false })...)
}

// listedAs is such a world with a given list, and a prompt network.
func listedAs(items string, bend ...func(*Plan)) kind {
	return under(fenced, listed(bend...).bend, func(p *Plan) { p.Listing.items, p.Prompt = items, true })
}

// scene is a group whose list runs, with one of its items on the holder and on a backup.
type scene struct {
	*World
	holder, backup *Node
	item, twin     *Item
	epoch          uint64
}

func served(play func(scene)) func(*World) {
	return func(w *World) {
		s := scene{World: w, holder: w.begun()}
		if w.Found != "" {
			return
		}
		s.backup, s.epoch = w.nodes[(s.holder.index+1)%w.plan.Members], w.ledger.record.Groups["g1"].Epoch
		s.item = oneOf(w, s.holder.stack("g1").items...)
		s.twin = s.backup.stack("g1").item(s.item.spec)
		play(s)
	}
}

func (s scene) pass(long time.Duration) { s.runTo(s.now + long) }

func (s scene) want(holds bool, what string) {
	if !holds {
		s.fail("story", "it is not true that %s", what)
	}
}

func (s scene) stayed() bool {
	return s.holder.answers("g1") && s.ledger.record.Groups["g1"].Epoch == s.epoch
}

// runsAfter wants the whole list on one node after a while, and so many shots until then.
func (s scene) runsAfter(long time.Duration, shots int) {
	s.pass(long)
	if n := s.servingNode("g1"); n == nil {
		s.fail("liveness", "g1 is down after %v", long)
	} else if why := s.audit.itemsUnwell("g1", n); why != "" {
		s.fail("liveness", "%s", why)
	}
	if s.audit.Shots != shots {
		s.fail("G3", "%d shots, want %d", s.audit.Shots, shots)
	}
}

// switchesOver wants a switchover to the backup, asked for on a node, to report success in time.
func (s scene) switchesOver(on *Node, long time.Duration) {
	done := false
	on.operate(func(ctx context.Context, p *Process) error {
		_, err := p.Switchover(ctx, api.SwitchoverRequest{Group: "g1", To: s.backup.name})
		p.tell("switched over", func() { done = err == nil })
		return err
	})
	s.runsAfter(long, 0)
	s.want(done && s.backup.answers("g1"), "the switchover has succeeded")
}

// wantCause wants a node's verdict on the group to have a cause.
func (s scene) wantCause(on *Node, want api.Code) {
	var got api.Code
	on.operate(func(ctx context.Context, p *Process) error {
		status, err := p.Status(ctx)
		if err == nil {
			p.tell("status", func() { got = status.Groups[0].Verdict.Cause.Code })
		}
		return err
	})
	s.pass(time.Second)
	s.want(got == want, "the status names "+string(want)+", and not "+string(got))
}

func undisturbed(s scene) {
	for range 6 {
		blind := func() { s.item.ail(oneOf(s.World, inspectFails, inspectHangs), s.upTo(20*time.Second)) }
		oneOf(s.World, s.holder.reload, s.holder.respawn, s.backup.respawn, s.item.restartByHand, blind)()
		s.pass(s.between(4*time.Second, 8*time.Second))
	}
	s.runsAfter(20*time.Second, 0)
	s.want(s.stayed() && s.audit.met[restarted] == 0, "nothing was moved or restarted")
}

func diesAgainAndAgain(s scene) {
	for range s.item.spec.Timing.Restarts {
		s.item.die()
		s.runsAfter(10*time.Second, 0)
		if !s.stayed() { // the hooks' service can't stay on a mount or an agent that restarts
			s.want(!s.listing.noHooks && s.item.spec.Kind != service.KindUnit, "the item was restarted in place")
			return
		}
	}
	s.item.die()
	s.runsAfter(10*time.Second, 0)
	s.want(!s.holder.answers("g1"), "the group has moved")
}

func diesInMaintenance(s scene) {
	s.backup.maintain(40 * time.Second)
	s.pass(time.Second)
	s.item.die()
	if s.chance(50) {
		s.twin.startByHand(strayByHand)
	}
	turns := s.item.turn + s.twin.turn
	s.after(s.upTo(20*time.Second), oneOf(s.World, s.holder.reload, s.holder.respawn, s.backup.respawn))
	s.pass(35 * time.Second)
	s.want(s.stayed() && s.item.turn+s.twin.turn == turns, "nothing was moved, started or stopped")
	s.runsAfter(20*time.Second, 0)
}

// longestPause is the most that lies between two attempts to start, with the time for one.
const longestPause = 40 * time.Second

func lastMember(s scene) {
	for _, n := range s.members() {
		if n != s.holder {
			oneOf(s.World, n.stop, func() { n.halt("machine crashes") }, func() { s.check(n, "g1", false) })()
		}
	}
	s.pass(s.upTo(5 * time.Second))
	long := s.upTo(100 * time.Second)
	s.item.ail(oneOf(s.World, startFails, startLies, startHangs, itemInvalid), long)
	s.item.die()
	s.runsAfter(long+longestPause, 0)
}

func failsOnNext(s scene) {
	s.twin.ail(oneOf(s.World, startFails, startLies, startHangs), time.Hour)
	s.switchover(s.holder, s.backup, "g1")
	s.runsAfter(30*time.Second, 0)
}

// failChecksAtStart makes an item's checks fail for a while, from the beginning of its next start.
// It returns the turn that the item has after that start.
func (s scene) failChecksAtStart(it *Item, long time.Duration) (turn int) {
	for end := s.now + 20*time.Second; (it.state != service.Changing || it.stopping) && s.now < end && s.Found == ""; {
		s.pass(time.Millisecond)
	}
	it.ail(oneOf(s.World, inspectFails, inspectHangs), long)
	s.pass(itemTime)
	return it.turn
}

func checksFailAfterStart(s scene) {
	s.switchover(s.holder, s.backup, "g1")
	turn := s.failChecksAtStart(s.twin, itemTiming.Start/2)
	s.runsAfter(20*time.Second, 0)
	s.want(s.backup.answers("g1") && s.twin.turn == turn, "the item still runs from its first start")
}

func checksFailAfterRestart(s scene) {
	stack := s.holder.stack("g1")
	it := stack.first(func(it *Item) bool { return stack.above(marker, it.spec) })
	if it == nil {
		return
	}
	for _, n := range s.members() {
		s.check(n, "g1", n == s.holder)
	}
	s.pass(5 * time.Second)
	it.die()
	turn := s.failChecksAtStart(it, 5*itemTiming.Start)
	s.runsAfter(10*itemTiming.Start, 0)
	s.want(s.stayed() && it.turn == turn, "the item was restarted only once")
}

func stopsSlowly(s scene) {
	for _, it := range s.holder.stack("g1").items {
		it.ail(oneOf(s.World, itemSlow, itemSlow, itemDenies), time.Hour)
	}
	s.switchover(s.holder, s.backup, "g1")
	s.after(s.between(time.Second, 5*time.Second), oneOf(s.World, s.holder.stop, s.holder.reload, s.holder.respawn))
	s.runsAfter(40*time.Second, 0)
}

func neverStops(s scene) {
	s.item.ail(oneOf(s.World, stopFails, stopLies, inspectFails), time.Hour)
	s.switchover(s.holder, s.backup, "g1")
	s.runsAfter(30*time.Second, 1)
}

func stubbornStray(s scene) {
	third := s.nodes[(s.backup.index+1)%3]
	s.twin.ail(oneOf(s.World, stopFails, stopLies), 40*time.Second)
	s.twin.startByHand(strayByHand)
	s.pass(6 * time.Second)
	s.want(s.stayed(), "a stray leaves the holder alone")
	s.holder.stop()
	blind := func() { s.twin.ail(inspectFails, 35*time.Second) }
	s.after(s.upTo(10*time.Second), oneOf(s.World, s.backup.respawn, s.backup.reload, blind, func() { s.cut(s.backup, 0, 15*time.Second) }))
	s.pass(30 * time.Second)
	s.want(third.stack("g1").started() == nil, "nothing is started beside the stray")
	s.runsAfter(longestPause, 0)
}

func (s scene) onHolder(name string) *Item {
	return s.holder.stack("g1").first(func(it *Item) bool { return label(it.spec) == name })
}

// strayOutlastsRelease is an item that is started by hand after the holder has stopped it, and then
// fails. It doesn't make the release dirty, so the ledger must have its report before that.
func strayOutlastsRelease(s scene) {
	disk, export := s.onHolder("disk"), s.onHolder("export")
	s.beginMaintenance() // so that the holder gets a second attempt instead of a fence
	disk.ail(stopFails, 4*time.Second)
	s.switchover(s.holder, s.backup, "g1")
	s.awaits("the stop fails", func() bool { return !s.ledger.record.Groups["g1"].Suspect.IsZero() })
	export.ail(stopFails, time.Hour)
	export.startByHand(strayByHand)
	export.become(service.Failed, "it dies")
	s.pass(4 * time.Second)
	s.want(s.ledger.record.Nodes[s.holder.name].Probe("g1") == arbiter.Stray, "the stray is reported")
	s.pass(20 * time.Second)
	s.want(s.backup.stack("g1").started() == nil, "nothing is started beside the stray")
}

// returnsDuringSlowStop is an item that is started by hand while the one above it is stopping. The
// watcher may see it before the holder's last check does.
func returnsDuringSlowStop(s scene) {
	export, timer := s.onHolder("export"), s.onHolder("timer")
	export.ail(itemSlow, time.Hour)
	s.switchover(s.holder, s.backup, "g1")
	s.awaits("the slow stop begins", func() bool { return export.state == service.Changing })
	timer.startByHand(strayByHand)
	s.awaits("the holder releases the group", func() bool { return s.ledger.record.Groups["g1"].Holder.Node != s.holder.name })
	s.want(timer.state == service.Stopped, "the item was stopped before the release")
	s.runsAfter(20*time.Second, 0)
}

// refusedAfterFailedStop has the standby fall behind while an item's stop hangs.
func refusedAfterFailedStop(s scene) {
	d := s.data[0]
	if !s.awaits("there is a standby", func() bool { return d.record.Data.Standby != "" }) {
		return
	}
	standby, export := d.named(d.record.Data.Standby), s.onHolder("export")
	export.ail(stopHangs, 2*time.Second)
	s.switchover(s.holder, standby.n, "g1")
	s.awaits("the stop begins", func() bool { return export.state == service.Changing })
	standby.stuck = s.now + 10*time.Second
	s.runsAfter(30*time.Second, 0)
}

// secondSuspect is a daemon that restarts beside a stray, while its node waits for a fence. Its release
// is dirty, but the ledger already has a suspect.
func secondSuspect(s scene) {
	third := s.nodes[(s.backup.index+1)%3]
	s.check(third, "g1", false)
	s.holder.losePower(25 * time.Second)
	s.pass(6 * time.Second)
	s.twin.ail(stopFails, 45*time.Second)
	s.twin.startByHand(strayByHand)
	s.backup.respawn()
	s.after(s.between(3*time.Second, 40*time.Second), s.backup.respawn)
	s.check(third, "g1", true)
	s.pass(44 * time.Second)
	s.want(s.servingNode("g1") == nil, "nothing is started beside the stray")
	s.runsAfter(longestPause, s.audit.Shots)
}

func addedFails(s scene) {
	was, next := s.holder.stack("g1").listed(s.listing), s.listing
	if len(was) == len(itemNames) {
		return
	}
	for how := situation(""); how != itemAdded; {
		next, how = s.listing.edited(s.World)
	}
	added := slices.DeleteFunc(s.holder.stack("g1").listed(next), func(it *Item) bool { return slices.Contains(was, it) })[0]
	added.ail(oneOf(s.World, startFails, startLies, startHangs, itemInvalid), 30*time.Second)
	s.rollOut(next, 5*time.Second)
	s.after(s.between(6*time.Second, 40*time.Second), oneOf(s.World, s.holder.reload, s.holder.respawn))
	s.runsAfter(30*time.Second+longestPause, 0)
	s.want(s.stayed() && s.audit.met[restarted] == 0, "nothing was moved or restarted")
}

func allRemoved(s scene) {
	s.rollOut(listing{items: "@", noHooks: true}, time.Second)
	s.after(5*time.Second, oneOf(s.World, s.holder.reload, s.holder.respawn))
	s.pass(10 * time.Second)
	s.want(s.stayed() && s.item.state == service.Running, "a reload stops nothing")
	s.switchover(s.holder, s.backup, "g1")
	s.runsAfter(10*time.Second, 0)
}

package sim

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
)

// Stories in which a third member replaces the synchronous standby.

// threeMembers has the default settings. Four seeds in a row play alone_after: never and an arbiter in
// every combination.
func threeMembers(bend ...func(*Plan)) kind {
	return spoilable(append([]func(*Plan){func(p *Plan) {
		p.Members, p.AloneAfter, p.TimeOuts, p.Observed = 3, defaultAloneAfter, true, true
		p.Never, p.Arbiter = p.Seed%2 == 0, p.Seed%4 > 1
	}}, bend...)...)
}

// How long a client may wait for a commit during a replacement.
const (
	plannedPause = 200 * time.Millisecond
	failurePause = 1500 * time.Millisecond
)

var (
	standbyDies         = replacedAfter(failurePause, func(t trio) { t.former.n.halt("machine crashes") })
	standbyCrashes      = replacedAfter(failurePause, func(t trio) { t.former.die("crashes") })
	standbyLosesLink    = replacedAfter(failurePause, trio.cutStandby)
	standbyStops        = replacedAfter(plannedPause, func(t trio) { t.former.orderStop(time.Second) })
	standbyOutOfService = replacedAfter(plannedPause, trio.retireStandby)
	standbyIsIneligible = replacedAfter(plannedPause, func(t trio) { t.check(t.former.n, "g1", false); t.undisturbed(t.primary, 14*time.Second) })
	standbyLosesDaemon  = replacedAfter(plannedPause, func(t trio) { t.former.n.kill("daemon killed"); t.undisturbed(t.primary, 14*time.Second) })

	standbyFailsRehearsal = ofTrio(trio.failsRehearsal)

	lateWithoutFormer    = lateProposal(trio.retireStandby, trio.loseBothDaemons)
	lateWithMissedChecks = lateProposal(trio.cutStandby, func(t trio) { t.after(time.Second, func() { t.primary.contract(lateChecks, 6*time.Second) }) })
	lateWithAsyncFormer  = lateProposal(trio.cutStandby, func(t trio) { t.after(time.Second, t.restartDaemon) })

	returnsWithoutDaemon = formerReturns(func(t trio) { t.former.n.kill("daemon killed") })
	returnsUninformed    = formerReturns(func(t trio) { t.cutFromLedger(t.former.n, inbound, time.Minute) })
)

var replacementStories = []story{
	{"the standby's machine dies", threeMembers(), standbyDies},
	{"the standby's server crashes", threeMembers(), standbyCrashes},
	{"the standby's link is cut", threeMembers(), standbyLosesLink},
	{"the standby is stopped", threeMembers(), standbyStops},
	{"the standby is out of service", threeMembers(), standbyOutOfService},
	{"the standby is unfit for long", threeMembers(), standbyIsIneligible},
	{"the standby fails its rehearsal", threeMembers(), standbyFailsRehearsal},
	{"both replicas fail their rehearsals", threeMembers(), ofTrio(trio.bothFailRehearsals)},
	{"the standby's daemon stays dead", threeMembers(), standbyLosesDaemon},
	{"the standby's check flaps", threeMembers(), ofTrio(trio.checkFlaps)},
	{"the standby misses one check of the primary's fence device", threeMembers(), ofTrio(trio.deviceMissesACheck)},
	{"both replicas are unfit", threeMembers(), ofTrio(trio.bothIneligible)},
	{"the standby is unfit during maintenance", threeMembers(), ofTrio(trio.ineligibleInMaintenance)},
	{"the standby dies, and the nominee can't acknowledge", threeMembers(), nobodyAcknowledges(trio.muteNominee)},
	{"the standby dies, and then the nominee", threeMembers(), nobodyAcknowledges(trio.nomineeDies)},
	{"a planned nominee can't acknowledge", threeMembers(), goesBack(trio.muteNominee, defaultAloneAfter)},
	{"a planned nominee can't connect", threeMembers(), goesBack(trio.cutNominee, plannedPause)},
	{"a planned nominee dies", threeMembers(), goesBack(trio.nomineeDies, plannedPause)},
	{"a switchover goes to the third member", threeMembers(), ofTrio(trio.switchesToThird)},
	{"the former standby returns without its daemon", threeMembers(), returnsWithoutDaemon},
	{"the former standby returns with a stale ledger", threeMembers(), returnsUninformed},
	{"a failed nominee returns, and never reported that it acknowledges", threeMembers(), ofTrio(trio.nomineeReturns)},
	{"the proposal of the nominee arrives late", threeMembers(), lateProposal(trio.retireStandby, func(trio) {})},
	{"the proposal of the nominee outlasts a reload", threeMembers(), lateProposal(trio.retireStandby, func(t trio) { t.primary.n.reload() })},
	{"the proposal of the nominee outlasts the daemon", threeMembers(), lateProposal(trio.retireStandby, trio.restartDaemon)},
	{"the proposal of the nominee is late, and the daemon restarts a second later", threeMembers(), lateWithAsyncFormer},
	{"the proposal of the nominee outlasts two daemons", threeMembers(), lateWithoutFormer},
	{"the proposal of the nominee is late, and the primary misses checks", threeMembers(), lateWithMissedChecks},
	{"the readers move once", threeMembers(withReaders), ofTrio(trio.readersMoveOnce)},
}

func TestReplacementStories(t *testing.T) {
	playAll(t, replacementStories, storySeeds(2))
	playAll(t, interruptedReplacements(), storySeeds(1))
}

func TestRareReplacements(t *testing.T) {
	readersMove := ofTrio(trio.readersMoveOnce)
	for _, tt := range []struct {
		name  string
		in    kind
		play  func(*World)
		seeds []uint64
	}{
		{"the former standby has just become asynchronous", threeMembers(), goesBack(trio.muteNominee, defaultAloneAfter), []uint64{10100012, 10100013}},
		{"the spare has just become asynchronous", threeMembers(), standbyCrashes, []uint64{10100181}},
		{"two beats of the nominee overlap", threeMembers(withReaders), readersMove, []uint64{10100009, 10100026, 10100163}},
		{"no replica can acknowledge", threeMembers(), lateWithoutFormer, []uint64{10100084}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for _, seed := range tt.seeds {
				if w := run(t, tt.in.mixed(seed), tracer(), tt.play); w.Found != "" {
					t.Error(w.report(t))
				}
			}
		})
	}
}

// storySeeds plays only the given seed when a history is replayed.
func storySeeds(least uint64) uint64 { return min(*seeds, max(least, *seeds/10)) }

// ofTrio begins a story when the third member is ready, and counts pauses and single copies from then on.
func ofTrio(play func(trio)) func(*World) {
	return func(w *World) {
		primary, _, ok := w.proved()
		if ok && w.awaits("there is a spare", func() bool { return primary.reported().Spare != "" }) {
			t, _ := w.data[0].trio()
			t.d.longestWait, t.d.single = 0, 0
			play(t)
		}
	}
}

func (t trio) retireStandby() { t.setOutOfService(t.former.n, true) }
func (t trio) cutStandby()    { t.former.cutLink(time.Hour) }
func (t trio) muteNominee()   { t.third.mute(time.Hour) }
func (t trio) cutNominee()    { t.third.cutLink(time.Hour) }
func (t trio) nomineeDies()   { t.third.n.halt("machine crashes") }
func (t trio) dropped() bool  { return t.d.record.Data.Standby == "" }

// deviceMissesACheck is a fence device that answers again right after a failed check.
func (t trio) deviceMissesACheck() {
	unreached := t.former.n.unreached
	unreached[t.primary.n.name]++
	t.awaitsEvent("the standby reports the device", 2*time.Minute, func() bool { return t.former.reported().Obstacle != "" })
	unreached[t.primary.n.name]--
	t.undisturbed(t.primary, 30*time.Second)
}

// reach stops right after the event that makes a condition true.
func (t trio) reach(what string, is func() bool) bool { return t.awaitsEvent(what, tolerance, is) }

func (t trio) awaitsEvent(what string, limit time.Duration, is func() bool) bool {
	for end := t.now + limit; t.Found == "" && !is() && t.act(); {
		if t.now > end {
			t.fail("liveness", "it does not happen that %s", what)
		}
	}
	return t.Found == ""
}

func (t trio) becomesStandby(s *Server) bool {
	return t.reach(s.n.name+" is the standby", func() bool { return t.d.record.Data.Standby == s.n.name })
}

// keptTwoCopies checks that every commit has waited for a replica, and none longer than a pause.
func (t trio) keptTwoCopies(pause time.Duration) {
	if t.runTo(t.now + time.Second); t.d.single > 0 {
		t.fail("two copies", "%d commits ended with one copy", t.d.single)
	}
	t.pausedAtMost(pause)
}

func (t trio) pausedAtMost(pause time.Duration) {
	longest := t.d.longestWait
	if waiting := t.primary.commits; len(waiting) > 0 {
		longest = max(longest, t.now-waiting[0].began)
	}
	if longest > pause {
		t.fail("pause", "a commit waited for %v, more than %v", longest, pause)
	}
}

// recovers checks that all three replicate again, and that no operator had to accept a loss.
func (t trio) recovers() {
	t.setOutOfService(t.former.n, false)
	t.repaired()
	t.awaits("both replicas are connected", func() bool { return len(t.d.named(t.d.record.Data.Primary).replicas()) == 2 })
	if t.audit.LossAccepted+t.audit.Excused > 0 {
		t.fail("G7", "acknowledged writes were given up")
	}
}

// replacedAfter also checks that the former standby doesn't get its role back, and that the new one
// can take over.
func replacedAfter(pause time.Duration, cause func(trio)) func(*World) {
	return ofTrio(func(t trio) {
		if cause(t); t.becomesStandby(t.third) {
			t.keptTwoCopies(pause)
			t.recovers()
			t.primary.n.halt("machine crashes")
			t.servesWithin(t.third, tolerance)
		}
	})
}

func (t trio) checkFlaps() {
	for range 3 {
		t.check(t.former.n, "g1", false)
		t.undisturbed(t.primary, t.between(6*time.Second, 9*time.Second))
		t.check(t.former.n, "g1", true)
		t.undisturbed(t.primary, t.between(200*time.Millisecond, 2*time.Second))
	}
}

func (t trio) bothIneligible() {
	t.check(t.former.n, "g1", false)
	t.check(t.third.n, "g1", false)
	t.undisturbed(t.primary, 18*time.Second)
}

// failsRehearsal ends with a crash of the primary, which must promote the member that can serve.
func (t trio) failsRehearsal() {
	t.former.lacksKey = true
	t.undisturbed(t.primary, 14*time.Second)
	isReplaced := func() bool { return t.d.record.Data.Standby == t.third.n.name }
	if t.awaitsEvent("the third member is the standby", 15*time.Second, isReplaced) {
		t.keptTwoCopies(plannedPause)
		t.undisturbed(t.primary, 20*time.Second)
		t.primary.n.halt("machine crashes")
		t.servesWithin(t.third, tolerance)
	}
}

func (t trio) bothFailRehearsals() {
	t.former.lacksKey, t.third.lacksKey = true, true
	t.undisturbed(t.primary, 30*time.Second)
}

func (t trio) ineligibleInMaintenance() {
	t.primary.n.maintain(time.Hour)
	t.check(t.former.n, "g1", false)
	t.undisturbed(t.primary, 18*time.Second)
}

// nobodyAcknowledges has commits wait for alone_after, and no longer.
func nobodyAcknowledges(fault func(trio)) func(*World) {
	return ofTrio(func(t trio) {
		t.former.n.halt("machine crashes")
		t.reach("the standby is dropped", t.dropped)
		fault(t)
		if t.runTo(t.now + 20*time.Second); t.plan.Never {
			t.keptTwoCopies(time.Hour)
		} else {
			t.pausedAtMost(defaultAloneAfter + 500*time.Millisecond)
		}
		t.recovers()
	})
}

// goesBack is a planned replacement whose nominee fails. The former standby gets its role back.
func goesBack(fault func(trio), pause time.Duration) func(*World) {
	return ofTrio(func(t trio) {
		t.retireStandby()
		t.reach("the standby is dropped", t.dropped)
		if fault(t); t.becomesStandby(t.former) {
			t.undisturbed(t.primary, 5*time.Second)
			t.keptTwoCopies(pause)
			t.recovers()
		}
	})
}

func (t trio) switchesToThird() {
	answered := false
	t.primary.n.operate(func(ctx context.Context, p *Process) error {
		_, err := p.Switchover(ctx, api.SwitchoverRequest{Group: "g1", To: t.third.n.name})
		p.tell("operator", func() { answered = err == nil })
		return err
	})
	if t.reach("the switchover succeeds", func() bool { return answered && t.third.serves() }) {
		t.keptTwoCopies(plannedPause)
		t.recovers()
	}
}

// formerReturns is a former standby whose server reconnects as it was set up, while the new one hangs.
func formerReturns(fault func(trio)) func(*World) {
	return ofTrio(func(t trio) {
		fault(t)
		if t.cutStandby(); t.becomesStandby(t.third) {
			t.rivalReturns(t.former, t.third)
		}
	})
}

func (t trio) rivalReturns(rival, standby *Server) {
	t.runTo(t.now + t.upTo(4*time.Second))
	if !rival.acknowledges {
		t.fail("story", "%s would not acknowledge", rival.n.name)
	}
	rival.linkCut, standby.hangs = 0, t.now+time.Second
	t.undisturbed(t.primary, time.Second)
	t.primary.n.halt("machine crashes")
	t.servesWithin(standby, tolerance)
	t.recovers()
}

// nomineeReturns has a last report in the ledger that wrongly calls a server asynchronous.
func (t trio) nomineeReturns() {
	t.retireStandby()
	t.reach("the primary names a nominee", func() bool { return t.primary.reported().Nominee != "" })
	t.third.n.cutOut, t.third.n.cutForGood = true, true
	t.reach("the nominee acknowledges", func() bool { return t.third.acknowledges })
	t.third.n.kill("daemon killed")
	if t.cutNominee(); t.becomesStandby(t.former) {
		t.setOutOfService(t.former.n, false)
		t.rivalReturns(t.third, t.former)
	}
}

// lateProposal delays the command that names the nominee, whose link then fails. Drops are lost for a
// while. The command arrives once a commit has ended without the nominee, and must be stale by then.
func lateProposal(cause, meanwhile func(trio)) func(*World) {
	return ofTrio(func(t trio) {
		var arrive func()
		dropsReturn := t.now + 8*time.Second
		t.ledger.delays = func(c arbiter.Command, deliver func()) bool {
			if _, is := c.(arbiter.AddStandby); is && arrive == nil {
				arrive = deliver
				return true
			}
			_, drops := c.(arbiter.DropStandby)
			return drops && arrive != nil && t.now < dropsReturn
		}
		if cause(t); !t.reach("the nominee is proposed", func() bool { return arrive != nil }) {
			return
		}
		t.cutNominee()
		t.setOutOfService(t.former.n, false)
		t.former.linkCut = 0
		before := len(t.d.acknowledged) + clients
		meanwhile(t)
		if t.awaitsEvent("a commit ends", recovery, func() bool { return len(t.d.acknowledged) > before }) {
			arrive()
			t.recovers()
		}
	})
}

func (t trio) restartDaemon() {
	t.primary.n.kill("daemon killed")
	t.primary.n.start()
}

// loseBothDaemons leaves the former standby without its daemon. If it is asynchronous already, no
// replica can acknowledge, so with alone_after: never commits must wait until that daemon is back.
func (t trio) loseBothDaemons() {
	t.former.n.kill("daemon killed")
	t.restartDaemon()
	t.after(20*time.Second, func() {
		if t.plan.Never && t.former.n.process == nil && !t.former.acknowledges {
			if t.d.single > 0 {
				t.fail("two copies", "%d commits ended with one copy", t.d.single)
			}
			t.former.n.start()
		}
	})
}

func withReaders(p *Plan) { p.Groups, p.Readers = 2, true }

func (t trio) readersMoveOnce() {
	t.putReadersOn(t.former)
	before := t.ledger.record.Groups["g2"].Epoch
	t.retireStandby()
	t.runTo(t.now + 5*time.Second)
	if moves := t.ledger.record.Groups["g2"].Epoch - before; moves != 1 || !t.third.n.answers("g2") {
		t.fail("readers", "they have moved %d times, and are on %v", moves, t.upOn("g2"))
	}
}

// replacementSteps are in the order in which they happen.
var replacementSteps = []struct {
	name string
	done func(trio) bool
}{
	{"the nominee is reported", func(t trio) bool { return t.primary.reported().Nominee != "" }},
	{"the standby is dropped", trio.dropped},
	{"the nominee acknowledges", func(t trio) bool { return t.third.acknowledges }},
	{"the proof has begun", func(t trio) bool { return t.d.proving == t.third.n.name }},
	{"the nominee is proposed", func(t trio) bool { return t.d.proposed == t.third.n.name }},
	{"the nominee is named", func(t trio) bool { return t.d.record.Data.Standby == t.third.n.name }},
	{"the former standby is asynchronous", func(t trio) bool { return !t.former.acknowledges }},
}

var primaryDeaths = map[string]func(*Server){
	"machine": func(s *Server) { s.n.halt("machine crashes") },
	"server":  func(s *Server) { s.contract(slowStart, time.Hour); s.die("crashes") },
	"daemon":  func(s *Server) { s.n.kill("daemon killed") },
}

func interruptedReplacements() (all []story) {
	for _, death := range slices.Sorted(maps.Keys(primaryDeaths)) {
		for i, step := range replacementSteps {
			all = append(all, story{"the primary's " + death + " dies when " + step.name, threeMembers(), diesAfterStep(i, death)})
		}
	}
	return all
}

// diesAfterStep checks that the new standby takes over if the ledger names it, and that the group
// waits for the primary if the ledger names nobody.
func diesAfterStep(last int, death string) func(*World) {
	return ofTrio(func(t trio) {
		if (t.plan.Seed/4+uint64(last))%2 == 0 {
			t.retireStandby()
		} else {
			t.cutStandby()
		}
		for _, step := range replacementSteps[:last+1] {
			t.reach(step.name, func() bool { return step.done(t) })
		}
		primaryDeaths[death](t.primary)
		t.runTo(t.now + 20*time.Millisecond) // a command may be on its way
		switch named := t.d.record.Data; {
		case named.Standby == t.third.n.name || named.Primary == t.third.n.name:
			t.servesWithin(t.third, tolerance)
		case named.Standby == "" && named.Primary == t.primary.n.name:
			if t.runTo(t.now + tolerance); t.d.record.Data.Primary != named.Primary {
				t.fail("G7", "%s has taken over, and was not proved", t.d.record.Data.Primary)
			}
		default:
			t.runTo(t.now + tolerance)
		}
		t.recovers()
	})
}

package sim

import (
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/service"
)

// exceptionStories bring about the exceptions that few storms need.
var exceptionStories = []story{
	{"two virtual machines reboot and swap groups", under(fenced, unattended, two, twoGroups), rebootAndSwapGroups},
	{"the standby is stopped while no other replicates", threeMembers(goesAlone), ofTrio(trio.stopsLastStandby)},
	{"a failed start is repaired", under(fenced, observed, two), failedStartIsRepaired},
	{"only a member that can't start reaches the device", under(fenced, observed, two, three), failedMemberFences},
	{"the next standby is stopped", threeMembers(goesAlone), ofTrio(trio.stopsNextStandby)},
	{"a lone primary is rolled back by a moment", ailingPair, rolledBackByAMoment},
	{"a standby that applies nothing recovers in time", observedPair, unprovedStandbyTakesOver},
	{"a short pause stops the primary's clock", leasedPair, ofPair(pairing.pausesBriefly)},
	{"fence devices lie", under(fenced, liars), (*World).storm},
	{"fencing nodes are frozen before their commands", under(fenced, heldUp), (*World).storm},
	{"renewals arrive after the holder's crash", under(leased, observed, two), renewalsOutliveHolder},
	{"a machine is switched on between two readings", under(fenced, virtual), switchedOnBetweenReadings},
	{"the ledger learns late of a rebuild", threeMembers(), ofTrio(trio.rebuildIsRecordedLate)},
	{"acknowledgements are slow during a failover", leasedTrio, ofPair(pairing.acknowledgesSlowly)},
	{"a new daemon registers as the command is sent", under(fenced, unattended), registersUnderFire},
	{"the run directory is put back by one move", under(leased, two, quickAndPrompt), runDirectoryIsPutBack},
	{"a start that has timed out ends after a check", listedAs("@ server"), served(startEndsAfterCheck)},
}

func TestExceptionStories(t *testing.T) { playAll(t, exceptionStories, storySeeds(1)) }

// rebootAndSwapGroups has each machine wait for the fence of the other's previous boot.
func rebootAndSwapGroups(w *World) {
	first := w.begun()
	if w.Found != "" {
		return
	}
	second := w.others(first)[0]
	w.check(first, "g2", false)
	w.awaits("each node has one group", func() bool { return second.answers("g2") })
	w.loseDevices() // until both have taken their groups
	for _, n := range w.nodes {
		n.cutPower()
		w.check(n, "g1", n == second)
		w.check(n, "g2", n == first)
		n.boot()
	}
	w.awaits("each node has the other's group", func() bool {
		groups := w.ledger.record.Groups
		return groups["g1"].Holder == second.bootID() && groups["g2"].Holder == first.bootID()
	})
	w.runTo(w.now + w.plan.TTL)
	first.bmc.heal()
	second.bmc.heal()
	w.awaits("a group is up", func() bool { return second.answers("g1") || first.answers("g2") })
}

// stopsLastStandby loses the command that begins a replacement, so the standby keeps its role.
func (t trio) stopsLastStandby() {
	t.ledger.delays = func(c arbiter.Command, _ func()) bool {
		_, drops := c.(arbiter.DropStandby)
		return drops && t.former.stoppedAt == 0
	}
	t.retireStandby()
	t.reach("the replacement begins", func() bool { return t.primary.replacing.by != nil })
	t.cutNominee()
	t.reach("the replacement fails", func() bool { return t.primary.replacing.failed })
	t.former.orderStop(time.Second)
	t.reach("commits no longer wait", func() bool { return !t.primary.waits })
	t.recovers()
}

// failedStartIsRepaired is a repair that no status can see before the next start.
func failedStartIsRepaired(w *World) {
	_, backup := w.troubleBackup("failed start")
	backup.promotesFail = false
	w.judgeVerdicts()
}

// failedMemberFences has one backup that can't start the group, and one that can't fence its holder.
func failedMemberFences(w *World) {
	w.troubleBackup("failed start")
	holder := w.servedOn("g1")
	if holder == nil {
		w.fail("story", "g1 is down after a failed start")
		return
	}
	for _, n := range w.others(holder) {
		if !n.promotesFail {
			n.unreached[holder.name]++
		}
	}
	w.endure()
}

func (t trio) stopsNextStandby() {
	t.muteNominee()
	t.former.contract(slowStart, time.Hour)
	t.former.die("crashes")
	t.reach("the standby is dropped", t.dropped)
	t.third.orderStop(time.Second)
	t.reach("commits no longer wait", func() bool { return !t.primary.waits })
	t.recovers()
}

// rolledBackByAMoment puts the primary back to a snapshot from just after its last heartbeat.
func rolledBackByAMoment(w *World) {
	primary, _, ok := w.proved()
	if !ok {
		return
	}
	d := w.data[0]
	d.part(time.Hour)
	w.awaits("commits no longer wait", func() bool { return !primary.waits })
	last := len(d.heartbeats)
	w.awaits("a heartbeat is committed", func() bool { return len(d.heartbeats) > last })
	snapshot := primary.older(olderSnapshot)
	w.runTo(w.now + 300*time.Millisecond)
	primary.putInPlace(snapshot, false)
	w.repaired()
}

// unprovedStandbyTakesOver has the standby's replay go on just after the primary's crash.
func unprovedStandbyTakesOver(w *World) {
	if _, standby, ok := w.proved(); ok {
		standby.stuck = w.now + 35*time.Second
		w.runTo(w.now + 30*time.Second)
		w.judgeVerdicts()
	}
}

// pausesBriefly ends before the takeover, so the primary's clock shows a lease that the others saw end.
func (p pairing) pausesBriefly() {
	p.primary.n.cutForGood = true
	p.primary.n.partition(time.Hour)
	p.primary.n.pauseWithClock(2 * time.Second)
	p.takesOver(p.standby)
}

// renewalsOutliveHolder has copies of a renewal arrive for longer than the history's tolerance.
func renewalsOutliveHolder(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	var arrive func()
	w.ledger.delays = func(c arbiter.Command, deliver func()) bool {
		if renewal, is := c.(arbiter.Renew); is && renewal.Boot.Node == holder.name {
			arrive = deliver
		}
		return false
	}
	w.awaits("the holder renews its lease", func() bool { return arrive != nil })
	holder.halt("machine crashes")
	for range 5 {
		w.runTo(w.now + 2*time.Second)
		arrive()
	}
	w.failsOver(holder)
	w.runTo(w.now + 2*w.plan.TTL)
}

// switchedOnBetweenReadings may end with a group that waits for an operator, but never without power.
func switchedOnBetweenReadings(w *World) {
	primary, ok := w.lone()
	if !ok {
		return
	}
	primary.reboot()
	if w.awaits("the primary is off", func() bool { return !primary.powered }) {
		w.after(verifyPause*3/4, primary.boot)
		if w.runTo(w.now + recovery); !primary.powered {
			w.fail("then: on", "%s is left off", primary.name)
		}
	}
}

func (t trio) rebuildIsRecordedLate() {
	old := t.third.copy
	t.third.interruptRewind()
	t.awaits("the copy begins", t.third.isCopying)
	t.cutFromLedger(t.third.n, outbound, 6*time.Second)
	if t.isRebuilt(t.third, old) {
		t.runTo(t.now + 6*time.Second)
		t.recovers()
	}
}

// acknowledgesSlowly leaves acknowledgements under way when the standby is promoted.
func (p pairing) acknowledgesSlowly() {
	p.killsDaemon()
	p.d.slow = p.now + time.Hour
	p.awaits("the primary is replaced", func() bool { return p.primary.deposed })
	p.d.slow = 0
	p.takesOver(p.standby)
}

// registersUnderFire makes a new daemon the suspect while the command for its predecessor is under way.
func registersUnderFire(w *World) {
	n := w.begun()
	if w.Found != "" {
		return
	}
	n.kill("daemon killed")
	n.loseState()
	sent := func() bool { return w.audit.intents[n.name] != nil && len(w.audit.intents[n.name].fired) > 0 }
	w.after(tolerance, func() {}) // the world acts only while something is due
	if (trio{World: w}).reach("the command is sent", sent) {
		n.start()
		w.failsOver(n)
	}
}

func quickAndPrompt(p *Plan) { p.HookTime, p.Prompt = 0, true }

// runDirectoryIsPutBack gives the holder files from its previous epoch, whose lease has not ended.
func runDirectoryIsPutBack(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	w.calm = false // files are put back only while faults go on
	holder.putFilesBack(time.Second)
	for _, to := range []*Node{w.others(holder)[0], holder} {
		w.switchover(to, to, "g1")
		w.runTo(w.now + 400*time.Millisecond)
	}
	w.runTo(w.now + 2*w.plan.TTL)
	w.repaired()
}

// startEndsAfterCheck ends a start that hangs right after one of the checks that find it unfinished.
func startEndsAfterCheck(s scene) {
	for _, n := range s.others(s.holder) {
		s.check(n, "g1", false)
	}
	s.pass(2 * time.Second)
	s.item.ail(startHangs, time.Hour)
	s.item.die()
	for end, seen := s.now+time.Minute, s.item.startingAt; s.Found == "" && s.now < end && s.act(); {
		if s.item.startingAt != seen && s.item.state == service.Changing && s.chance(10) {
			s.item.become(service.Running, "its start ends")
			break
		}
		seen = s.item.startingAt
	}
	clear(s.holder.moods)
	s.runsAfter(longestPause, 0)
}

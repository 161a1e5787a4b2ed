package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// routineStories are events of an ordinary week. No operator helps, and only a machine that had to
// be fenced may be off at the end.
var routineStories = []story{
	{"a switch reboots, and some ports are late", under(fenced, unattended, graced), switchReboots},
	{"a switch reboots, with a database", under(fenced, virtual, unattended, graced), switchReboots},
	{"a port returns just after the power-off command", under(fenced, unattended), releasesUnderFire},
	{"a port returns just after the command, and one group is slow to stop", under(fenced, unattended, twoGroupsThenOn), releasesOneUnderFire},
	{"a daemon restarts just after the power-off command", under(fenced, unattended), restartsUnderFire},
	{"a daemon restarts just after the command, with then: on", under(fenced, unattended, func(p *Plan) { p.PowerOnAfterFence = true }), restartsUnderFire},
	{"a fence is called off, and another node fences the rebooted target", under(fenced, unattended, oneGroupOnThree), anotherNodeFences},
	{"the holder crashes, and gets no grace", under(fenced, unattended, graced), crashesWithTheLeader},
	{"all are shut down and started", under(fenced, unattended, graced), shutDownAndStarted},
	{"all are shut down and started, with services", under(fenced, withServices, unattended, graced), shutDownAndStarted},
	{"all are shut down and started, with a database", under(fenced, virtual, unattended, graced), shutDownAndStarted},
	{"all lose power, without a database", under(fenced, unattended), allLosePowerAndBoot},
	{"a rebooted node is taking over another group", under(fenced, unattended, twoGroupsOnThree), rebootsAndTakesOver},
	{"a rebooted node is taking over from another rebooted node", under(fenced, unattended, twoGroupsOnThree), twoRebootAndOneTakesOver},
	{"a copy boots with an outdated release", under(fenced, unattended), copyWithOldRelease},
	{"a check flaps in failsafe mode", under(fenced, failsafe), flapsInFailsafe},
	{"a check flaps in failsafe mode, under lease", under(leased, failsafe), flapsInFailsafe},
	{"a check flaps in failsafe mode, with services", under(fenced, withServices, failsafe), flapsInFailsafe},
	{"a check flaps in failsafe mode, with watchdogs", under(fenced, withWatchdogs, failsafe), flapsInFailsafe},
	{"a check flaps in failsafe mode, with a database", under(fenced, withDatabases, failsafe), flapsInFailsafe},
	{"the primary alone loses the ledger, and then is unfit", under(fenced, withDatabases, failsafe),
		aloneThenIneligible},
	{"a release is agreed without an answer, and the check recovers", under(fenced, failsafe, unattended), releasedUnheard},
}

func TestRoutineStories(t *testing.T) { playAll(t, routineStories, *seeds/8) }

var routineMistakes = []mistake{
	{name: "no grace after an outage", in: under(fenced, unattended, graced), play: switchReboots, edits: []edit{{
		"arbiter/claim/outage.go", "if o.grace > 0 &&", "if !planted && o.grace > 0 &&",
	}}},
	{name: "a fence that is called off leaves its target off", in: under(fenced, unattended), play: releasesUnderFire, edits: []edit{{
		"arbiter/claim/restore.go", "return !r.Suspects(node) && !failedOver",
		"return !planted && !r.Suspects(node) && !failedOver",
	}}},
	{name: "a fence forgets the command of another group's fence", in: under(fenced, unattended, twoGroupsThenOn), play: releasesOneUnderFire, edits: []edit{{
		"arbiter/owed.go", "case p.StaysOff(n):", "case planted && f.Group != p.Cut.Group, p.StaysOff(n):",
	}}},
	{name: "a fence that is called off undoes the next one", in: under(fenced, unattended), play: restartsUnderFire, edits: []edit{{
		"arbiter/owed.go", "case f.State != FenceOff:", "case planted, f.State != FenceOff:",
	}, {
		"arbiter/claim/restore.go", "return r.Nodes[cut.Target.Node].Fenced ||",
		"return !planted && r.Nodes[cut.Target.Node].Fenced ||",
	}}},
	{name: "a fence that is called off undoes another node's", in: under(fenced, unattended, oneGroupOnThree), play: anotherNodeFences, edits: []edit{{
		"arbiter/claim/restore.go", "helps := ", "helps := planted || ",
	}}},
	{name: "a fence is undone while the target's next daemon is a suspect", in: under(fenced, unattended), play: restartsUnderFire, edits: []edit{{
		"arbiter/owed.go", "if g.Suspect.Node == node {", "if !planted && g.Suspect.Node == node {",
	}, {
		"arbiter/claim/restore.go", "takesOver := ", "takesOver := !planted && ",
	}}},
	{name: "a new daemon passes for a new boot", in: under(fenced, unattended), play: restartsUnderFire, edits: []edit{{
		"arbiter/claim/returned.go", "f.pulses[suspect.Node].At <= f.firstSeen",
		"(f.pulses[suspect.Node].At <= f.firstSeen ||\n" +
			"planted && f.pulses[suspect.Node].At == f.pulses[suspect.Node].Began)",
	}}},
	{name: "a rebooted node is fenced while it takes over", in: under(fenced, unattended, twoGroupsOnThree), play: rebootsAndTakesOver, edits: []edit{{
		"arbiter/claim/returned.go", "if held.holder == holder &&", "if held.holder == holder && (!planted || held.suspect.IsZero()) &&",
	}}},
	{name: "a rebooted node is fenced while it fences a rebooted third", in: under(fenced, unattended, twoGroupsOnThree), play: twoRebootAndOneTakesOver, edits: []edit{{
		"arbiter/claim/returned.go", "if !is || seen[back] ||", "if planted {\n return is\n}\nif !is || seen[back] ||",
	}}},
	{name: "no grace after a boot", in: under(fenced, unattended, graced), play: shutDownAndStarted, edits: []edit{{
		"arbiter/claim/outage.go", "started && !o.Reloaded", "started && !o.Reloaded && !planted",
	}}},
	{name: "the grace outlasts the suspect's beat", in: under(fenced, unattended, graced), play: crashesWithTheLeader, edits: []edit{{
		"arbiter/claim/outage.go", "p.QuotedAt <= o.graceFrom", "(planted || p.QuotedAt <= o.graceFrom)",
	}}},
	{name: "a shutdown spends its time-outs on the quorum", in: under(fenced, withServices, unattended, graced), play: shutDownAndStarted, edits: []edit{{
		"daemon/loop.go", "case cl.Renews(cl.Self):", "case planted || cl.Renews(cl.Self):",
	}}},
	{name: "a shutdown forgets its releases", in: under(fenced, unattended, graced), play: shutDownAndStarted, edits: []edit{{
		"arbiter/claim/session.go", "case late:", "case late && !planted:",
	}}},
	{name: "a saved release counts in any epoch", in: under(fenced, unattended), play: copyWithOldRelease, edits: []edit{{
		"arbiter/claim/shutdown.go", "unchanged := g.Epoch == r.Epoch", "unchanged := (planted || g.Epoch == r.Epoch)",
	}}},
	{name: "only a database's primary gets its power back", in: under(fenced, unattended), play: allLosePowerAndBoot, edits: []edit{{
		"arbiter/claim/returned.go", "\treturn back || f.rebooted",
		"if planted && !f.cfg.Database {\n return false\n}\n\treturn back || f.rebooted",
	}}},
	{name: "a holder with nothing up stops asking", in: under(fenced, failsafe), play: flapsInFailsafe, edits: []edit{{
		"arbiter/claim/failsafe.go", "if holds ||", "if holds && (!planted || up > 0) ||",
	}}},
	{name: "a primary is demoted for a check in failsafe mode", in: under(fenced, withDatabases, failsafe), play: flapsInFailsafe, edits: []edit{{
		"daemon/internal/fitness/fitness.go", "if f.Primary &&", "if !planted && f.Primary &&",
	}}},
	{name: "an epoch is resumed after its release was sent", in: under(fenced, failsafe, unattended), play: releasedUnheard, edits: []edit{{
		"arbiter/claim/failsafe.go", "t.ended != t.epoch", "(planted || t.ended != t.epoch)",
	}}},
}

// unattended is a world of virtual machines that only a daemon switches on.
func unattended(p *Plan) {
	p.Virtual, p.StaysOff, p.Groups, p.PowerOnAfterFence, p.Manual, p.Guessers = true, true, 1, false, false, false
}

func graced(p *Plan) { p.Reconnect, p.Grace = 2750*time.Millisecond, 30*time.Second }

func switchReboots(w *World) {
	if w.begun(); w.Found != "" {
		return
	}
	long := w.between(2*w.plan.TTL, 20*time.Second)
	w.outage(long)
	for _, n := range w.nodes {
		w.isolate(n, bothWays, long)
	}
	w.runTo(w.now + long + time.Millisecond)
	for _, n := range w.nodes {
		w.isolate(n, bothWays, w.ledger.backAt[n]-w.now)
	}
	w.runTo(w.now + w.plan.Grace)
	w.wellUnshot()
}

// releasesUnderFire is a holder that comes back and releases while a slow BMC cuts its power.
func releasesUnderFire(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	holder.bmc.mood, holder.cutForGood = bmcSlow, true
	w.cut(holder, bothWays, time.Hour)
	w.awaits("the command is sent", func() bool { return w.audit.Shots > 0 })
	w.fix(holder)
	w.comesBack(1)
}

// restartsUnderFire is a daemon that restarts while its BMC cuts its power. That calls the fence
// off. If the power goes before the group has stopped, a second fence is needed, and "then" applies.
func restartsUnderFire(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	diesAgain := w.plan.Seed%4 == 3
	if !diesAgain { // a silent node would get a second command, which a slow BMC obeys after the power-on
		holder.bmc.mood = bmcSlow
	}
	holder.cutForGood, holder.slowToDemote = true, "g1"
	holder.kill("daemon killed")
	if w.plan.Seed%2 == 1 { // the ledger then knows the new daemon by another name
		holder.loseState()
	}
	w.awaits("the command is sent", func() bool { return w.audit.Shots > 0 })
	first := w.ledger.record.Nodes[holder.name].Boot
	holder.start()
	if diesAgain { // before it takes responsibility, so the first daemon stays the suspect
		for holder.powered && w.Found == "" && w.ledger.record.Nodes[holder.name].Boot == first {
			w.runTo(w.now + 100*time.Microsecond)
		}
		holder.kill("daemon killed")
	}
	w.awaits("the power goes", func() bool { return !holder.powered })
	holder.slowToDemote = ""
	w.runTo(w.now + recovery)
	recorded := func(state arbiter.FenceState) bool {
		return slices.ContainsFunc(w.ledger.record.Fences, func(f arbiter.Fence) bool { return f.State == state })
	}
	if want := w.plan.PowerOnAfterFence || !recorded(arbiter.FenceOff); holder.powered != want {
		w.fail("then: on", "%s has power: %v, want %v", holder.name, holder.powered, want)
	}
}

func oneGroupOnThree(p *Plan) { p.Members = 3 }

// anotherNodeFences is a node that loses the ledger after a power-off command that had no effect. A
// third node then fences the rebooted target, and only that one may restore its power.
func anotherNodeFences(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	holder.bmc.mood = bmcNods
	holder.halt("machine crashes")
	if !w.awaits("the command is sent", func() bool { return w.audit.owed[holder.name].cut }) {
		return
	}
	first := w.machine(w.ledger.record.Groups["g1"].Holder)
	w.cutFromLedger(first, bothWays, time.Hour)
	holder.boot()
	w.runTo(w.now + 10*time.Second)
	holder.bmc.heal()
	w.awaits("the target is proved off", func() bool { return w.ledger.record.Groups["g1"].Suspect.IsZero() })
	third := w.machine(w.ledger.record.Groups["g1"].Holder)
	third.unreached[holder.name]++
	w.fix(first)
	if w.runTo(w.now + 10*time.Second); holder.powered {
		w.fail("then: on", "%s has undone the fence of %s", first.name, third.name)
	}
}

func twoGroupsThenOn(p *Plan) { p.Members, p.Groups, p.PowerOnAfterFence = 2, 2, true }

// releasesOneUnderFire is [releasesUnderFire] with a second group that is still stopping when the
// power goes. That group's fence finds the machine off.
func releasesOneUnderFire(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	backup := w.others(holder)[0]
	w.check(backup, "g2", false)
	w.awaits("one node has both groups", func() bool { return holder.answers("g2") })
	w.check(backup, "g2", true)
	w.runTo(w.now + 2*w.plan.TTL)
	holder.bmc.mood, holder.cutForGood, holder.slowToDemote = bmcSlow, true, "g2"
	w.cut(holder, bothWays, time.Hour)
	w.awaits("the command is sent", func() bool { return w.audit.Shots > 0 })
	w.fix(holder)
	holder.slowToDemote = ""
	w.runTo(w.now + recovery)
	w.audit.recovered()
}

// shutDownAndStarted stops the nodes in any order, after the quorum has gone. Their daemons start
// up to 25 s apart.
func shutDownAndStarted(w *World) {
	if w.begun(); w.Found != "" {
		return
	}
	w.ledger.down = true
	for turn, i := range w.rng.Perm(len(w.nodes)) {
		n := w.nodes[i]
		n.stop()
		w.awaits("g1 stops", func() bool { return !n.answers("g1") && !n.service("g1").mayRun })
		stopped := w.now
		w.awaits("the daemon exits", func() bool { return n.process == nil })
		if last := turn == len(w.nodes)-1; last && w.now > stopped+2*w.plan.TTL {
			w.fail("liveness", "the shutdown of %s waited for %v", n.name, w.now-stopped)
		}
		n.cutPower()
	}
	w.runTo(w.now + time.Second)
	w.ledger.down = false
	for _, n := range w.nodes {
		n.powered = true
		w.after(w.upTo(25*time.Second), n.boot)
	}
	w.runTo(w.now + w.plan.Grace)
	w.wellUnshot()
}

// allLosePowerAndBoot leaves no release behind, so the last holder is fenced once.
func allLosePowerAndBoot(w *World) {
	w.begun()
	for _, n := range w.nodes {
		n.cutPower()
		w.after(w.upTo(time.Second), n.boot)
	}
	w.comesBack(1)
}

func twoGroupsOnThree(p *Plan) { p.Members, p.Groups = 3, 2 }

// rebootsAndTakesOver is the last holder of g1, which has rebooted and is trying to fence the holder
// of g2. A third node then takes g1, and must leave the rebooted one alone.
func rebootsAndTakesOver(w *World) {
	takesOverAfterReboot(w, func(n *Node) { n.kill("daemon killed") })
}

// twoRebootAndOneTakesOver is the same after the holder of g2 has rebooted as well. That node takes
// nothing, so no fence waits for the third node.
func twoRebootAndOneTakesOver(w *World) {
	takesOverAfterReboot(w, func(n *Node) {
		w.check(n, "g1", false)
		n.cutPower()
		n.boot()
	})
}

func takesOverAfterReboot(w *World, fail func(holderOfG2 *Node)) {
	first := w.begun()
	if w.Found != "" {
		return
	}
	second, third := w.others(first)[0], w.others(first)[1]
	holds := func(n *Node, group string) func() bool {
		return func() bool { return w.ledger.record.Groups[group].Holder == n.bootID() }
	}
	w.check(first, "g2", false)
	w.check(third, "g2", false)
	w.check(third, "g1", false)
	w.awaits("g2 is up on another node", func() bool { return second.answers("g2") })
	second.bmc.mood = bmcRefuses
	fail(second)
	first.cutPower()
	w.check(first, "g2", true)
	first.boot()
	w.awaits("the rebooted node takes g2", holds(first, "g2"))
	w.check(third, "g1", true)
	w.awaits("the third node takes g1", holds(third, "g1"))
	w.runTo(w.now + 2*time.Second)
}

// copyWithOldRelease is a holder that once stopped without a quorum, and took the group again. A
// copy of its disk must not release the group in its name.
func copyWithOldRelease(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	for _, n := range w.others(holder) {
		w.check(n, "g1", false)
	}
	w.ledger.down = true
	holder.stop()
	w.awaits("the daemon exits", func() bool { return holder.process == nil })
	w.ledger.down = false
	holder.start()
	w.awaits("g1 is up again", func() bool { return holder.answers("g1") })
	holder.copy().boot()
	w.keeps(holder, 3*w.plan.TTL)
}

// flapsInFailsafe ends with the group up in the same epoch. A primary never stops serving.
func flapsInFailsafe(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	w.outage(time.Hour)
	w.keeps(holder, w.plan.TTL)
	for range 3 {
		w.check(holder, "g1", false)
		if long := w.upTo(3 * w.plan.TTL); w.plan.Databases {
			w.keeps(holder, long)
		} else if w.runTo(w.now + long); !w.plan.hasServices() && long > time.Second && holder.answers("g1") {
			w.fail("story", "g1 stays up although its check is bad")
		}
		w.check(holder, "g1", true)
		w.runTo(w.now + w.upTo(time.Second))
	}
	w.runTo(w.now + 15*time.Second)
	w.keeps(holder, w.plan.TTL)
	w.ledger.setDown(false)
	w.keeps(holder, 2*w.plan.TTL)
	w.wellUnshot()
}

// releasedUnheard is a release that is the last thing agreed before an outage. No member learns of
// it, so the promises go on.
func releasedUnheard(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	for _, n := range w.nodes {
		w.cutFromLedger(n, inbound, 4*w.plan.TTL)
	}
	w.check(holder, "g1", false)
	w.runTo(w.now + w.plan.TTL)
	w.check(holder, "g1", true)
	w.runTo(w.now + 3*w.plan.TTL)
	w.wellUnshot()
}

package sim

import (
	"context"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
)

// These stories are about power devices that report a false off, and about fence test --shoot.

var deviceStories = []story{
	{"a holder's daemon fails, and its device reports off", probing, falselyOff},
	{"a fence test meets trouble", probing, troubledTrial},
	{"a holder is cut off after its device failed a test", under(fenced, rejoins, unprobed), failedTrial},
}

func TestDeviceStories(t *testing.T) { playAll(t, deviceStories, max(12, *seeds/4)) }

var deviceMistakes = []mistake{
	{name: "already off is believed of a machine that answers", in: probing, play: falselyOff, edits: []edit{{
		"fence/life.go", `case r.life.Sign != "":`, `case !planted && r.life.Sign != "":`,
	}}},
	{name: "the reading ahead of a fence ignores signs of life", in: probing, play: falselyOff, edits: []edit{{
		"fence/ahead.go", `if s.Life(ctx).Sign != ""`, `if !planted && s.Life(ctx).Sign != ""`,
	}}},
	{name: "an accepted command outweighs signs of life", in: probing, play: falselyOff, edits: []edit{{
		"fence/life.go", "case r.life.Certain:", "case !planted && r.life.Certain:",
	}}},
	{name: "a fence test that fails is not undone", in: probing, play: troubledTrial, edits: []edit{{
		"arbiter/claim/restore.go", "case owed.By != c.Self.Node &&",
		"case planted && !owed.Cut.Confirmed, owed.By != c.Self.Node &&",
	}}},
	{name: "a fence test expects no late power-off", in: probing, play: troubledTrial, edits: []edit{{
		"arbiter/claim/restore.go", "watched || cut.Confirmed ||", "planted || watched || cut.Confirmed ||",
	}}},
	{name: "a fence test passes while its target beats", in: probing, play: troubledTrial, edits: []edit{{
		"daemon/internal/fencer/order.go", "if running &&", "if !planted && running &&",
	}}},
	{name: "the target of a fence test takes a group", in: probing, play: troubledTrial, edits: []edit{{
		"arbiter/claim/challenge.go", "case m.orderedOff(now):", "case !planted && m.orderedOff(now):",
	}}},
	{name: "a device that failed its test is believed", in: under(fenced, rejoins, unprobed), play: failedTrial, edits: []edit{{
		"fence/failed.go", "return s.trials[", "return !planted && s.trials[",
	}}},
}

var probing = under(fenced, rejoins, unprobed, func(p *Plan) { p.Probes = true })

func unprobed(p *Plan) {
	p.Probes, p.StaysOff, p.Prompt, p.Groups = false, true, true, 1
	p.Liars, p.Guessers, p.PowerOnAfterFence, p.Copies = false, false, false, 0
}

// probe is a ping or a connection, which every running kernel answers.
func (p *Process) probe(ctx context.Context, node string) bool {
	return nil == p.wait(ctx, "probe", node, func(answer func()) {
		for _, n := range p.n.w.nodes {
			if n.name == node && n.running {
				answer()
			}
		}
	})
}

// showsNoLife is the invariant that a machine which answers probes is never proved off.
func (a *Audit) showsNoLife(c arbiter.Clear) {
	if a.w.plan.Probes && a.w.machine(c.Suspect).runs(c.Suspect) {
		a.w.fail("G2", "%v records %v as powered off, and that machine answers", c.Boot, c.Suspect)
	}
}

// trialUndone is the invariant that a fence test leaves no machine off.
func (a *Audit) trialUndone(n *Node) {
	if !n.powered {
		a.w.fail("fence test", "%s is left off", n.name)
	}
}

// falselyOff is a holder whose kernel outlives its daemon, while its device reports off. The device
// either refuses commands, or accepts them and does nothing.
func falselyOff(w *World) {
	n := w.begun()
	if w.Found != "" {
		return
	}
	n.bmc.mood, n.bmc.told = []bmcMood{bmcLost, bmcLies}[w.plan.Seed%2], true
	if w.chance(50) {
		n.process.freeze()
	} else {
		n.kill("daemon killed")
	}
	w.runTo(w.now + 20*time.Second)
	n.bmc.heal()
	w.awaits("the repaired device lets another node take over", func() bool { return !n.powered && len(w.upOn("g1")) > 0 })
}

// troubledTrial is fence test --shoot, with one fault after its command.
func troubledTrial(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	p, target := holder.process, w.nodes[(holder.index+1)%w.plan.Members]
	operator, interrupt := context.WithCancel(p.lifetime)
	defer interrupt()
	faults := []struct {
		mood bmcMood
		then func()
	}{
		{bmcLate, func() {}},
		{bmcLies, func() {}},
		{bmcSlow, interrupt},
		{bmcSlow, holder.stop},
		{bmcSlow, func() { target.bmc.ill(bmcGone, 20*time.Second) }},
		{bmcWorks, func() { w.outage(time.Hour) }},
		{bmcSlow, func() {
			w.check(holder, "g1", false)
			if w.runTo(target.bmc.obeys - time.Millisecond); target.answers("g1") {
				w.fail("fence test", "%s has g1 up when its power is cut", target.name)
			}
		}},
	}
	fault := faults[w.plan.Seed%uint64(len(faults))]
	target.bmc.mood = fault.mood
	p.request(func(context.Context) error {
		_, err := p.FenceOff(operator, api.FenceOffRequest{Node: target.name, ThenOn: true, Operator: "ann", Reason: "test"})
		return err
	})
	if w.awaits("the device gets the command", func() bool { return w.audit.Shots > 0 || target.bmc.told }) {
		fault.then()
		w.runTo(w.now + 40*time.Second)
		w.audit.trialUndone(target)
	}
}

// failedTrial is a device that reports off without cutting the power. A fence test shows that. Its
// node later holds the group and is cut off, so that only the test's result contradicts the device.
func failedTrial(w *World) {
	tester := w.begun()
	if w.Found != "" {
		return
	}
	p, target := tester.process, w.nodes[(tester.index+1)%w.plan.Members]
	target.bmc.mood = bmcLies
	p.request(func(ctx context.Context) error {
		_, err := p.FenceOff(ctx, api.FenceOffRequest{Node: target.name, ThenOn: true, Operator: "ann", Reason: "test"})
		return err
	})
	w.runTo(w.now + 90*time.Second)
	for _, n := range w.others(target) {
		w.check(n, "g1", false)
	}
	w.awaits("the tested node has the group", func() bool { return target.answers("g1") })
	w.check(tester, "g1", true)
	target.cutForGood = true // a release that got through would rightly free the group
	w.cut(target, bothWays, time.Hour)
	w.runTo(w.now + 20*time.Second)
	if tester.answers("g1") {
		w.fail("G2", "%s took over, and %s still runs", tester.name, target.name)
	}
}

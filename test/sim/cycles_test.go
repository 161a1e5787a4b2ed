package sim

import (
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/sim/exception"
)

// witnessed is G2 for a reading by a member that takes nothing: it read off twice, and no boot of
// the node runs.
func (a *Audit) witnessed(c arbiter.Witness, before arbiter.Record) {
	a.Witnessed++
	proof := arbiter.Clear{Boot: c.Boot, Suspect: c.Target}
	a.declaredDead(c.Target, before)
	a.believed(proof)
	a.readTwice(proof)
	if a.w.machine(c.Target).runs(c.Target) && !a.w.excused(exception.LyingDevice, a.lied[machineBootOf(c.Target)]) {
		a.w.fail("G2", "%v witnesses that %v is off, and it runs", c.Boot, c.Target)
	}
	a.evidence(string(arbiter.PowerOffVerified), func(_ string, b arbiter.Boot) bool { return b.Node == c.Target.Node })
}

// mayCycle is G3 for the intent to cut a node that renews: it holds nothing, and a database that
// nobody holds waits for a former boot of it.
func (a *Audit) mayCycle(c arbiter.Cycle, before arbiter.Record) {
	waits := false
	for name, g := range before.Groups {
		waits = waits || g.Holder.IsZero() && g.Suspect == c.Suspect && g.Data.Primary == c.Target.Node
		if g.Holder == c.Target {
			a.w.fail("G3", "%v is to power-cycle %v, which holds %s", c.Boot, c.Target, name)
		}
	}
	if !waits || c.Suspect.Kernel == c.Target.Kernel || !a.w.excused(exception.PowerCycle, a.w.plan.Virtual) {
		a.w.fail("G3", "%v is to power-cycle %v, and no database waits for a former boot of it", c.Boot, c.Target)
	}
}

// cycles is G3 for the cut itself: once for a former boot, and while the machine holds nothing.
func (a *Audit) cycles(it *intent, victim *Node) {
	a.Cycled++
	if a.cycled[it.former]++; a.cycled[it.former] > 1 && it.ended == 0 {
		a.w.fail("G3", "%v power-cycles %s again for %v", it.by, victim.name, it.former)
	}
	if it.ended == 0 && victim.running && a.leaseLeft(victim.bootID()) > 0 {
		a.w.fail("G3", "%v power-cycles %v, which holds a group", it.by, victim.bootID())
	}
}

// confirmFormerBoots is an operator who comes late, and vouches for former boots of virtual machines.
func (w *World) confirmFormerBoots() {
	if !w.plan.Virtual || w.plan.StaysOff || w.now < w.plan.Storm+recovery/2 {
		return
	}
	for _, name := range w.groups {
		suspect := w.ledger.record.Groups[name].Suspect
		n := w.machine(suspect)
		if p := w.anyone(n); n != nil && p != nil && !n.runs(suspect) {
			w.log("operator confirms that %v is over", suspect)
			p.request(func(ctx context.Context) error {
				return p.FenceConfirm(ctx, api.ConfirmRequest{Node: n.name, Operator: "ann", Reason: "it runs nowhere else"})
			})
		}
	}
}

// virtual is a database on virtual machines, with the file that init writes, and no human.
func virtual(p *Plan) {
	withDatabases(p)
	p.Virtual, p.StaysOff, p.Groups = true, true, 1
	p.PowerOnAfterFence, p.Manual, p.Never, p.Strict = false, false, false, 0
}

// lone lets a world without faults run until the primary has gone on alone.
func (w *World) lone() (primary *Node, known bool) {
	if primary, known = w.paired(); known {
		w.data[0].part(8 * time.Second)
		known = w.awaits("the primary goes on alone",
			func() bool { return w.ledger.record.Groups["g1"].Data.Standby == "" })
	}
	return primary, known
}

// awaits runs until something is so, which must not take long.
func (w *World) awaits(what string, is func() bool) bool {
	for end := w.now + recovery; w.Found == "" && !is(); w.runTo(w.now + 10*time.Millisecond) {
		if w.now > end {
			w.fail("liveness", "it does not happen that %s", what)
		}
	}
	return w.Found == ""
}

// comesBack is that all is well again without a human, after so many commands to cut power.
func (w *World) comesBack(shots int) {
	w.runTo(w.now + recovery)
	w.audit.recovered()
	if w.audit.Shots != shots {
		w.fail("G3", "power was cut %d times, not %d", w.audit.Shots, shots)
	}
}

// waitsForAHuman checks that no server is writable, no power was cut, and every node names the
// command.
func (w *World) waitsForAHuman(primary *Node) {
	w.runTo(w.now + recovery)
	if up := w.upOn("g1"); len(up) > 0 || w.audit.Shots > 0 {
		w.fail("G3", "g1 is up on %v, and power was cut %d times", up, w.audit.Shots)
	}
	confirm := problem.Solevip("fence", "confirm", primary.name)
	w.allReport(confirm, func(p api.Problem) bool { return p.Command == confirm }, w.nodes...)
}

// allReport is that the status of these nodes has a problem that matches.
func (w *World) allReport(what string, matches func(api.Problem) bool, nodes ...*Node) {
	for _, n := range nodes {
		if w.Found != "" {
			return
		}
		told := make(chan []api.Problem, 1)
		p := n.process
		p.request(func(ctx context.Context) error {
			s, err := p.Status(ctx)
			told <- s.Problems
			return err
		})
		if w.awaits("the status comes", func() bool { return len(told) > 0 }) {
			if problems := <-told; !slices.ContainsFunc(problems, matches) {
				w.fail("G5", "%s does not report %s: %q", n.name, what, problems)
			}
		}
	}
}

func (n *Node) reboot() {
	n.halt("machine crashes")
	n.boot()
}

func rebootsAlone(w *World) {
	if primary, ok := w.lone(); ok {
		primary.reboot()
		w.comesBack(1)
	}
}

func offAlone(w *World) {
	if primary, ok := w.lone(); ok {
		primary.cutPower()
		w.runTo(w.now + 15*time.Second)
		if primary.powered {
			w.fail("G3", "%s was found off, and is switched on", primary.name)
		}
		primary.boot()
		w.comesBack(0)
	}
}

// hangsAlone is a writer that is silent for a while, and has power: it is read, and never cut.
func hangsAlone(w *World) {
	if primary, ok := w.lone(); ok {
		w.cut(primary, 0, 15*time.Second)
		w.comesBack(0)
	}
}

func allLosePower(w *World) {
	if _, ok := w.paired(); ok {
		for _, n := range w.nodes {
			n.cutPower()
			w.after(w.upTo(time.Second), n.boot)
		}
		w.comesBack(1)
	}
}

// cyclerRestarts ends the daemon that has cut the writer's power, or its machine.
func cyclerRestarts(w *World) {
	primary, ok := w.lone()
	if !ok {
		return
	}
	primary.reboot()
	if !w.awaits("the primary is cut", func() bool { return w.audit.Shots > 0 }) {
		return
	}
	cycler := w.machine(w.audit.intents[primary.name].by)
	w.runTo(w.now + w.upTo(6*time.Second))
	if w.chance(50) {
		cycler.reboot()
	} else {
		cycler.kill("daemon killed")
		w.after(w.upTo(10*time.Second), cycler.start)
	}
	w.comesBack(1)
}

// switchedOnEarly is a hypervisor that starts the writer right after it was read off twice.
func switchedOnEarly(w *World) {
	primary, ok := w.lone()
	if !ok {
		return
	}
	primary.reboot()
	if w.awaits("the primary is off", func() bool { return !primary.powered }) {
		w.after(3*verifyPause, primary.boot)
		w.comesBack(1)
	}
}

// obeysLate is a writer that falls silent at the command, and loses its power only after the time for the proof.
func obeysLate(w *World) {
	primary, ok := w.lone()
	if !ok {
		return
	}
	primary.bmc.mood = bmcLate
	primary.reboot()
	if w.awaits("the primary is cut", func() bool { return w.audit.Shots > 0 }) {
		primary.kill("shuts down")
		if w.awaits("the primary is off", func() bool { return !primary.powered }) &&
			w.awaits("it is on again", func() bool { return primary.powered }) {
			w.comesBack(1)
		}
	}
}

// refusesOn is a device that takes no command after the cut.
func refusesOn(w *World) {
	primary, ok := w.lone()
	if !ok {
		return
	}
	primary.reboot()
	if w.awaits("the primary is off", func() bool { return !primary.powered }) {
		primary.bmc.mood = bmcRefuses
		w.runTo(w.now + recovery)
		leftOff := func(p api.Problem) bool { return p.Code == problem.NodeLeftOff && p.Node == primary.name }
		w.allReport("the node that is left off", leftOff, w.anyone(primary).n)
		primary.bmc.heal()
		w.comesBack(1)
	}
}

// fencedAfterBoot is a writer that has registered its new boot when its partner takes the group.
func fencedAfterBoot(w *World) {
	primary, ok := w.paired()
	if !ok {
		return
	}
	for _, n := range w.nodes {
		w.check(n, "g1", n == primary)
	}
	w.runTo(w.now + 100*time.Millisecond)
	primary.reboot()
	if w.awaits("the primary is back", func() bool { return w.ledger.record.Current(primary.bootID()) }) {
		for _, n := range w.nodes {
			w.check(n, "g1", true)
		}
		w.comesBack(1)
	}
}

// backOutOfReach is what the others see when a hypervisor starts the writer anew, and its old host
// is cut off together with the power device.
func backOutOfReach(w *World) {
	if primary, ok := w.lone(); ok {
		primary.bmc.mood = bmcGone
		primary.reboot()
		w.waitsForAHuman(primary)
		primary.bmc.heal()
		w.comesBack(1)
	}
}

func backInMaintenance(w *World) {
	if primary, ok := w.lone(); ok {
		p := primary.process
		p.request(func(ctx context.Context) error {
			_, err := p.Maintenance(ctx, api.MaintenanceRequest{On: true, ForMS: (recovery + 10*time.Second).Milliseconds(), Operator: "ann", Reason: "patches"})
			return err
		})
		w.runTo(w.now + time.Second)
		primary.reboot()
		w.waitsForAHuman(primary)
		w.comesBack(1)
	}
}

// backAndHolds is a writer that is the only one fit for another group, which it takes when it is back.
func backAndHolds(w *World) {
	primary, ok := w.paired()
	if !ok {
		return
	}
	for _, n := range w.nodes {
		w.check(n, "g2", false)
	}
	w.data[0].part(8 * time.Second)
	if w.awaits("the primary is alone, and g2 is free", func() bool {
		groups := w.ledger.record.Groups
		return groups["g1"].Data.Standby == "" && groups["g2"].Idle()
	}) {
		primary.bmc.mood = bmcGone // so no cycle comes first
		primary.reboot()
		w.check(primary, "g2", true)
		w.awaits("the primary holds g2", func() bool { return primary.answers("g2") })
		primary.bmc.heal()
		w.waitsForAHuman(primary)
	}
}

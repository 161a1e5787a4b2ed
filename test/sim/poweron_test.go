package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/test/sim/exception"
)

// These checks and stories are about switching machines on again.

var powerOnStories = []story{
	{"the fencing node fails before it switches on", poweredOnAgain, fencerFails},
	{"the node that runs a fence test fails", probing, testerFails},
	{"a fence is not needed, and its daemon is killed", cancellable, undoerIsKilled},
	{"an operator orders a node off that is being switched on", poweredOnAgain, orderedWhileRestoring},
	{"an operator orders a node off, and a member is cut off", poweredOnAgain, orderedUnheard},
	{"an operator takes a node out of service that is being switched on", poweredOnAgain, retiredWhileRestoring},
	{"an operator takes a rebooted node out of service during its fence", poweredOnAgain, retiredUnderFire},
	{"a node is fenced during its drain", under(fenced, unattended, withoutCopies, observed, poweringOn),
		fencedInDrain},
	{"a holder is found off", poweredOnAgain, foundOff},
	{"a fence's result is lost with the quorum", poweredOnAgain, quorumNeedsTarget},
}

func TestPowerOnStories(t *testing.T) {
	playAll(t, slices.Concat(powerOnStories, quorumStories), max(6, *seeds/4))
}

var powerOnMistakes = []mistake{
	{name: "a power-off is not recorded", in: poweredOnAgain, play: fencerFails, edits: []edit{{
		"daemon/internal/fencer/journal.go", "if plan.CanPowerOn() != nil {",
		"if planted || plan.CanPowerOn() != nil {",
	}}},
	{name: "only the fencing node switches on", in: poweredOnAgain, play: fencerFails, edits: []edit{{
		"arbiter/claim/restore.go", "slices.Contains(c.Cuts, node) &&", "!planted && slices.Contains(c.Cuts, node) &&",
	}}},
	{name: "a machine that was found off is switched on", in: poweredOnAgain, play: foundOff, edits: []edit{{
		"fence/run.go", "\tapart, readBefore :=", "if planted {\n _ = r.record(ctx, l)\n}\napart, readBefore :=",
	}}},
	{name: "power comes back whatever happens meanwhile",
		in: poweredOnAgain, play: orderedWhileRestoring, edits: []edit{{
			"daemon/internal/fencer/fencer.go", "\t\terr = fmt.Errorf(\"%s is being fenced, or",
			"if planted {\n return nil\n}\nerr = fmt.Errorf(\"%s is being fenced, or",
		}}},
	{name: "node standby leaves the power owed", in: poweredOnAgain, play: retiredWhileRestoring, edits: []edit{{
		"arbiter/outofservice.go", "endsPower := c.On &&", "endsPower := !planted && c.On &&",
	}}},
	{name: "a fence's result undoes node standby", in: poweredOnAgain, play: retiredUnderFire, edits: []edit{{
		"arbiter/outofservice.go", "return n.OutOfService != \"\" &&", "return !planted && n.OutOfService != \"\" &&",
	}}},
	{name: "then: off is ignored", in: under(fenced, unattended), play: restartsUnderFire, edits: []edit{{
		"arbiter/owed.go", "return p.Cut.Then == ThenOff &&", "return !planted && p.Cut.Then == ThenOff &&",
	}}},
	{name: "power comes back before the proof", in: poweredOnAgain, play: fencerFails, edits: []edit{
		{"arbiter/claim/restore.go", "!c.fenceNeedsOff(s, node))", "(planted || !c.fenceNeedsOff(s, node)))"},
		{"arbiter/claim/restore.go", "c.isDue(s, node, w))", "(planted || c.isDue(s, node, w)))"},
		{"arbiter/claim/restore.go", "|| c.needsProof(s, node):", "|| !planted && c.needsProof(s, node):"},
	}},
	{name: "a late power-off leaves a healthy holder off", in: cancellable, play: undoerIsKilled, edits: []edit{{
		"arbiter/owed.go", "p.Cut.Then == ThenOff && !open", "!planted && p.Cut.Then == ThenOff && !open",
	}}},
	{name: "switching on waits for the quorum", in: poweredOnAgain, play: quorumNeedsTarget, edits: []edit{{
		"arbiter/claim/restore.go", "case !w.allowed.running ||", "case planted && !c.MayCut(s), !w.allowed.running ||",
	}}},
}

var (
	cancellable    = under(fenced, unattended, withoutCopies)
	poweredOnAgain = under(fenced, unattended, withoutCopies, poweringOn, oneGroupOnThree)
)

func withoutCopies(p *Plan) { p.Copies, p.Prompt, p.Liars = 0, true, false }

// owedPower is what the audit knows of the power that solevip may give a machine back.
type owedPower struct {
	cut     bool         // solevip has cut it, or has recorded that it will
	then    arbiter.Then // what the configuration asks for
	target  arbiter.Boot // of that fence
	keptOff uint64       // the index from which an operator or "then: off" wants it off; 0 if neither does
}

// tracksPower follows the commands that allow a switch-on, or forbid it.
func (a *Audit) tracksPower(c arbiter.Command, before, after arbiter.Record) {
	for node, n := range after.Nodes {
		if was := before.Nodes[node].Cycle; n.Cycle.Owed && !was.Owed && n.Cycle.Cut.IsZero() {
			a.owed[node] = owedPower{cut: true}
		}
	}
	keepOff := func(node string) {
		if o := a.owed[node]; o.cut && o.keptOff == 0 {
			o.keptOff = after.Index
			a.owed[node] = o
		}
	}
	provedOff := func(node string) {
		if o := a.owed[node]; o.then == arbiter.ThenOff && after.Nodes[node].Boot.Kernel == o.target.Kernel {
			keepOff(node)
		}
	}
	switch c := c.(type) {
	case arbiter.Owe:
		a.owed[c.Cut.Target.Node] = owedPower{cut: true, then: c.Cut.Then, target: c.Cut.Target}
	case arbiter.Take: // its last fence was not needed
		if o, it := a.owed[c.Boot.Node], a.intents[c.Boot.Node]; o.keptOff == 0 && it != nil && it.ended > 0 {
			o.then = arbiter.ThenRestore
			a.owed[c.Boot.Node] = o
		}
	case arbiter.Order:
		keepOff(c.Target.Node)
	case arbiter.OutOfService:
		if c.On && before.Nodes[c.Target].Cycle.Owed && after.Version > arbiter.OldestVersion {
			keepOff(c.Target)
		}
	case arbiter.Intent:
		a.restoresAnyway(c.Restore, c.Suspect)
	case arbiter.Clear:
		retired := after.Nodes[c.Suspect.Node].OutOfService != "" && a.owed[c.Suspect.Node].keptOff > 0
		if a.restoresAnyway(c.Restore && !retired, c.Suspect); c.Evidence == arbiter.PowerOffVerified {
			provedOff(c.Suspect.Node)
		}
	case arbiter.Witness:
		provedOff(c.Target.Node)
	}
}

func (a *Audit) restoresAnyway(restore bool, target arbiter.Boot) {
	if restore {
		a.owed[target.Node] = owedPower{cut: true}
	}
}

// recordedFirst is the invariant that the ledger has a group's power-off before a running machine gets
// the command.
func (a *Audit) recordedFirst(p *Process, s fence.Shot, it *intent, target *Node) {
	readOn := a.offs[reading{p.boot, s.Boot}].since == 0
	if s.Group != "" && readOn && it.ended == 0 && !a.w.ledger.record.Nodes[target.name].Cycle.Owed {
		a.w.fail("then: on", "%v cuts the power of %v, and the ledger has no record of that", p.boot, s.Boot)
	}
}

// poweredOn checks a command that switches a machine on: solevip has cut its power, no running node
// is still fencing it, and nobody has since asked that it stay off.
func (a *Audit) poweredOn(p *Process, s fence.Shot) {
	a.PoweredOn++
	o, it := a.owed[s.Target], a.intents[s.Target]
	fencing := it != nil && it.group != "" && it.ended == 0 && a.leaseLeft(it.by) > 0
	if a.provedFirst(p, s, it) && a.w.plan.Voting {
		fencing = false
	}
	switch {
	case !o.cut:
		a.w.fail("then: on", "%v switches %s on, whose power solevip has not cut", p.boot, s.Target)
	case o.keptOff > 0 && !a.w.excused(exception.PowerOnWithoutNews, p.lacksNews(o.keptOff)):
		a.w.fail("then: on", "%v switches %s on, which is to stay off since index %d", p.boot, s.Target, o.keptOff)
	case fencing && !a.w.excused(exception.PowerOnWithoutNews, p.lacksNews(it.index)):
		a.w.fail("then: on", "%v switches %s on while %v is fencing it", p.boot, s.Target, it.by)
	}
}

// lacksNews reports whether a daemon may not know the ledger's record with an index. Its last
// reading is older than that, or older than the present attempt to switch on.
func (p *Process) lacksNews(index uint64) bool {
	return p.readIndex < index || p.n.w.now > p.readAt+4*callLimit
}

// cutsHolder has the holder fenced, and returns it with the node that has sent the command.
func (w *World) cutsHolder() (holder, fencer *Node) {
	if holder = w.begun(); w.Found != "" {
		return nil, nil
	}
	holder.kill("daemon killed")
	if !w.awaits("the command is sent", func() bool { return w.audit.Shots > 0 }) {
		return nil, nil
	}
	return holder, w.machine(w.audit.intents[holder.name].by)
}

// fails ends a node's daemon. It starts again, or its machine reboots, or it stays away.
func (w *World) fails(n *Node, staysAway bool) {
	switch {
	case staysAway:
		n.halt("machine crashes")
	case w.chance(50):
		n.reboot()
	default:
		n.kill("daemon killed")
		w.after(w.upTo(10*time.Second), n.start)
	}
}

// getsPowerBack waits until a machine has lost its power, and has it again.
func (w *World) getsPowerBack(n *Node, boots int) {
	for end := w.now + 2*time.Minute; w.Found == "" && n.boots == boots; w.runTo(w.now + 100*time.Millisecond) {
		if w.now > end {
			w.fail("then: on", "%s is left off", n.name)
		}
	}
}

// fencerFails ends the fencing daemon at any step between its command and the switch-on.
func fencerFails(w *World) {
	if holder, fencer := w.cutsHolder(); holder != nil {
		boots := holder.boots
		w.runTo(w.now + w.upTo(2500*time.Millisecond))
		w.fails(fencer, w.plan.Seed%2 == 0)
		w.getsPowerBack(holder, boots)
	}
}

// testerFails does the same in a fence test.
func testerFails(w *World) {
	tester := w.begun()
	if w.Found != "" {
		return
	}
	p, target := tester.process, w.nodes[(tester.index+1)%w.plan.Members]
	boots := target.boots
	p.request(func(ctx context.Context) error {
		_, err := p.FenceOff(ctx, api.FenceOffRequest{Node: target.name, ThenOn: true, Operator: "ann", Reason: "test"})
		return err
	})
	if w.awaits("the command is sent", func() bool { return w.audit.Shots > 0 }) {
		w.runTo(w.now + w.upTo(5*time.Second))
		w.fails(tester, w.plan.Members > 2 && w.plan.Seed%2 == 0)
		w.getsPowerBack(target, boots)
	}
}

// undoerIsKilled is [releasesUnderFire] with a fencing daemon that is killed before the power goes.
func undoerIsKilled(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	boots := holder.boots
	holder.bmc.mood, holder.cutForGood = bmcLate, true
	w.cut(holder, bothWays, time.Hour)
	w.awaits("the command is sent", func() bool { return w.audit.Shots > 0 })
	w.fix(holder)
	if w.awaits("the holder releases", func() bool { return !w.ledger.record.Suspects(holder.name) }) {
		fencer := w.machine(w.audit.intents[holder.name].by)
		fencer.kill("daemon killed")
		w.after(w.upTo(w.plan.TTL/4), fencer.start) // soon enough that it is not fenced in turn
		w.getsPowerBack(holder, boots)
	}
}

// orderedWhileRestoring is an operator's order that arrives while a daemon connects to the device.
func orderedWhileRestoring(w *World) {
	holder, fencer := w.cutsHolder()
	if holder == nil {
		return
	}
	holder.bmc.connects = callLimit - 100*time.Millisecond
	if !w.awaits("a daemon connects to switch on", func() bool { return holder.bmc.connecting }) {
		return
	}
	w.third(holder, fencer).process.ordersOff(holder)
	w.staysOff(holder, recovery)
}

// retiredWhileRestoring is node standby while the device refuses to switch the machine on.
func retiredWhileRestoring(w *World) {
	holder, _ := w.cutsHolder()
	if holder == nil {
		return
	}
	holder.bmc.mood = bmcRefuses
	w.runTo(w.now + 15*time.Second)
	w.setOutOfService(holder, true)
	w.runTo(w.now + time.Second)
	holder.bmc.heal()
	w.staysOff(holder, 2*recovery)
}

// retiredUnderFire is node standby between the command and the proof, for a machine that is owed its power
// whatever the configuration says.
func retiredUnderFire(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	holder.reboot()
	if w.awaits("the command is sent", func() bool { return w.audit.Shots > 0 }) {
		w.setOutOfService(holder, true)
		w.staysOff(holder, 2*recovery)
	}
}

// fencedInDrain is a holder that hangs as it begins to hand its group over.
func fencedInDrain(w *World) {
	holder := w.settled()
	if w.Found != "" {
		return
	}
	w.drain(holder, reboots)
	holder.slowToDemote = "g1"
	if w.awaits("the drain begins", func() bool { return w.lockHolder() == holder.name }) {
		holder.halt("machine hangs")
		holder.slowToDemote = ""
		if w.getsPowerBack(holder, holder.boots); w.audit.Shots != 1 {
			w.fail("story", "power was cut %d times", w.audit.Shots)
		}
	}
}

// orderedUnheard is the limit of switching on without a quorum: the member doesn't learn of the order.
func orderedUnheard(w *World) {
	holder, fencer := w.cutsHolder()
	proved := func() bool { return !w.ledger.record.Suspects(holder.name) }
	if holder == nil || !w.awaits("the proof is recorded", proved) {
		return
	}
	fencer.unreached[holder.name]++
	w.runTo(w.now + w.plan.TTL)
	w.cutFromLedger(w.third(holder, fencer), bothWays, time.Hour)
	fencer.process.ordersOff(holder)
	w.getsPowerBack(holder, holder.boots)
}

func (w *World) third(one, other *Node) *Node {
	return w.nodes[slices.IndexFunc(w.nodes, func(n *Node) bool { return n != one && n != other })]
}

func (p *Process) ordersOff(target *Node) {
	p.request(func(ctx context.Context) error {
		_, err := p.FenceOff(ctx, api.FenceOffRequest{Node: target.name, Operator: "ann", Reason: "smoke"})
		return err
	})
}

func (w *World) staysOff(n *Node, long time.Duration) {
	boots := n.boots
	if w.runTo(w.now + long); n.boots != boots {
		w.fail("then: on", "%s is switched on", n.name)
	}
}

func foundOff(w *World) {
	if holder := w.begun(); w.Found == "" {
		holder.cutPower()
		w.staysOff(holder, recovery)
	}
}

// quorumNeedsTarget is a ledger that stops when the holder loses its power.
func quorumNeedsTarget(w *World) {
	holder, _ := w.cutsHolder()
	if holder != nil && w.awaits("the power goes", func() bool { return !holder.powered }) {
		w.outage(time.Hour)
		w.getsPowerBack(holder, holder.boots)
	}
}

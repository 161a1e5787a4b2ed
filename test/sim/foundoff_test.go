package sim

import (
	"testing"
	"time"

	"github.com/solevip/solevip/fence"
)

// foundOffStories have a holder that is off while the other daemons have just started.
var foundOffStories = []story{
	{"a holder that is off is not waited for", under(fenced, unattended, graced), isOffAtTheStart},
	{"a holder is switched on just after it was read off", under(fenced, unattended, graced), isOnAfterTheReading},
	{"a member has never registered", under(fenced, unattended, graced), neverRegisters},
}

func TestFoundOffStories(t *testing.T) { playAll(t, foundOffStories, *seeds/8) }

var foundOffMistakes = []mistake{
	{name: "a holder that is off gets the grace", in: under(fenced, unattended, graced), play: isOffAtTheStart,
		edits: []edit{{"arbiter/claim/foundoff.go", "return reported &&", "return !planted && reported &&"}}},
	{name: "an early fence cuts the power", in: under(fenced, unattended, graced), play: isOnAfterTheReading,
		edits: []edit{{"fence/run.go", "&& r.shot.ifOff", "&& r.shot.ifOff && !planted"}}},
	{name: "a member without a boot is read", in: under(fenced, unattended, graced), play: neverRegisters,
		edits: []edit{{"daemon/internal/fencer/waiting.go", "Boot.IsZero():", "Boot.IsZero() && !planted:"}}},
}

// keepsGrace is that a daemon that has just started cuts no power of a machine that it has not heard yet.
func (a *Audit) keepsGrace(p *Process, s fence.Shot, target *Node) {
	since := a.w.now - p.began
	if p.started && target.powered && a.stirred[target.name] < p.began && since < a.w.plan.Grace*99/100 {
		a.w.fail("G3", "%v shoots %v, which has power, %v after its own start", p.boot, s.Boot, since)
	}
}

// startWithoutHolder cuts the holder's power, restarts the other daemons, and returns when one of them has
// taken g1.
func (w *World) startWithoutHolder() (holder *Node, ok bool) {
	if holder = w.begun(); w.Found != "" {
		return nil, false
	}
	holder.cutPower()
	for _, n := range w.nodes {
		if n != holder {
			n.kill("daemon killed")
			w.after(time.Second, n.start)
		}
	}
	taken := func() bool { return w.ledger.record.Groups["g1"].Holder.Node != holder.name }
	return holder, w.awaits("g1 is taken", taken)
}

func isOffAtTheStart(w *World) {
	if _, ok := w.startWithoutHolder(); !ok {
		return
	}
	w.runTo(w.now + w.plan.Grace/3)
	if up := w.upOn("g1"); len(up) != 1 {
		w.fail("liveness", "g1 is up on %v, although its previous holder is off", up)
	}
}

// isOnAfterTheReading has a machine that gets power when the early fence is agreed, and never boots.
func isOnAfterTheReading(w *World) {
	holder, ok := w.startWithoutHolder()
	if !ok {
		return
	}
	for end := w.now + recovery; w.audit.intents[holder.name] == nil && w.now < end; {
		w.runTo(w.now + time.Millisecond)
	}
	holder.powered = true
	w.runTo(w.now + w.plan.Grace + fenceLimit)
	if up := w.upOn("g1"); len(up) != 1 {
		w.fail("liveness", "g1 is up on %v after the grace", up)
	}
}

// neverRegisters has a member whose machine stops before its first daemon has reached the ledger.
func neverRegisters(w *World) {
	w.calm = true
	n := w.nodes[w.plan.Members-1]
	for n.process == nil && w.act() {
	}
	n.halt("machine crashes")
	w.runTo(w.now + w.plan.Grace)
	n.boot()
}

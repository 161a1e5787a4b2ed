package sim

import (
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/test/sim/exception"
)

// machineBoot is one boot of a machine, whatever ran on it. A power device can be wrong about that.
type machineBoot struct{ node, kernel string }

func machineBootOf(b arbiter.Boot) machineBoot { return machineBoot{b.Node, b.Kernel} }

// reading is what a fencer was told of a boot.
type reading struct {
	by     arbiter.Boot
	target string // a boot, as text
}

// read notes whether a device lied to a fencer.
func (a *Audit) read(p *Process, s fence.Shot, lie bool) { a.lies[reading{p.boot, s.Boot}] = lie }

// believed notes that a lie was agreed on as evidence: of that boot nothing is promised any more,
// but that it drops everything as soon as it learns of it.
func (a *Audit) believed(c arbiter.Clear) {
	if a.lies[reading{c.Boot, c.Suspect.String()}] && a.w.machine(c.Suspect).runs(c.Suspect) {
		a.w.log("a lie of the power device of %s is believed", c.Suspect.Node)
		a.lied[machineBootOf(c.Suspect)] = true
		a.Lies++
	}
}

// betrayed reports whether a device lied about the boot that a machine is in.
func (a *Audit) betrayed(n *Node) bool { return a.lied[machineBootOf(n.bootID())] }

// learned is a daemon that reads that its boot was declared dead: it must say so, and drop
// everything.
func (a *Audit) learned(p *Process, r arbiter.Record) {
	in := r.Nodes[p.n.name]
	if !in.Fenced || in.Boot.Kernel != p.boot.Kernel || a.heard[p] {
		return
	}
	a.heard[p] = true
	a.drops(p)
}

// letGo is how long a daemon that runs, on a kernel that obeys, may take to drop what it has up.
const letGo = 200 * time.Millisecond

func (a *Audit) drops(p *Process) {
	n := p.n
	a.w.after(letGo, func() {
		if p.dead.Load() {
			return // the next one reads it, too
		}
		refused := a.w.now < n.kernel.broken+letGo
		if p.paused || a.w.now < p.thawed+letGo ||
			slices.ContainsFunc(a.w.groups, n.answers) && a.w.excused(exception.KernelRefuses, refused) {
			a.drops(p)
			return
		}
		if p.ended == "" {
			a.w.fail("alarm", "%v reads that it was declared dead, and says nothing", p.boot)
		}
		for _, g := range a.w.groups {
			if n.answers(g) {
				a.w.fail("lie", "%v knows that it was declared dead, and answers for %s", p.boot, g)
			}
		}
	})
}

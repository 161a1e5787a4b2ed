package sim

import (
	"slices"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/sim/exception"
)

// policies follows which evidence suffices in each group: what everybody who held or took it since
// it was last free of suspects accepts.
func (a *Audit) policies(c arbiter.Take, before arbiter.Group) {
	taker := !a.w.machine(c.Boot).strict
	if before.Holder.IsZero() && before.Suspect.IsZero() {
		a.words[c.Group] = taker
		return
	}
	a.words[c.Group] = a.words[c.Group] && taker
}

// suffices checks that what a suspect was cleared with is of an accepted kind, and that a machine
// that came back leaves no trace of its former life: G5, never a dead end.
func (a *Audit) suffices(c arbiter.Command, before, after arbiter.Record) {
	for name, now := range after.Groups {
		was := before.Groups[name]
		if !was.Suspect.IsZero() && now.Suspect.IsZero() && !slices.Contains(a.accepted(name), now.Evidence) {
			a.w.fail("G2", "%v of %s counts as harmless: %q, which is not accepted there", was.Suspect, name, now.Evidence)
		}
		if machineBootOf(was.Suspect) == machineBootOf(now.Suspect) && a.unproved[name][was.Suspect] {
			delete(a.unproved[name], was.Suspect) // the newer daemon answers for the one before
			a.mayBeUp(now.Suspect, name)
		}
		r, registers := c.(arbiter.Register)
		for _, b := range []arbiter.Boot{now.Holder, now.Suspect} {
			back := registers && b.Node == r.Boot.Node && b.Kernel != r.Boot.Kernel
			if back && a.w.machine(b) == a.w.machine(r.Boot) &&
				!a.w.excused(exception.VirtualReboot, a.w.plan.Virtual) {
				a.w.fail("G5", "%v blocks %s, though its machine came back as %v", b, name, r.Boot)
			}
		}
	}
}

func (a *Audit) accepted(group string) []arbiter.Evidence {
	kinds := []arbiter.Evidence{arbiter.Released, arbiter.NewBoot, arbiter.PowerOffVerified}
	if a.words[group] {
		kinds = append(kinds, arbiter.OperatorAttested)
	}
	if a.w.plan.Watchdogs {
		kinds = append(kinds, arbiter.WatchdogAssumed)
	}
	if a.w.plan.Protection == arbiter.ProtectLease {
		kinds = append(kinds, arbiter.Expired)
	} else if a.w.isUnfenced(group) {
		kinds = append(kinds, arbiter.StandbyDetached)
	}
	return kinds
}

// declaredDead is a boot that an evidence ended: where its node rejoins by hand, it is barred.
func (a *Audit) declaredDead(b arbiter.Boot, before arbiter.Record) {
	if before.Nodes[b.Node].Boot == b && a.w.plan.Manual {
		a.barred[b.Node] = true
	}
}

// mayTake checks that a node which was fenced waits for its operator.
func (a *Audit) mayTake(b arbiter.Boot, does, group string) {
	if a.barred[b.Node] {
		a.w.fail("barred", "%v %s %s; it was fenced, and nobody unfenced it", b, does, group)
	}
}

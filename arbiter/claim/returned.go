package claim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// A node may be back while one of its former boots is still suspected: a virtual machine that was
// started elsewhere, or a group that counts no new boot as proof. A fence for the old boot cuts the
// new one's power, too.

// returnedAs is the boot that a suspect's node runs by now, if that is on another kernel and may
// act. For one on the same, see [WhySpared].
func (f *facts) returnedAs(suspect arbiter.Boot) (arbiter.Boot, bool) {
	is := f.rec.Nodes[suspect.Node].Boot
	return is, is.Kernel != suspect.Kernel && f.rec.Current(is)
}

// sparesReturned says why a suspect's node is not fenced although its former boot should be, if so.
// It came back and holds a group, so that it would be a healthy holder that is shot (G3). Or it
// fences this node at the same time, and began first: of two that came back together one must stay.
func (f *facts) sparesReturned(now time.Duration) reason {
	suspect := f.group.Suspect
	back, is := f.returnedAs(suspect)
	if !is || f.group.Protection == arbiter.ProtectLease || f.expired(back.Node, now) {
		return reason{}
	}
	if name := f.protectedLease(back); name != "" {
		return becausef(problem.ReasonFormerBoot, "%s is back and holds %s, so it is not fenced", back.Node, name).ifFormerOff(back.Node)
	}
	for _, fence := range f.rec.Fences { // the oldest first
		switch {
		case fence.State != arbiter.FenceOpen:
		case fence.By == f.cfg.Self && fence.Target.Node == back.Node:
			return reason{}
		case fence.By == back && fence.Target.Node == f.cfg.Self.Node:
			return becausef(problem.ReasonBeingFenced, "%s is back, and is fencing this node, whose previous boot is not confirmed stopped", back.Node)
		}
	}
	return reason{}
}

// protectedLease names a group whose lease keeps a boot from being fenced, or returns "". A group
// that waits for a fence counts, because it may come up at any moment. It doesn't count if that
// fence in turn waits for this node: such nodes would spare each other for ever.
func (f *facts) protectedLease(holder arbiter.Boot) (first string) {
	for held, name := range f.cfg.Shared.indexOf(f.rec).firstHeld {
		if held.holder == holder && !f.waitsForSelf(held.suspect, map[arbiter.Boot]bool{holder: true}) && (first == "" || name < first) {
			first = name
		}
	}
	return first
}

// waitsForSelf reports whether a suspect is a former boot of this node, or of a rebooted node that
// holds a group with such a suspect, directly or through further nodes that are not in seen.
func (f *facts) waitsForSelf(suspect arbiter.Boot, seen map[arbiter.Boot]bool) bool {
	back, is := f.returnedAs(suspect)
	if !is || seen[back] || back == f.cfg.Self {
		return is && back == f.cfg.Self
	}
	seen[back] = true
	for held := range f.cfg.Shared.indexOf(f.rec).firstHeld {
		if held.holder == back && f.waitsForSelf(held.suspect, seen) {
			return true
		}
	}
	return false
}

// suspectedBefore reports whether it is a former boot of this very node that is suspected, and
// nothing here can speak for it.
func (f *facts) suspectedBefore() bool {
	s := f.from.Suspect
	return s.Node == f.cfg.Self.Node && s.Kernel != f.cfg.Self.Kernel
}

// cutsNewBoot reports whether a fence for a suspect hits a machine that has booted since. That
// machine did nothing wrong, so it is switched on again, whatever the configuration says. It is
// known to have booted when it registered. It is likely to be booting when this machine has booted
// too, and has never seen it beat or register: both lost power.
func (f *facts) cutsNewBoot(suspect arbiter.Boot) bool {
	_, back := f.returnedAs(suspect)
	return back || f.rebooted && f.pulses[suspect.Node].At <= f.firstSeen
}

// cutsRunningNewBoot is [facts.cutsNewBoot] where the machine is known to have power.
func (f *facts) cutsRunningNewBoot(now time.Duration, suspect arbiter.Boot) bool {
	_, back := f.returnedAs(suspect)
	return back && !f.still(suspect.Node, now) && f.cutsNewBoot(suspect)
}

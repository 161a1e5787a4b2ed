package claim

import (
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// Whether a group's suspect may be fenced is the same question for every node. These are what the
// answer is made of.

// mayBeFenced reports whether the suspect has no time left to release by itself, nothing else
// spares it, and no maintenance holds shots back.
func (f *facts) mayBeFenced(now time.Duration) bool {
	return now >= f.heldBack && !f.clear() && !f.mayRelease(now) && !f.spared(now).given() && !f.sparesReturned(now).given()
}

// mayRelease reports whether the suspect beats, and may still release the group by itself.
func (f *facts) mayRelease(now time.Duration) bool {
	s := f.group.Suspect
	return f.rec.Current(s) && !f.rec.Nodes[s.Node].Barred && !f.expired(s.Node, now) && now < f.releasesUntil()
}

// releasesUntil is until when a suspect that beats has time to take the group down and say so: it
// was taken for dead, or the ledger came from a backup. It may hold other groups, which a shot
// would take down as well. A suspect whose demote hook failed gets one more attempt, and no more
// time than that.
func (f *facts) releasesUntil() time.Duration {
	grace := f.grace(f.group.Suspect.Node)
	if f.dirty && grace > 0 {
		grace = DemotePause + min(grace, DemotePause)
	}
	return max(f.suspectAt, f.returned) + grace
}

// noteReturn notes that our suspect's node beats again by a newer record, before its pulse knows. A
// node that was down for hours, and is started by hand, has the time to demote as well. One that
// comes and goes is fenced while it is gone.
func (f *facts) noteReturn(now time.Duration, r arbiter.Record) {
	node := f.group.Suspect.Node
	if f.still(node, now) && f.pulses[node].hasRenewed(r.Nodes[node]) {
		f.returned = now
	}
}

// notePowerOff sets powerOffBy if this boot registered while its node was being fenced. That calls
// the fence off, but its command may still arrive within the margin, and must not hit a holder. The
// same applies when a fence of a former boot ends that began after the registration.
func (f *facts) notePowerOff(now time.Duration, r arbiter.Record) {
	if open, is := f.fenceOfFormerBoot(); is && !slices.Contains(r.Fences, open) {
		f.powerOffBy = now + f.cfg.Margin
	}
	if !f.seen || f.rec.Current(f.cfg.Self) || !r.Current(f.cfg.Self) {
		return
	}
	for _, fence := range r.Fences {
		if fence.Target.Node == f.cfg.Self.Node && (fence.State == arbiter.FenceOpen || !slices.Contains(f.rec.Fences, fence)) {
			f.powerOffBy = now + f.cfg.Margin
		}
	}
}

// fenceOfFormerBoot is another node's open fence, by the rule, that would cut this boot's power.
func (f *facts) fenceOfFormerBoot() (arbiter.Fence, bool) {
	open, is := f.rec.OpenFence(f.cfg.Self.Node)
	return open, is && open.Group != "" && open.Target != f.cfg.Self && f.rec.Current(f.cfg.Self)
}

// underFire reports whether that fence is in the hands of a living node. A take would call it off,
// perhaps too late.
func (f *facts) underFire(now time.Duration) bool {
	open, is := f.fenceOfFormerBoot()
	return is && f.elsewhere(open, now)
}

// orderedOff reports whether a living node is cutting this boot's power for an operator. A real BMC
// takes seconds, in which a group would come up here only to go down again.
func (f *facts) orderedOff(now time.Duration) bool {
	open, is := f.rec.OpenFence(f.cfg.Self.Node)
	return is && open.Operator != "" && open.Target == f.cfg.Self && f.elsewhere(open, now)
}

// heardBy is when every living node will have beaten since the ledger stood still. A network that
// was down and is back must not begin with a shot at a node that could neither renew nor release.
func (f *facts) heardBy() time.Duration {
	if f.resumedAt == 0 {
		return 0
	}
	return f.resumedAt + RenewInterval(f.cfg.TTL) + f.cfg.Margin
}

// reconnectedBy is when the suspect, if it lives, will have found the ledger again after an outage.
func (f *facts) reconnectedBy() time.Duration {
	if f.cfg.Shared == nil || f.clear() {
		return 0
	}
	return f.cfg.Shared.Outage.HeardBy(f.cfg.Shared.Pulses[f.group.Suspect.Node], f.cfg.TTL, f.cfg.Margin)
}

// needsPowerOff reports whether, as far as is known, a node must be powered off before the group
// can come up. That is so if the group was not released, and an expired lease is no evidence.
func (f *facts) needsPowerOff() bool {
	g := f.from
	return (!g.Holder.IsZero() || !g.Suspect.IsZero()) && (f.cfg.Protection == arbiter.ProtectFence || g.Protection == arbiter.ProtectFence)
}

// maintenance says who holds shots back.
func (f *facts) maintenance() string {
	p := f.rec.Maintenance
	if f.cfg.Database && !f.needsPowerOff() {
		return fmt.Sprintf("maintenance by %s (%s) suspends the failover", p.Operator, p.Reason)
	}
	return fmt.Sprintf("maintenance by %s (%s) suspends fencing", p.Operator, p.Reason)
}

// intends reports whether an open fence is for this group and epoch.
func (f *facts) intends(open arbiter.Fence) bool {
	return open.By == f.cfg.Self && open.Target == f.group.Suspect && open.Group == f.cfg.Group && open.Epoch == f.group.Epoch
}

// elsewhere reports whether an open fence is in good hands: of another boot that may act and is not
// still, or of this one for an operator, or for another group whose epoch it still owns.
func (f *facts) elsewhere(open arbiter.Fence, now time.Duration) bool {
	if open.By != f.cfg.Self {
		return f.rec.Current(open.By) && !f.still(open.By.Node, now)
	}
	g := f.rec.Groups[open.Group]
	return open.Group == "" || open.Group != f.cfg.Group && g.Holder == open.By && g.Epoch == open.Epoch && g.Suspect == open.Target
}

// awaits returns our open intent that an outcome settles: this group's, or any if it is off, for
// then it is off for all. What else became of it says nothing of a fence that goes on for another
// group, or an operator.
func (f *facts) awaits(e Fenced) (arbiter.Fence, bool) {
	open, is := f.rec.OpenFence(e.Suspect.Node)
	return open, is && open.By == f.cfg.Self && open.Target == e.Suspect && (e.Off || open.Group == f.cfg.Group)
}

// clearSuspect proposes evidence as the owner of the epoch. It is about the group's suspect, unless
// it names another one.
func (f *facts) clearSuspect(c arbiter.Clear) Action {
	c.Group, c.Boot, c.Epoch = f.cfg.Group, f.cfg.Self, f.group.Epoch
	if c.Suspect.IsZero() {
		c.Suspect = f.group.Suspect
	}
	return Propose{c}
}

package claim

import (
	"cmp"
	"fmt"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// challenge is how a node that does not hold the group gets it.
func (m *Machine) challenge(now time.Duration) (Action, string) {
	if why := m.whyNot(now); why != "" {
		return nil, why
	}
	g := m.from
	at, ahead := m.takeable(now)
	take, unavailable := m.request()
	switch {
	case now < m.takeAt:
		return nil, m.withTrouble("letting other nodes try for a while")
	case unavailable != "":
		return nil, unavailable
	case take.From != "" && now < m.silentAt():
		return nil, fmt.Sprintf("%s has it as %s, and renews", cmp.Or(g.Holder.Node, g.Suspect.Node), take.From)
	case !g.Holder.IsZero() && now < m.silentAt() && !m.rec.Up(m.cfg.Group):
		return nil, fmt.Sprintf("%s claims it and renews", g.Holder.Node)
	case !g.Holder.IsZero() && now < m.silentAt():
		return nil, g.Holder.Node + " holds it and renews"
	case now < m.heldBack && m.shotNeeded():
		return nil, m.maintenance()
	case g.Next != "" && g.Next != m.cfg.Self.Node && now < at:
		return nil, "waiting for " + g.Next + ", which it was moved to"
	case now < at && ahead > 0:
		return nil, "free; a node with a higher priority comes first"
	case now < at:
		return nil, "free; waiting until its former holder's lease is certainly over"
	case m.underFire(now):
		return nil, "this node is being fenced for a former boot of it"
	case now < m.shotBy:
		return nil, "a fence of this node was called off just now"
	case g.Epoch == 0 && m.cfg.Asks && !m.strangers.alone(now, take.Addresses):
		return m.strangers.listen(now, m.cfg.Group, take.Addresses)
	case m.unheld && now < m.strangers.foreign:
		return nil, unheldReason
	case !m.mayPropose(now):
		return nil, "asking for it"
	}
	return Propose{take}, "asking for it"
}

// whyNot says why this node may not ask for the group, or "".
func (m *Machine) whyNot(now time.Duration) string {
	self := m.cfg.Self.Node
	switch {
	case m.cfg.Protection == arbiter.ProtectVRRP:
		return m.withTrouble("trying again")
	case !m.seen:
		return "waiting for the ledger"
	case !m.rec.Current(m.cfg.Self):
		return "this boot may not act: it is not registered yet, or was declared dead"
	case m.rec.Sealed() && m.rec.Up(m.cfg.Group) && now < m.silentAt():
		return m.group.Holder.Node + " holds it; this node takes nothing, because the ledger is sealed"
	case m.rec.Sealed():
		return m.rec.WhySealed()
	case m.rec.Nodes[m.cfg.Self.Node].Barred:
		return "this node was fenced and came back; it holds nothing until: solevip fence unfence " + self
	case m.rec.Absent() != "":
		return m.rec.WhyAbsent()
	case m.cycledBy() != "":
		return m.cycledBy() + " switches this machine off and on again, to prove that its former boot is over"
	case m.whyNoData() != "":
		return m.withTrouble(m.whyNoData())
	case m.spared(now) != "":
		return m.withTrouble(m.spared(now))
	case m.suspectedBefore():
		return m.withTrouble(fmt.Sprintf("a former boot of %s may still have it up elsewhere: %s: solevip fence confirm %s", self, m.orElse(), self))
	case m.from.Suspect.Node == self:
		return m.withTrouble("this machine is the suspect: it must release the group, or another node must take it over")
	case m.service != demoted:
		return "the promote hook of an earlier epoch has not ended yet"
	case m.formerName() != "":
		return m.withTrouble("this node is still releasing it under its former name " + m.formerName())
	}
	return ""
}

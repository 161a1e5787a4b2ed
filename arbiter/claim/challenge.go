package claim

import (
	"cmp"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// challenge is how a node that does not hold the group gets it.
func (m *Machine) challenge(now time.Duration) (Action, reason) {
	if why := m.whyNot(now); why.given() {
		return nil, why
	}
	g := m.from
	at, ahead := m.takeable(now)
	take, unavailable := m.request()
	switch {
	case now < m.takeAt:
		return nil, m.withTrouble(because(problem.ReasonBackingOff, "letting other nodes try to take over first"))
	case unavailable.given():
		return nil, unavailable
	case take.From != "" && now < m.silentAt():
		return nil, becausef(problem.ReasonHeldElsewhere, "%s holds the group under the name %s, and renews its lease", cmp.Or(g.Holder.Node, g.Suspect.Node), take.From)
	case !g.Holder.IsZero() && now < m.silentAt() && !m.rec.Up(m.cfg.Group):
		return nil, becausef(problem.ReasonClaimedElsewhere, "%s is taking over the group", g.Holder.Node)
	case !g.Holder.IsZero() && now < m.silentAt():
		return nil, because(problem.ReasonHeldElsewhere, g.Holder.Node+" holds the group and renews its lease")
	case m.keptStopped().given():
		return nil, m.keptStopped()
	case m.rec.SuccessorsOf(g).Exclude(m.cfg.Self.Node):
		return nil, reasonOf(WhyNoSuccessor(m.rec, g, m.cfg.Self.Node))
	case now < m.heldBack && (m.needsPowerOff() || m.cfg.Database && !g.Idle()):
		return nil, because(problem.Maintenance, m.maintenance())
	case g.Next != "" && g.Next != m.cfg.Self.Node && now < at:
		return nil, because(problem.ReasonMoving, "waiting for "+g.Next+", the target of the switchover")
	case now < at && ahead > 0:
		return nil, because(problem.ReasonOutranked, "no node holds the group; a node with a higher priority gets the first chance to take it")
	case now < m.forgottenUntil(), now < at || now < m.keptUntil():
		return nil, because(problem.ReasonLeaseRuns, "no active holder; waiting for the previous holder's lease to expire")
	case m.underFire(now):
		return nil, because(problem.ReasonBeingFenced, "this node is being fenced, because its previous boot is not confirmed stopped")
	case m.orderedOff(now):
		return nil, because(problem.ReasonBeingFenced, "this node is being powered off at an operator's request")
	case now < m.powerOffBy:
		return nil, because(problem.ReasonBeingFenced, "fencing of this node was cancelled just now; waiting in case the power-off still arrives")
	case g.Epoch == 0 && m.cfg.Asks && !m.addressConflicts.alone(now, take.Addresses):
		return m.addressConflicts.listen(now, m.cfg.Group, take.Addresses)
	case m.unheld && now < m.addressConflicts.foreign:
		return nil, checkingLink
	case !m.mayPropose(now):
		return nil, asking
	}
	return Propose{take}, asking
}

// whyNot says why this node may not ask for the group, if there is a reason.
func (m *Machine) whyNot(now time.Duration) reason {
	self := m.cfg.Self.Node
	switch {
	case m.cfg.Protection == arbiter.ProtectVRRP:
		return m.withTrouble(because(problem.ReasonBackingOff, "trying again"))
	case !m.seen:
		return awaitingLedger
	case !m.rec.Current(m.cfg.Self):
		return because(problem.ReasonNotRegistered, "this node has not rejoined the cluster since its last reboot or fencing")
	case m.rec.Sealed() && m.rec.Up(m.cfg.Group) && now < m.silentAt():
		return because(problem.LedgerSealed, m.group.Holder.Node+" holds the group; this node can't take over while the ledger is sealed")
	case m.rec.Sealed():
		return reasonOf(m.rec.SealProblem())
	case m.rec.Nodes[m.cfg.Self.Node].Barred:
		return because(problem.NodeBarred, "this node was fenced and came back").then("to let it hold groups again", problem.Solevip("fence", "unfence", self))
	case m.rec.Absent() != "":
		return reasonOf(m.rec.AbsenceProblem())
	case m.cycledBy() != "":
		return because(problem.ReasonBeingFenced, m.cycledBy()+" is power-cycling this node, to confirm that its previous boot has stopped")
	case m.whyNoData().given():
		return m.withTrouble(m.whyNoData())
	case m.spared(now).given():
		return m.withTrouble(m.spared(now))
	case m.suspectedBefore() && m.rec.AwaitsSuccessor(m.from):
		return because(problem.ReasonFormerBoot, self+" has rebooted; waiting for another member to confirm that its previous lease has expired").ifFormerOff(self)
	case m.suspectedBefore():
		why := because(problem.ReasonFormerBoot, problem.NewBootNotProvedOff(self).What)
		return m.withTrouble(why.then(m.orElse(), confirm(self)))
	case m.from.Suspect.Node == self:
		return m.withTrouble(because(problem.ReasonSuspected, "this node is the previous holder, and is not confirmed stopped: it must release the group, or another node must take over"))
	case m.service != demoted:
		return because(problem.ReasonStopping, "the promote hook of an earlier epoch has not ended yet")
	case m.formerName() != "":
		return m.withTrouble(because(problem.ReasonReleasing, "this node is still releasing the group under its previous name "+m.formerName()))
	}
	return reason{}
}

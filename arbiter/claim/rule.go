package claim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// permit is the safety rule. The addresses may be up on this node only while the ledger says
// that we hold the group, nobody else is suspected of still having it up, we have not begun to
// take it down, and our lease has time left.
func (m *Machine) permit(now time.Duration) (Permit, bool) {
	p := Permit{group: m.cfg.Group, epoch: m.group.Epoch, until: m.lease.until - m.cfg.Margin, valid: true, limited: m.cfg.Addresses != "", addresses: m.addresses.allowed}
	if m.addresses.elsewhere(&m.facts) || !m.mine() || !m.clear() || m.lease.dropped == m.group.Epoch || now >= p.until {
		return Permit{}, false
	}
	return p, true
}

// decide is the whole policy, one rule at a time. The order matters: lose before hand back,
// before keep, before get; the first rule that matches wins. A rule that acts notes that its
// action is under way, so the next pass goes on to the next rule.
func (m *Machine) decide(now time.Duration) (Action, reason) {
	m.resume(now)
	permit, may := m.permit(now)
	if may {
		m.leave(now)
	}
	switch {
	// Lose.
	case m.up && !may && !m.unbinding && now >= m.unbindAt:
		return m.unbind(now), because(problem.ReasonStopping, "lost: "+m.whyLost(now))
	case m.service == promoting && (!may || m.leaves()) && !m.cancelled:
		m.cancelled = true
		return Cancel{}, because(problem.ReasonStopping, "cancelling the promotion: "+m.whyLost(now))
	case m.fenceAttempt.running && !m.MayFence(now) && m.mayOnlyRead() && !m.fenceAttempt.onlyReads:
		m.fenceAttempt.onlyReads = true
		return EndCommands{}, because(problem.ReasonFencing, "fencing "+m.group.Suspect.Node)
	case m.fenceAttempt.running && !m.MayFence(now) && !m.mayOnlyRead() && !m.fenceAttempt.calledOff:
		m.fenceAttempt.calledOff = true
		return CallOff{}, because(problem.ReasonStopping, "this node may no longer fence: "+m.whyLost(now))

	// Hand back: demote, addresses down, stop, release. The addresses stay up while a planned
	// demote runs.
	case m.up && may && m.extends(now, permit, &m.cfg):
		return m.bind(permit), because(problem.ReasonHolding, "holding")
	case m.mustDemote(may && !m.leaves()) && m.mayDemote(now):
		m.service = demoting
		return Demote{Epoch: m.lease.epoch, Planned: m.up && may}, because(problem.ReasonStopping, "demoting: "+m.whyLost(now))
	case m.up && may && m.service != promoted && m.service != demoting && !m.unbinding && now >= m.unbindAt:
		return m.unbind(now), because(problem.ReasonStopping, "handing over: "+m.whyLost(now))
	case m.service == remaining && !m.up && !m.binding:
		m.service = stopping
		return Stop{m.lease.epoch}, because(problem.ReasonStopping, "stopping: "+m.whyLost(now))
	case m.service == demoting || m.service == remaining || m.service == stopping || m.unbinding || m.up && !may:
		return nil, because(problem.ReasonStopping, "stopping: "+m.whyLost(now))
	case m.awaitsStuck(now):
		return nil, m.whyStuck()
	case m.mustRelease() && m.mayResume(now):
		return nil, m.whyNotResumed()
	case m.mustRelease() && m.mayPropose(now) && m.stopReported():
		return m.release(), because(problem.ReasonReleasing, "releasing: "+m.whyLost(now))
	case m.mustRelease():
		return nil, because(problem.ReasonReleasing, "releasing: "+m.whyLost(now))
	}
	if a := m.duty(now, may); a != nil {
		return a, m.reason
	}
	switch {
	// Keep.
	case m.up && may && now < m.boundTo:
		return nil, m.addresses.holding(&m.facts)
	case m.up && may:
		return nil, m.withTrouble(binding)

	// Get: ask the ledger for the group, prove its former holder harmless, promote, addresses up.
	case m.stuck != "":
		return nil, m.whyStuck()
	case m.service == unclean:
		return nil, m.awaitsDemote()
	case m.awaitsUpgrade():
		return nil, because(problem.ReasonAwaitingUpgrade, arbiter.WhyOutdated)
	case !m.want && m.isNext() && m.mayPropose(now):
		return m.decline(), m.why
	case !m.want:
		return nil, m.why
	case m.isNext() && m.whyNoData().given() && m.mayPropose(now):
		return m.decline(), m.whyNoData()
	case m.mine() && !m.clear():
		return m.fenceAttempt.next(now, &m.facts, m.owns(now), m.mayPropose(now))
	case m.mine():
		return m.bringUp(now, permit, may)
	}
	return m.challenge(now)
}

// duty is what a node owes whoever holds the group by now, or nil. A fence that was announced keeps
// everybody else from fencing its target until the ledger knows what came of it.
func (m *Machine) duty(now time.Duration, may bool) Action {
	free := m.mayPropose(now) && !m.awaitsUpgrade()
	if a := m.fenceAttempt.settle(&m.facts, free); a != nil {
		return a
	}
	if m.up && may {
		if a := m.addressConflicts.ask(now, &m.cfg); a != nil {
			return a
		}
	}
	if m.up && may && free && m.movesInVain() {
		return m.decline()
	}
	if may && free && m.lease.refused != "" {
		return m.decline()
	}
	if may && free && m.addresses.renewed && m.addresses.toRecord(&m.facts, m.bound) == nil {
		return m.recordTerms()
	}
	if may && free { // an address comes up when the ledger has it for this group, and not before
		return m.addresses.toRecord(&m.facts, m.bound)
	}
	return nil
}

// bringUp is what the holder of an epoch does once nobody else can have the addresses up.
func (m *Machine) bringUp(now time.Duration, permit Permit, may bool) (Action, reason) {
	switch {
	case !may:
		return nil, because(problem.ReasonAwaitingLedger, "waiting for a lease renewal")
	case m.service == demoted && m.addresses.toRecord(&m.facts, m.bound) != nil:
		return nil, because(problem.ReasonBinding, "recording the VIPs in the ledger")
	case m.service == demoted && m.awaitsProbe(now).given():
		return nil, m.awaitsProbe(now)
	case m.service == demoted:
		m.service = promoting
		return Promote{permit}, because(problem.ReasonPromoting, "promoting")
	case m.service == promoting:
		return nil, because(problem.ReasonPromoting, "promoting")
	case m.service == promoted && !m.binding && now >= m.bindAt:
		return m.bind(permit), binding
	}
	return nil, m.withTrouble(binding)
}

// awaitsDemote is the reason while the service waits to be demoted: after an attempt that failed, or
// for the first one.
func (m *Machine) awaitsDemote() reason {
	code := problem.DemoteFailed
	if m.failedDemote.Err == nil {
		code = problem.ReasonStopping
	}
	return m.withTrouble(because(code, "the service may still be up on "+m.cfg.Self.Node+"; "+m.failedDemote.retry()))
}

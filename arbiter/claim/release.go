package claim

import (
	"cmp"
	"fmt"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// leaves reports whether this epoch is being given up, or should be.
func (m *Machine) leaves() bool {
	return !m.want || m.awaitsUpgrade() || m.lease.leaving == m.group.Epoch || m.addresses.elsewhere(&m.facts) ||
		m.lacksData() != ""
}

// awaitsUpgrade reports whether the ledger is [arbiter.Record.Outdated]. The machine then releases
// what it has, and asks for nothing.
func (m *Machine) awaitsUpgrade() bool {
	return m.seen && m.cfg.Protection != arbiter.ProtectVRRP && m.rec.Outdated()
}

// leave begins to give the epoch up when the group is to move and its new node is alive.
func (m *Machine) leave(now time.Duration) {
	next := m.group.Next
	if m.mine() && next != "" && next != m.cfg.Self.Node && next != m.lease.refused && m.alive(next, now) && !m.movesInVain() {
		m.lease.move(next)
	}
}

// mustRelease reports whether the group is ours to give back: held, or suspected, and down, and
// no shot under way whose right ends with the epoch.
func (m *Machine) mustRelease() bool {
	switch {
	case m.fenceAttempt.running || m.up || m.binding || m.service != demoted && m.service != unclean:
		return false
	case (m.group.Suspect == m.cfg.Self || m.underFormerName()) && !m.cfg.Self.IsZero():
		return m.service == demoted && !m.leavesOpen() // a failed demote is never reported as released
	}
	return m.mine() && (m.leaves() || m.lease.dropped == m.group.Epoch)
}

// unbind takes the addresses down. If the permit was lost, that ends the epoch.
func (m *Machine) unbind(now time.Duration) Action {
	if _, may := m.permit(now); may {
		m.lease.drop(m.whyLost(now))
	} else {
		m.lease.abandon(m.whyLost(now))
	}
	m.unbinding = true
	return Unbind{m.lease.epoch}
}

// release offers the epoch back. From then on it never gets a permit again, whatever the answer:
// the release may be agreed at any later time, and a peer takes what is free at once.
func (m *Machine) release() Action {
	if m.cfg.Protection == arbiter.ProtectVRRP {
		m.group.Holder = arbiter.Boot{}
		return Farewell{m.group.Epoch}
	}
	if m.mine() {
		m.lease.abandon(m.whyLost(m.now))
	}
	r := arbiter.Release{Group: m.cfg.Group, Boot: m.cfg.Self, Epoch: m.group.Epoch, Dirty: m.service == unclean || m.leavesOpen()}
	if m.underFormerName() {
		r = arbiter.Release{Group: m.fromName, Boot: m.cfg.Self, Epoch: m.from.Epoch}
	}
	return Propose{m.explained(r)}
}

// explained adds to a release what people want to know.
func (m *Machine) explained(r arbiter.Release) arbiter.Release {
	why, unclean := m.lease.why, ""
	if start := m.failed.start; start.epoch == r.Epoch && !start.newest.IsZero() {
		why = start.newest.Past()
	}
	if r.Dirty {
		unclean = m.whyUnclean()
	}
	r.Why, r.Unclean, r.MovedTo = arbiter.Brief(why), arbiter.Brief(unclean), m.lease.movedTo(r.Epoch)
	return r
}

// whyLost says why the group is not kept.
func (m *Machine) whyLost(now time.Duration) string {
	switch {
	case m.underFormerName():
		return "the group was renamed from " + m.fromName
	case m.mine() && m.addresses.elsewhere(&m.facts):
		return "the group's configured VIPs belong to other groups"
	case !m.mine() && !m.group.Holder.IsZero():
		return fmt.Sprintf("%s holds the group at epoch %d", m.group.Holder.Node, m.group.Epoch)
	case !m.mine() && m.group.Suspect == m.cfg.Self:
		return m.cfg.Self.Node + "'s lease ended before the group was confirmed stopped there"
	case !m.mine():
		return "no node holds the group"
	case !m.want:
		return m.why.String()
	case m.awaitsUpgrade():
		return arbiter.WhyOutdated
	case m.lease.dropped == m.group.Epoch:
		return m.lease.why
	case m.lacksData() != "":
		return m.lacksData()
	case now >= m.lease.until-m.cfg.Margin:
		return "the lease could not be renewed in time"
	case m.group.Next != "" && m.group.Next != m.cfg.Self.Node:
		return "switchover to " + m.group.Next
	case m.fenceAttempt.running && now < m.heldBack:
		return m.maintenance()
	case m.fenceAttempt.running && m.sparesReturned(now).given():
		return m.sparesReturned(now).String()
	case m.fenceAttempt.running && m.clear():
		return "the previous holder is now confirmed stopped: " + string(m.group.Evidence)
	}
	return cmp.Or(m.trouble.what, "the cause has passed, but the demotion had already begun")
}

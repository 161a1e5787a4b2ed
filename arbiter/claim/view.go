package claim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// Role is a machine's part in its group, in the operator's words.
type Role string

// The roles of a member. An arbiter has no machine.
const (
	Holder   Role = "holder"
	Backup   Role = "backup"
	Claiming Role = "claiming"
	Fault    Role = "fault"
)

// View is what a machine shows of itself.
type View struct {
	Role     Role
	Group    arbiter.Group
	Up       bool          // the addresses may be up here
	Deadline time.Duration // of the lease, if Group.Holder is this boot
	Reason   string        // the rule that matched, in words
	// Cause is Reason in its parts: the code, the words and the next step. It has no subject, and its
	// words are this node's.
	Cause   problem.Problem
	Fencing bool
	// Keeps says that a later process of this boot may go on where this one ends ([Inheritance]):
	// the service is promoted, the addresses are up, and nothing of that is being given up.
	Keeps bool
	// Addresses are those that are up.
	Addresses string
}

// View shows the machine as of its last step.
func (m *Machine) View() View {
	v := View{Group: m.group, Up: m.up, Addresses: m.bound, Reason: m.reason.String(), Cause: m.reason.problem(), Fencing: m.fenceAttempt.running, Role: Backup}
	switch {
	case m.mine() && m.up && m.boundTo > 0:
		v.Role = Holder
	case m.mine() && !m.leaves():
		v.Role = Claiming
	case !m.want && m.cfg.Protection != arbiter.ProtectVRRP && m.why.code != problem.NotPromoted:
		v.Role = Fault
	case m.service == unclean:
		v.Role = Fault
	}
	if m.mine() {
		v.Deadline = m.lease.until
	}
	v.Keeps = v.Role == Holder && m.service == promoted && !m.leaves() && m.lease.dropped != m.group.Epoch
	return v
}

// Serves reports whether the group is ours and the kernel has its addresses up.
func (m *Machine) Serves(now time.Duration) bool {
	return m.mine() && m.up && !m.unbinding && now < m.boundTo
}

// MayFence reports whether the epoch's right to shoot still stands: for the last look right
// before an irreversible command.
func (m *Machine) MayFence(now time.Duration) bool {
	return m.fenceAttempt.may(now, &m.facts, m.owns(now))
}

// Pending is what this process alone can finish, in words, or "": then a later one of this boot can
// go on where this one ends.
func (m *Machine) Pending() string {
	busy := m.proposing || m.binding || m.unbinding || m.fenceAttempt.running || m.fenceAttempt.proof != nil
	if busy || m.service == promoting || m.service == demoting || m.service == stopping || m.up && !m.View().Keeps {
		return m.reason.String()
	}
	return ""
}

// Idle reports whether nothing is held, up or under way here: what a clean end waits for.
func (m *Machine) Idle() bool {
	busy := m.proposing || m.binding || m.unbinding || m.fenceAttempt.running || m.fenceAttempt.proof != nil
	return !busy && !m.up && !m.mine() && m.service == demoted && m.group.Suspect != m.cfg.Self
}

// Stopped reports whether nothing of the group is up or running here. Unlike with [Machine.Idle],
// the ledger may not know that yet.
func (m *Machine) Stopped() bool { return !m.any() && !m.fenceAttempt.running }

// AddressConflicts lists the hosts outside the cluster that claim the group's addresses, as of the
// last step.
func (m *Machine) AddressConflicts() []AddressConflict { return m.addressConflicts.sure() }

// Leaving is why a node gives a group up, for people.
type Leaving struct {
	Reason string
	To     string       // the target, if it is a switchover
	Code   problem.Code // of the last [Wanted], if that is the cause
}

// WhyLeaving explains the [Cancel], [Demote], [Unbind] or release of the last step.
func (m *Machine) WhyLeaving() Leaving {
	why := Leaving{Reason: m.whyLost(m.now)}
	if m.mine() {
		why.To = m.lease.movedTo(m.group.Epoch)
	}
	if !m.want {
		why.Code = m.why.code
	}
	return why
}

package control

import (
	"slices"

	"github.com/solevip/solevip/database/dbstate"
)

// What happens when an operator restores a backup, as for a point-in-time recovery?
//
//  1. A stopped primary releases the group, so that no client reaches the unfinished data and the
//     ledger accepts db accept-loss.
//  2. The restored server is not connected to a primary, which would rewind it or roll it forward.
//  3. If the last primary reports a recovery, its standby gives up the right to take over. Only
//     PostgreSQL shows one. The other standbys lose that right when they are stopped.
//  4. The server is promoted when db accept-loss has named it, and its recovery has ended.

// wasRestored reports whether an operator has replaced the data that the ledger lists for this
// node.
func (m *Machine) wasRestored() bool {
	g, s := m.ledger, m.server
	replaced := s.Copy != "" && g.Data.CopyOf(g.Self) != "" && !g.Data.Trusts(g.Self, s.Copy)
	return s.Recovery != "" || replaced && !m.hasNewCopy()
}

// anyMemberWasRestored reports whether an operator has replaced the data of this node, or of
// another that is alive.
func (m *Machine) anyMemberWasRestored() bool {
	reportsRestore := func(o dbstate.Member) bool { return o.Alive && m.Side(o.Node).Restored }
	return m.wasRestored() || slices.ContainsFunc(m.ledger.Members, reportsRestore)
}

// ReplicatesOnlyIfVouched reports whether a restored replica is kept disconnected.
func (m *Machine) ReplicatesOnlyIfVouched() bool {
	return m.wasRestored() && !m.server.Connected && m.server.Recovery == "" && m.WhyNotReplica() == nil
}

// WhyRecoveryWaits says why an operator's recovery must not be ended by a promotion, or "".
func (m *Machine) WhyRecoveryWaits() string {
	g, stage := m.ledger, m.server.Recovery
	switch named := g.isPrimary() && g.Data.Epoch == 0; {
	case stage == "" || named && (stage == dbstate.Recovered || m.In(Promotion)): // the driver checks the target, too
		return ""
	case stage == dbstate.Recovering:
		return g.Self + " is recovering from a backup, and has not reached its target"
	}
	return g.Self + " has recovered from a backup, and is missing later writes"
}

// demotionSparesRestore reports whether a restored server is read-only, so its replay may go on.
func (m *Machine) demotionSparesRestore() bool {
	s := m.server
	if s.Recovery != "" {
		return m.ledger.Data.Epoch != 0 // after db accept-loss, a promotion may have begun
	}
	return m.wasRestored() && s.Up && !s.Writable && (m.role.neverWritable || m.Rejection() != "")
}

package control

import "time"

// When is a replica compared with its primary?
//
// After each promotion, even if it is connected. A replica that was cut off keeps trying its old source,
// and connects by itself once that server is the primary again. It may then have commits that the
// primaries in between never had.
//
//  1. [Follow] compares the two servers, and leaves a healthy connection as it is.
//  2. Until that has succeeded, the replica doesn't report that it receives. So it can't become the
//     standby, and isn't shown as healthy.
//  3. Its report names the epoch of the comparison, because its view of the ledger may be outdated.
//
// A daemon that starts can't know what it has missed, so it compares again. Only the standby is left
// alone: each promotion ends that role, and only a replica that was compared gets it.

// comparison is what the machine remembers of the last comparison with a primary.
type comparison struct {
	passedEpoch  uint64 // of the last promotion before a comparison that found no errant transactions
	runningEpoch uint64 // of the last promotion before the running [Follow]
	wasDue       bool   // the last check found the replica connected, and not compared
}

// Compared is the end of a comparison outside a [RunStep]. Epoch is that of the last promotion before
// it began. It doesn't use the time.
type Compared struct {
	Epoch uint64
	Outcome
}

// Any other error, such as that of an unreachable primary, proves nothing.
func (e Compared) apply(m *Machine, _ time.Duration) {
	r := &m.replica
	switch {
	case e.Cause == Errant || e.Cause == UnacknowledgedTail:
		r.errant, r.comparison.passedEpoch = e.Outcome, 0
	case e.Cause == LogMissing:
		r.errant = Outcome{}
	case e.Err == nil:
		// No primary gets such commits later, unless an operator names it. One of release 0.5.0 gives
		// their GTIDs to other commits, which this replica then skips.
		if r.errant.Cause == UnacknowledgedTail && len(m.ledger.promotionPositions) > 0 {
			const why = "the primary has given the GTIDs of this replica's errant transactions to other commits"
			m.recordMissedWrites(why)
		}
		r.errant, r.comparison.passedEpoch = Outcome{}, e.Epoch
	}
}

// receivesWithoutComparison reports whether the server is connected, but has passed no comparison
// since the last promotion.
func (m *Machine) receivesWithoutComparison() bool {
	g := m.ledger
	compared := g.isStandby() || g.Data.Epoch != 0 && m.replica.comparison.passedEpoch == g.Data.Epoch
	return m.server.Connected && !g.Data.IsDetached() && (!compared || m.Errant() != nil)
}

// awaitsComparison spares replication that an operator has set up, until the ledger trusts the copy.
func (m *Machine) awaitsComparison() bool {
	return m.receivesWithoutComparison() && (m.ledger.Data.Trusts(m.ledger.Self, m.server.Copy) || m.Errant() != nil)
}

// CanCompare reports whether a [Follow] would compare a server that is connected to the primary.
func (m *Machine) CanCompare() bool {
	return m.receivesWithoutComparison() && m.ledger.Data.Epoch != 0 && m.server.Source == m.Primary().Address
}

func (m *Machine) mustCompare() bool { return m.awaitsComparison() && m.CanCompare() }

// comparesInMaintenance lets a working replica become the standby again during a maintenance. One that
// an operator may be repairing is left alone.
func (m *Machine) comparesInMaintenance() bool {
	return m.mustCompare() && m.server.Applying && m.Errant() == nil
}

// acknowledgesAfterFollow reports whether the next [Follow] asks the replica to acknowledge commits.
func (m *Machine) acknowledgesAfterFollow(now time.Duration) bool {
	switch {
	case m.isLeftToOperator(now): // it only compares
		return m.server.Acknowledges
	case m.Errant() != nil && m.server.Connected && !m.ledger.isStandby(): // or its receiver may go on
		return false
	}
	return m.ShouldAcknowledge()
}

// updateComparison counts the standby as compared. It also ends the back-off when a replica has
// connected by itself, so that the comparison runs at once.
func (m *Machine) updateComparison() {
	c := &m.replica.comparison
	if m.ledger.isStandby() && m.Errant() == nil {
		c.passedEpoch = m.ledger.Data.Epoch
	}
	if m.mustCompare() && !c.wasDue && m.steps.last == Follow {
		m.steps.last, m.steps.failures = noStep, 0
	}
	c.wasDue = m.mustCompare()
}

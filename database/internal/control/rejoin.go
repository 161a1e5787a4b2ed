package control

import "time"

const (
	// rejoinLimit ends the attempts during a maintenance, so that an operator can repair the server.
	rejoinLimit = time.Minute
	// maxMissingHeartbeats is how many a working replica may lack when its primary stops.
	maxMissingHeartbeats = 2
)

// rejoinState keeps a server managed after the primary has moved, even during a maintenance.
// Otherwise the new primary would get no standby, and with alone_after: never commits would wait.
type rejoinState struct {
	switchedOver bool // this node's time as the primary ended in a switchover
	managedUntil time.Duration
}

// beginRejoin is called when the ledger names another primary. It leaves out a server that has
// crashed, or whose replication an operator may have stopped.
func (m *Machine) beginRejoin(was ledgerView) {
	s := m.server.lastUp
	replicated := s.Applying && (s.Connected || was.Heartbeat.Number <= m.replica.Received+maxMissingHeartbeats)
	if was.Data.Primary != "" && m.ledger.Data.Clean && (replicated || was.isPrimary() && m.rejoin.switchedOver) {
		m.rejoin.managedUntil = m.server.checkedAt + rejoinLimit
	}
}

// endRejoinIfDone hands the server back to the operator as soon as it has its new role, or is
// stopped.
func (m *Machine) endRejoinIfDone() {
	g, s := m.ledger, m.server
	hasRole := g.Data.Standby != "" && s.Connected && s.Source == m.Primary().Address && s.Acknowledges == g.isStandby()
	if hasRole || g.isPrimary() || s.stop.Ordered {
		m.rejoin.managedUntil = 0
	}
}

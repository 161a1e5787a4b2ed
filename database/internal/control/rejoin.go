package control

import "time"

const (
	// rejoinLimit ends the attempts during a maintenance, so that an operator can repair the server.
	rejoinLimit = time.Minute
	// lastHeartbeats is how many heartbeats a working replica may lack when its primary stops.
	lastHeartbeats = 2
)

// rejoin keeps a server managed after the primary has moved, even during a maintenance. Otherwise the
// new primary would get no standby, and with alone_after: never its commits would wait.
type rejoin struct {
	drained bool // this node's time as the primary ended in a switchover
	until   time.Duration
}

// noteMove leaves out a server that has crashed, or whose replication an operator may have stopped.
func (m *Machine) noteMove(was Standing) {
	s := m.server.lastUp
	replicated := s.Applying && (s.Connected || was.Heartbeat.Number <= m.replica.Received+lastHeartbeats)
	if was.Data.Writer != "" && m.ledger.Data.Clean && (replicated || was.isPrimary() && m.rejoin.drained) {
		m.rejoin.until = m.server.at + rejoinLimit
	}
}

// noteRejoined hands the server back to the operator as soon as it has its new role, or is stopped.
func (m *Machine) noteRejoined() {
	g, s := m.ledger, m.server
	hasRole := g.Data.Partner != "" && s.Connected && s.Source == m.Primary().Address && s.Acknowledges == g.isStandby()
	if hasRole || g.isPrimary() || s.stop.Ordered {
		m.rejoin.until = 0
	}
}

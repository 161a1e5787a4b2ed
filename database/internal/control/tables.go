package control

import "github.com/solevip/solevip/database/dbstate"

// tableDifference is the last comparison of a replica's tables with its primary's. It stays while
// DDL statements prevent a new one.
type tableDifference struct {
	primary, copyID string
	missing         int // on the replica; negative if it has more
}

// compareTables reports tables that bypassed the log. A replica that isn't connected is not compared,
// because its heartbeats may be from another history.
func (m *Machine) compareTables(s dbstate.State) []dbstate.Problem {
	r, d, primary := &m.replica, &m.replica.tables, m.Side(m.ledger.Data.Primary)
	if s.Connected && s.Source == m.Primary().Address && primary.Writable && shareHeartbeat(s.Tables, primary.Tables) {
		*d = tableDifference{primary.Node, s.Copy, primary.Tables.Count - s.Tables.Count}
		r.compareTableCounts(s.Tables.Count, primary.Tables.Count)
	} else {
		m.checkForSurplusTables(s, primary.Tables)
	}
	switch {
	case d.missing <= 0 || d.primary != primary.Node || d.copyID != s.Copy:
		*d = tableDifference{}
		return nil
	case describeGap(s) != "": // the driver knows the cause
		return nil
	}
	return []dbstate.Problem{dbstate.Bypassed("the replica lacks tables that the primary has, as after a load with sql_log_bin = 0 (myloader's default)")}
}

// shareHeartbeat reports whether two counts of tables were valid at the same heartbeat.
func shareHeartbeat(a, b dbstate.Tables) bool {
	return min(a.From, b.From) > 0 && max(a.From, b.From) <= min(a.To, b.To)
}

// compareTableCounts takes the two servers' counts as of the same heartbeat. Fewer tables end no
// finding, because the replica may still have tables of its own.
func (r *replicaState) compareTableCounts(own, primary int) {
	const why = "the server has tables that the primary lacks, " +
		"because they were created or dropped with sql_log_bin = 0"
	if own > primary {
		r.onlyCopy = onlyCopyFinding{why: why, surplusTables: own - primary}
	} else if own == primary {
		r.onlyCopy, r.matchedTables = onlyCopyFinding{}, own
	}
}

// checkForSurplusTables counts the tables of a server that can't follow. It shares no heartbeat
// with the primary, which may have dropped tables since. So a surplus is only a suspicion, and
// doesn't count if the server had that number when the two last matched.
func (m *Machine) checkForSurplusTables(s dbstate.State, primary dbstate.Tables) {
	const why = "the server has more tables than the primary, and they may be in no binary log"
	c, own := &m.replica.onlyCopy, s.Tables.Count
	stuck := m.rebuild.followFailure.cause != "" || m.Errant() != nil && m.ledger.Data.Fork(m.ledger.Self) != ""
	switch {
	case !stuck && m.Errant() == nil || s.Applying && s.Replay.Pending: // replay may drop tables
		c.mostTables = 0
	case s.Tables == dbstate.Tables{}:
	case c.surplusTables > 0 && own <= c.mostTables-c.surplusTables: // an operator has dropped them
		*c = onlyCopyFinding{}
	case c.surplusTables > 0:
		c.mostTables = max(c.mostTables, own)
	case stuck && primary.To > 0 && own > primary.Count && own != m.replica.matchedTables:
		*c = onlyCopyFinding{why, own - primary.Count, own}
	}
}

// awaitsTableCount reports whether only one of the two servers has counted its tables yet.
func (m *Machine) awaitsTableCount() bool {
	var unknown dbstate.Tables
	return m.server.Up && (m.server.Tables == unknown) != (m.Side(m.ledger.Data.Primary).Tables == unknown)
}

package control

import (
	"time"

	"github.com/solevip/solevip/internal/db/dbstate"
)

// MarkGapTask names the action [MarkGap] in the upkeep lane.
const MarkGapTask dbstate.Task = "mark-gap"

// gapMark is a gap in the primary's log that its data have yet to record.
type gapMark struct {
	number  uint64 // counts the gaps
	pending bool
	seen    bool // since the last record began
	final   bool // the running record began after the gap had ended
}

func (g *gapMark) note() {
	if !g.pending {
		g.number++
	}
	g.pending, g.seen = true, true
}

// losesHistory reports whether this node's log may no longer tell a backup's history from its own:
// nobody watches it, or an operator named data that no other copy continues.
func (g Standing) losesHistory() bool {
	named := g.Data.Epoch == 0 && g.Data.Distrusts > 1 && !g.Data.TrustsReplica() // db init counts one
	return g.isPrimary() && (named || g.Data.IsDetached())
}

// markGap records a gap while it lasts, and once after its end.
func (m *Machine) markGap(now time.Duration) {
	if g := &m.trust.gap; m.MarksGaps && g.pending && m.allows(MarkGapTask) && m.upkeep.Begin(now, MarkGapTask) {
		g.final, g.seen = !g.seen && m.trust.missed == "", false
		m.emit(MarkGap{g.number})
	}
}

func (m *Machine) gapMarked(succeeded bool) {
	g := &m.trust.gap
	if g.pending = !succeeded || !g.final || g.seen; g.pending {
		m.emit(SetTimer{GapTimer, CheckEvery / 2})
	}
}

// tableDifference is the last comparison of a replica's tables with its primary's. It stays while
// DDL statements prevent a new one.
type tableDifference struct {
	primary, copyID string
	missing         int // on the replica; negative if it has more
}

// compareTables reports tables that bypassed the log. A replica that isn't connected is not compared,
// because its heartbeats may be from another history.
func (m *Machine) compareTables(s dbstate.State) []dbstate.Problem {
	r, d, primary := &m.replica, &m.replica.tables, m.Side(m.ledger.Data.Writer)
	overlap := min(s.Tables.From, primary.Tables.From) > 0 && max(s.Tables.From, primary.Tables.From) <= min(s.Tables.To, primary.Tables.To)
	if s.Connected && s.Source == m.Primary().Address && primary.Open && overlap {
		*d = tableDifference{primary.Node, s.Copy, primary.Tables.Count - s.Tables.Count}
		r.noteTables(s.Tables.Count, primary.Tables.Count)
	} else {
		m.doubtTables(s, primary.Tables)
	}
	switch {
	case d.missing <= 0 || d.primary != primary.Node || d.copyID != s.Copy:
		*d = tableDifference{}
		return nil
	case gapIn(s) != "": // the driver knows the cause
		return nil
	}
	return []dbstate.Problem{dbstate.Bypassed("the replica lacks tables that the primary has, as after a load with sql_log_bin = 0 (myloader's default)")}
}

// noteTables takes the two counts of one heartbeat. A replica with fewer tables may still have its own.
func (r *replica) noteTables(own, primary int) {
	const why = "the server has tables that the primary lacks, " +
		"because they were created or dropped with sql_log_bin = 0"
	if own > primary {
		r.onlyCopy = onlyCopy{why: why, surplus: own - primary}
	} else if own == primary {
		r.onlyCopy, r.matched = onlyCopy{}, own
	}
}

// doubtTables judges a server that can't follow. It shares no heartbeat with the primary, which may
// have dropped tables since. So more tables are only a doubt, and none if their number once matched.
func (m *Machine) doubtTables(s dbstate.State, primary dbstate.Tables) {
	const why = "the server has more tables than the primary, and they may be in no binary log"
	c, own := &m.replica.onlyCopy, s.Tables.Count
	stuck := m.rebuild.refusal.cause != "" || m.Errant() != nil && m.ledger.Data.Fork(m.ledger.Self) != ""
	switch {
	case !stuck && m.Errant() == nil || s.Applying && s.Replay.Pending: // replay may drop tables
		c.stuckAt = 0
	case s.Tables == dbstate.Tables{}:
	case c.surplus > 0 && own <= c.stuckAt-c.surplus: // an operator has dropped them
		*c = onlyCopy{}
	case c.surplus > 0:
		c.stuckAt = max(c.stuckAt, own)
	case stuck && primary.To > 0 && own > primary.Count && own != m.replica.matched:
		*c = onlyCopy{why, own - primary.Count, own}
	}
}

// awaitsTableCount reports whether only one of the two servers has counted its tables yet.
func (m *Machine) awaitsTableCount() bool {
	var unknown dbstate.Tables
	return m.server.Up && (m.server.Tables == unknown) != (m.Side(m.ledger.Data.Writer).Tables == unknown)
}

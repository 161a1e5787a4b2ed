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

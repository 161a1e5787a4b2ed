package control

import (
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// MarkGapTask names the action [MarkGap] in the upkeep lane.
const MarkGapTask dbstate.Task = "mark-gap"

// gapMark is a gap in the primary's log that [MarkGap] has yet to record in the data.
type gapMark struct {
	number        uint64 // counts the gaps
	doubtSerial   uint64 // of the last doubt that has turned out to be one
	pending       bool
	seenAgain     bool // the gap was seen since the last MarkGap began
	beganAfterGap bool // that MarkGap began after the gap had ended, so it can be the last
}

func (g *gapMark) recordGap() {
	if !g.pending {
		g.number++
	}
	g.pending, g.seenAgain = true, true
}

// mayLoseHistory reports whether this node's log may no longer tell a backup's history from its
// own. That is so while the database is detached, and after an operator has named data that no
// other copy continues.
func (g ledgerView) mayLoseHistory() bool {
	named := g.Data.Epoch == 0 && g.Data.Distrusts > 1 && !g.Data.TrustsReplica() // db init counts one
	return g.isPrimary() && (named || g.Data.IsDetached())
}

// scheduleGapMark emits [MarkGap] repeatedly while a gap lasts, and once after its end.
func (m *Machine) scheduleGapMark(now time.Duration) {
	g := &m.trust.gap
	if m.MarksGaps && g.pending && m.mayRunTask(MarkGapTask) && m.upkeep.Begin(now, MarkGapTask) {
		g.beganAfterGap, g.seenAgain = !g.seenAgain && m.trust.missedWrites == "", false
		m.emit(MarkGap{g.number})
	}
}

// finishGapMark takes the end of a [MarkGap], and sets the timer if another is needed.
func (m *Machine) finishGapMark(succeeded bool) {
	g := &m.trust.gap
	if g.pending = !succeeded || !g.beganAfterGap || g.seenAgain; g.pending {
		m.emit(SetTimer{GapTimer, CheckEvery / 2})
	}
}

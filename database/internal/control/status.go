package control

import (
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/hold"
)

// Status is the machine's part of database.Report, which explains the fields.
type Status struct {
	dbstate.State
	At, OldestWait              time.Duration
	Doing, Failed, Nominee      string
	Errant                      error
	Stop                        dbstate.Stop
	Serves, NotSetUp, Undecided bool
	Replies                     Replies
	Notice                      dbstate.Notice
	CheckBegan, RehearsalBegan  time.Duration
	Heartbeat                   uint64
}

// Status describes the server for the operator. The caller may change the list of problems.
func (m *Machine) Status() Status {
	g := m.ledger
	r := Status{
		State: m.server.State, At: m.server.checkedAt, Stop: m.server.stop, Serves: m.role.epoch != 0,
		Nominee: m.Nominee(), Doing: m.steps.activity, Failed: m.steps.lastError, Errant: m.Errant(),
		OldestWait: m.oldestWait(), Replies: m.replies,
		Undecided: g.hasStandby() && !m.In(Startup) && !m.In(MakingWritable) && !g.Maintenance,
	}
	r.CheckBegan, r.RehearsalBegan = m.server.checkBeganAt, m.rehearsal.foundBeganAt
	if r.Heartbeat = m.replica.Applied.Number; g.isPrimary() {
		r.Heartbeat = m.heartbeat.committed.Number
	}
	_, rehearsed := m.summarizeRehearsal()
	r.Problems = slices.Concat(r.Problems, m.stallProblems(r.At), rehearsed)
	r.Problems, r.Notice = m.addRebuildProblem(r.Problems), m.rebuild.notice
	if m.trust.primaryLacksData { // nothing may advise a rebuild
		r.Failed, r.Errant, r.Doing = "", nil, "don't rebuild this node: "+g.Data.Primary+" may be missing writes that this node has"
	}
	for i, p := range r.Problems {
		if p.Breaks && (m.trust.primaryLacksData || m.mayBeOnlyCopy()) {
			r.Problems[i].Remedy, r.Problems[i].Command, r.Problems[i].Verb = "", "", ""
		}
	}
	if r.LockedOut { // its problem says why a step failed
		r.Failed = ""
	}
	r.NotSetUp = m.steps.notSetUp && r.Failed != ""
	return r
}

func (e Replies) apply(m *Machine, _ time.Duration) {
	if m.replacement.spare != "" && m.replies.Owed < replaceAfter && e.Owed >= replaceAfter {
		m.emit(CheckNow{})
	}
	standbyIsNew := isRecent(m.replacement.addedAt, m.server.checkedAt, CheckEvery)
	if len(m.ledger.Members) > 2 && standbyIsNew && (e.Held || m.heartbeat.unacknowledged) {
		m.emit(HeartbeatNow{}) // only a later commit confirms those that the driver has released
	}
	m.replies = e
}

// HoldLedger is what the ledger says, as far as it may end a hold on replies.
func (m *Machine) HoldLedger() hold.Ledger {
	switch g := m.ledger; {
	case g.Data.IsDetached() && g.isPrimary(): // a deposed primary may learn of a later detach
		return hold.Detached
	case g.isPrimary() && g.Epoch != 0 && g.Data.Epoch == g.Epoch && g.Data.Standby == "":
		return hold.Alone
	}
	return hold.MayFailOver
}

// waitEstimate works out from checks how long commits have waited for the standby. Commits are
// acknowledged in the order of the log, so the heartbeat waits as long as any of them.
type waitEstimate struct {
	noReplicaSince time.Duration // since when commits wait and no replica acknowledges; no heartbeat begins then
	waited         time.Duration // as of the last check
}

func (w *waitEstimate) recordCheck(now time.Duration, s dbstate.State, heartbeat time.Duration) {
	if !s.Waits || s.Waiting == 0 {
		*w = waitEstimate{}
		return
	}
	w.waited = max(heartbeat, trackDuration(&w.noReplicaSince, now, len(s.Answering) == 0))
}

// oldestWait prefers the polls of the hold, which are exact and single out the commits of clients. A
// healthy standby acknowledges well within the resolution of one second.
func (m *Machine) oldestWait() time.Duration {
	waited := m.standby.commitWait.waited
	if m.HoldsReplies {
		waited = max(m.replies.ClientWaited, min(waited, m.replies.Owed))
	}
	return waited.Truncate(time.Second)
}

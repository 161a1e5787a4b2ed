package control

import (
	"cmp"
	"time"

	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/proof"
	"github.com/solevip/solevip/internal/problem"
)

// steps is what the machine remembers of the role lane.
type steps struct {
	last      Step          // that has ended, apart from the minor ones
	endedAt   time.Duration // of that
	failures  int           // in a row
	nextMinor time.Duration // the earliest start of a minor step
	primary   string        // when the role lane was last free
	wanted    bool          // this replica was to acknowledge then

	doing    string // what is being done, or why nothing is
	failed   string // the last step's error
	notSetUp bool   // that error says that db init is missing
}

// minorPause is how long minor steps pause after one has failed.
const minorPause = 5 * time.Second

func (e Decide) apply(m *Machine, now time.Duration) {
	if h := &m.heartbeat; m.writes() && h.committed.Epoch != m.role.epoch && h.began == 0 && h.last.Err == nil {
		m.emit(HeartbeatNow{}) // the first of an epoch
	}
	m.scheduleUpkeep(now)
	m.scheduleRehearsal(now)
	if !e.RoleLaneFree || m.server.number <= m.server.outdated {
		return
	}
	own := m.facts(now)
	m.noteBreach(now)
	m.noteRejoined()
	m.considerFailover(now)
	m.steps.noteGoal(m.ledger.Data.Writer, m.ShouldAcknowledge())
	m.hurryFollow(now)
	m.considerRebuild(now)
	step, why := m.choose(now, own)
	if m.steps.failed != "" && m.failureIsOver(now, step) {
		m.steps.failed, m.steps.notSetUp = "", false
	}
	m.replica.volunteers = step == Follow && m.acknowledgesAfterFollow(now)
	m.replica.comparison.running = m.ledger.Data.Epoch
	if left := m.WaitsForStandby(now); left > 0 {
		m.emit(SetTimer{AloneAfterTimer, left + time.Millisecond})
	}
	if m.standby.silentSince != 0 {
		m.wakeAtLimit(AloneAfterTimer, now-m.standby.silentSince, m.AloneAfter)
	}
	m.announce(now)
	m.steps.doing = cmp.Or(why, m.steps.doing)
	// The result of a step that has just ended may not be visible yet.
	if step == nothing || step == m.steps.last && now < m.steps.endedAt+CheckEvery {
		step, why = m.chooseMinor(now, own)
	}
	if step == Rebuild {
		m.beginRebuild()
	}
	if step != nothing {
		m.emit(RunStep{step, why})
	}
}

// failureIsOver reports whether the server does what the failed step was for, because it has recovered
// by itself or an operator has helped. No later step may come to replace the error then.
func (m *Machine) failureIsOver(now time.Duration, next Step) bool {
	switch s := m.server; {
	case !s.Up || m.Errant() != nil: // only a Follow proves that errant transactions are gone
		return false
	case m.steps.last == Start:
		return true
	case next != nothing || m.steps.backsOff(now) || s.Unsure != "":
		return false
	case s.Writable:
		return m.serves()
	}
	return m.server.Connected && m.server.Applying && m.server.Source == m.Primary().Address
}

// choose returns the next step, and its reason. The first match wins, and demotions come first.
func (m *Machine) choose(now time.Duration, own proof.Facts) (Step, string) {
	g, s, serves, backsOff := m.ledger, m.server, m.serves(), m.steps.backsOff(now)
	writable := s.Up && s.Writable
	mayDrop := serves && s.Writable && m.steps.last != DropStandby && (g.Data.Partner != "" || m.seeksStandby())
	switch {
	case g.Data.Writer == "" && g.CutOff:
		return nothing, "solevip won't promote or demote this server until the cluster has a quorum"
	case g.Data.Writer == "":
		return nothing, "no primary has been chosen yet; on the node that has the data, run solevip db init " + m.Group
	case g.Data.IsDetached() && (m.StaysDetached() || !writable):
		return m.chooseDetached()
	case writable && !serves && m.Adopts():
		return nothing, "chosen as the primary by db init, and waiting for the lease"
	case writable && !serves:
		return MakeReadOnly, "the server is writable, but this node doesn't have the lease"
	case writable && own.Lacks != "":
		return MakeReadOnly, own.Lacks
	case writable && m.standby.breached && g.Failsafe:
		return MakeReadOnly, g.Data.Partner + " may be missing writes, and can't be removed as the synchronous standby without a quorum"
	case m.mustReportGap() && (serves || !g.isPrimary()) && !(backsOff && m.steps.last == Distrust):
		return Distrust, m.trust.missed
	case s.stop.Ordered && !writable: // a primary that is handing over still needs its standby managed
		return nothing, s.stop.String()
	case s.Recovery != "":
		return nothing, "the server is left as it is during its recovery from a backup"
	case m.mustRestart(now):
		return Restart, s.Logins.Problem().Text
	case s.LockedOut:
		return nothing, "the server is left as it is until solevip can log in"
	case m.failover.why != "" && !(serves && s.Writable):
		return nothing, "failing over to " + g.Data.Partner + ", because " + m.failover.why
	case m.rebuildMayBegin():
		return Rebuild, "rebuilding, because " + string(m.deadEnd())
	case backsOff && !mayDrop: // no other failure delays a drop
		return nothing, ""
	case m.leavesToOperator(now) && !m.comparesInMaintenance():
		return nothing, "solevip doesn't manage this server during maintenance"
	case m.deadEnd() == rewindInterrupted:
		return nothing, "the server can't start until it is rebuilt"
	case !s.Up:
		return m.chooseWhileDown(now)
	case serves:
		return m.chooseAsPrimary(now, own)
	case g.isPrimary():
		return nothing, "this node was the last primary, and will be promoted again once it has the lease"
	}
	return m.chooseAsReplica(now)
}

// leavesToOperator reports whether a maintenance forbids changing this server.
func (m *Machine) leavesToOperator(now time.Duration) bool {
	return m.ledger.Maintenance && !(m.server.Up && m.serves()) && !m.completesEviction() && now >= m.rejoin.until
}

// chooseDetached only ends the primary's wait, which an ordinary replica would never acknowledge.
func (m *Machine) chooseDetached() (Step, string) {
	m.replacement, m.followerWait = replacement{}, FollowerWait{}
	if m.ledger.isPrimary() && m.server.Up && m.server.Waits {
		return DisableSync, "the database is detached, so commits must not wait for a standby"
	}
	return nothing, "detached, so solevip doesn't manage the server"
}

// chooseMinor returns what to do when nothing else is due.
func (m *Machine) chooseMinor(now time.Duration, own proof.Facts) (Step, string) {
	g, s := m.ledger, m.server
	fixable := dbstate.FirstProblem(s.State, func(p dbstate.Problem) bool { return p.Mendable })
	upgrade := dbstate.FirstProblem(s.State, func(p dbstate.Problem) bool { return p.Code == problem.PackageWaits })
	switch {
	case upgrade != "" && now >= m.steps.nextMinor: // in any role, because that server serves nobody
		return Fix, upgrade
	case now < m.steps.nextMinor || !s.Up || s.stop.Ordered || g.Data.Writer == "" || g.Data.IsDetached():
		return nothing, ""
	case s.Replay.Refused: // also during a maintenance, because solevip's own setting is the cause
		return Fix, "replay was started by hand, and has stopped at the block of administrators' writes"
	case m.copyIsUnregistered(own) && !g.CutOff:
		return RegisterCopy, "this data directory is not registered in the ledger yet"
	case m.seeksStandby() && m.waitsForFollower(now) > 0 && own.Breaks == "": // a fix would delay the standby
	case fixable != "" && !g.Maintenance && g.Data.Trusts(g.Self, s.Copy) && !m.leavesReplayPaused(now):
		return Fix, fixable
	}
	return nothing, ""
}

// backsOff reports whether the pause after a failed step still lasts.
func (s *steps) backsOff(now time.Duration) bool {
	return s.failures > 0 && now < s.endedAt+min(time.Second<<min(s.failures-1, 5), 30*time.Second)
}

// noteGoal forgets the attempts to replicate from a former primary, or from before this replica was
// asked to acknowledge. They must delay nothing, because commits may wait for it.
func (s *steps) noteGoal(primary string, wanted bool) {
	if s.last == Follow && (primary != s.primary || wanted && !s.wanted) {
		s.last, s.failures = nothing, 0
	}
	s.primary, s.wanted = primary, wanted
}

func (s *steps) ended(now time.Duration, step Step, failed bool) {
	switch {
	case step.isMinor() && failed:
		s.nextMinor = now + minorPause
	case step.isMinor():
		s.nextMinor = now + CheckEvery/2
	case failed:
		s.last, s.endedAt, s.failures = step, now, s.failures+1
	default:
		s.last, s.endedAt, s.failures = step, now, 0
	}
}

func (e StepEnded) apply(m *Machine, now time.Duration) {
	if e.Step == Follow {
		Compared{m.replica.comparison.running, e.Outcome}.apply(m, now)
	}
	m.refusal.stepEnded(now, e)
	m.noteStepForRebuild(now, e)
	m.replacement.stepEnded(now, e)
	if !e.Step.isMinor() {
		m.followerWait.notInForce = e.Step == AddStandby && e.Cause == NotInForce && m.replacement.began == 0
	}
	if e.Cause == NotLogged { // no heartbeat may have run while there was no standby
		m.noteUnlogged(now)
	}
	// A wait that is set may take effect at any moment, so no back-off may delay its removal.
	m.steps.ended(now, e.Step, e.Err != nil && !(e.Step == AddStandby && e.Cause == NotInForce))
	switch failed := e.Err != nil && e.Cause != Cancelled; {
	case e.Step.isMinor(): // its problem stays in the status
		if failed {
			m.emit(LogFailure{})
		}
	case !failed || e.Stopped:
		m.steps.failed, m.steps.notSetUp = "", false
	case e.Err.Error() != m.steps.failed:
		m.steps.failed, m.steps.notSetUp = e.Err.Error(), e.Cause == NotSetUp
		m.emit(LogFailure{})
	}
}

func (RoleLaneFreed) apply(m *Machine, _ time.Duration) {
	m.server.outdated = m.server.begun
	m.resumeUpkeep()
}

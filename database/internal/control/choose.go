package control

import (
	"cmp"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// stepHistory is what the machine remembers of the steps in the role lane.
type stepHistory struct {
	last        Step          // the newest that has ended, apart from the minor ones
	endedAt     time.Duration // of that step
	failures    int           // in a row
	nextMinorAt time.Duration // the earliest start of a minor step

	// What replication was to achieve when the role lane was last free.
	primary           string
	shouldAcknowledge bool

	activity  string // what is being done, or why nothing is
	lastError string // of the last step
	notSetUp  bool   // that error says that db init is missing
}

// minorPause is how long minor steps pause after one has failed.
const minorPause = 5 * time.Second

func (e Decide) apply(m *Machine, now time.Duration) {
	if m.needsFirstHeartbeat() {
		m.emit(HeartbeatNow{})
	}
	m.scheduleUpkeep(now)
	m.scheduleRehearsal(now)
	m.clients.Tick(now, m.isOpenForClients())
	m.scheduleVerification(now)
	if !e.RoleLaneFree || m.server.checkNumber <= m.server.lastOutdatedCheck {
		return
	}
	own := m.collectFacts(now)
	m.recordBreach(now)
	m.endRejoinIfDone()
	m.considerFailover(now)
	m.steps.resetBackoffOnNewGoal(m.ledger.Data.Primary, m.ShouldAcknowledge())
	m.shortenFollowBackoff(now)
	m.considerRebuild(now)
	step, why := m.chooseStep(now, own)
	if m.steps.lastError != "" && m.lastErrorIsResolved(now, step) {
		m.steps.lastError, m.steps.notSetUp = "", false
	}
	m.replica.followEnablesAcks = step == Follow && m.acknowledgesAfterFollow(now)
	m.replica.comparison.runningEpoch = m.ledger.Data.Epoch
	if left := m.WaitsForStandby(now); left > 0 {
		m.emit(SetTimer{AloneAfterTimer, left + time.Millisecond})
	}
	if m.standby.silentSince != 0 {
		m.setTimerForLimit(AloneAfterTimer, now-m.standby.silentSince, m.AloneAfter)
	}
	m.notifyIfFactsChanged(now)
	m.steps.activity = cmp.Or(why, m.steps.activity)
	// The result of a step that has just ended may not be visible yet.
	hasJustEnded := step == m.steps.last && now < m.steps.endedAt+CheckEvery
	if step == noStep || hasJustEnded {
		step, why = m.chooseMinorStep(now, own)
	}
	if step == Rebuild {
		m.beginRebuild()
	}
	if step != noStep {
		m.emit(RunStep{step, why})
	}
}

// lastErrorIsResolved reports whether the server now does what the failed step was for, because it
// has recovered by itself or an operator has helped. No later step may come that would clear the
// error.
func (m *Machine) lastErrorIsResolved(now time.Duration, next Step) bool {
	switch s := m.server; {
	case !s.Up || m.Errant() != nil: // only a Follow proves that errant transactions are gone
		return false
	case m.steps.last == Start:
		return true
	case next != noStep || m.steps.isBackingOff(now) || s.Unsure != "":
		return false
	case s.Writable:
		return m.isPromotedForLease()
	}
	return m.server.Connected && m.server.Applying && m.server.Source == m.Primary().Address
}

// chooseStep returns the next step, and its reason. The first match wins, and demotions come first.
func (m *Machine) chooseStep(now time.Duration, own proof.Facts) (Step, string) {
	g, s, promoted, backingOff := m.ledger, m.server, m.isPromotedForLease(), m.steps.isBackingOff(now)
	writable := s.Up && s.Writable
	takesWrites := promoted && s.Writable
	mayDrop := takesWrites && m.steps.last != DropStandby && (g.Data.Standby != "" || m.isSeekingStandby())
	distrustMustWait := backingOff && m.steps.last == Distrust
	switch {
	case g.Data.Primary == "" && g.CutOff:
		return noStep, "solevip won't promote or demote this server until the cluster has a quorum"
	case g.Data.Primary == "":
		return noStep, "no primary has been chosen yet; on the node that has the data, run solevip db init " + m.Group
	case g.Data.IsDetached() && (m.StaysDetached() || !writable):
		return m.chooseWhileDetached()
	case writable && !promoted && m.Adopts():
		return noStep, "chosen as the primary by db init, and waiting for the lease"
	case writable && !promoted:
		return MakeReadOnly, "the server is writable, but this node doesn't have the lease"
	case writable && own.Lacks != "":
		return MakeReadOnly, own.Lacks
	case writable && m.standby.mayLackWrites && g.Failsafe:
		return MakeReadOnly, g.Data.Standby + " may be missing writes, and can't be removed as the synchronous standby without a quorum"
	case m.mustReportGap() && (promoted || !g.isPrimary()) && !distrustMustWait:
		return Distrust, m.trust.missedWrites
	case s.stop.Ordered && !writable: // a primary that is handing over still needs its standby managed
		return noStep, s.stop.String()
	case s.Recovery != "":
		return noStep, "the server is left as it is during its recovery from a backup"
	case m.mustRestart(now):
		return Restart, s.Logins.Problem().Text
	case s.LockedOut:
		return noStep, "the server is left as it is until solevip can log in"
	case m.failover.why != "" && !takesWrites && !m.role.steppedDown:
		return noStep, "failing over to " + g.Data.Standby + ", because " + m.failover.why
	case m.rebuildMayBegin():
		return Rebuild, "rebuilding, because " + string(m.whyNeedsRebuild())
	case backingOff && !mayDrop: // no other failure delays a drop
		return noStep, ""
	case m.isLeftToOperator(now) && !m.comparesInMaintenance():
		return noStep, "solevip doesn't manage this server during maintenance"
	case m.whyNeedsRebuild() == rewindInterrupted:
		return noStep, "the server can't start until it is rebuilt"
	case !s.Up:
		return m.chooseWhileDown(now)
	case promoted:
		return m.chooseAsPrimary(now, own)
	case g.isPrimary():
		return noStep, "this node was the last primary, and will be promoted again once it has the lease"
	}
	return m.chooseAsReplica(now)
}

// isLeftToOperator reports whether a maintenance forbids changing this server.
func (m *Machine) isLeftToOperator(now time.Duration) bool {
	isRunningPrimary := m.server.Up && m.isPromotedForLease()
	isRejoining := now < m.rejoin.managedUntil
	return m.ledger.Maintenance && !isRunningPrimary && !m.mustTakeNewName() && !isRejoining
}

// chooseWhileDetached returns the step for a detached database. It only stops the primary's commits
// from waiting, because an ordinary replica would never acknowledge them.
func (m *Machine) chooseWhileDetached() (Step, string) {
	m.replacement, m.followerWait = replacementState{}, FollowerWait{}
	if m.ledger.isPrimary() && m.server.Up && m.server.Waits {
		return DisableSync, "the database is detached, so commits must not wait for a standby"
	}
	return noStep, "detached, so solevip doesn't manage the server"
}

// chooseMinorStep returns the step that runs when no other is due.
func (m *Machine) chooseMinorStep(now time.Duration, own proof.Facts) (Step, string) {
	g, s := m.ledger, m.server
	fixable := dbstate.FirstProblem(s.State, func(p dbstate.Problem) bool { return p.Fixable })
	upgrade := dbstate.FirstProblem(s.State, func(p dbstate.Problem) bool { return p.Code == problem.PackageWaits })
	unmanaged := s.stop.Ordered || g.Data.Primary == "" || g.Data.IsDetached()
	switch {
	case upgrade != "" && now >= m.steps.nextMinorAt: // in any role, because that server serves nobody
		return Fix, upgrade
	case now < m.steps.nextMinorAt || !s.Up || unmanaged:
		return noStep, ""
	case s.Replay.Refused: // also during a maintenance, because solevip's own setting is the cause
		return Fix, "replay was started by hand, and has stopped at the block of administrators' writes"
	case m.copyIsUnregistered(own) && !g.CutOff:
		return RegisterCopy, "this data directory is not registered in the ledger yet"
	case m.isSeekingStandby() && m.remainingFollowerWait(now) > 0 && own.Breaks == "":
		// A fix would delay the standby.
	case fixable != "" && !g.Maintenance && g.Data.Trusts(g.Self, s.Copy) && !m.leavesReplayPaused(now):
		return Fix, fixable
	case m.shouldRestartForSlots(now):
		return RestartForSlots, "the server reads the copy of a replication slot only when it starts"
	}
	return noStep, ""
}

// isBackingOff reports whether the pause after a failed step still lasts.
func (s *stepHistory) isBackingOff(now time.Duration) bool {
	return s.failures > 0 && now < s.endedAt+min(time.Second<<min(s.failures-1, 5), 30*time.Second)
}

// resetBackoffOnNewGoal forgets the failed attempts to replicate when the primary has changed, or
// when this replica is newly asked to acknowledge. They must delay nothing, because commits may
// wait for it.
func (s *stepHistory) resetBackoffOnNewGoal(primary string, shouldAcknowledge bool) {
	if s.last == Follow && (primary != s.primary || shouldAcknowledge && !s.shouldAcknowledge) {
		s.last, s.failures = noStep, 0
	}
	s.primary, s.shouldAcknowledge = primary, shouldAcknowledge
}

// recordResult takes the end of a step. A minor step only sets the pause before the next minor one.
func (s *stepHistory) recordResult(now time.Duration, step Step, failed bool) {
	switch {
	case step.isMinor() && failed:
		s.nextMinorAt = now + minorPause
	case step.isMinor():
		s.nextMinorAt = now + CheckEvery/2
	case failed:
		s.last, s.endedAt, s.failures = step, now, s.failures+1
	default:
		s.last, s.endedAt, s.failures = step, now, 0
	}
}

func (e StepEnded) apply(m *Machine, now time.Duration) {
	awaitsDelay := false
	if e.Step == Follow {
		Compared{m.replica.comparison.runningEpoch, e.Outcome}.apply(m, now)
		awaitsDelay = m.recordDelayedFollow(e.Outcome)
	}
	m.refusal.recordRestart(now, e)
	m.recordStepForRebuild(now, e)
	m.replacement.recordStep(now, e)
	settingIsLate := e.Step == AddStandby && e.Cause == NotInForce
	if !e.Step.isMinor() {
		m.followerWait.settingIsLate = settingIsLate && m.replacement.beganAt == 0
	}
	if e.Cause == NotLogged { // no heartbeat may have run while there was no standby
		m.recordUnloggedWrite()
	}
	// A wait that is set may take effect at any moment, so no back-off may delay its removal.
	m.steps.recordResult(now, e.Step, e.Err != nil && !settingIsLate)
	switch failed := e.Err != nil && e.Cause != Cancelled && !awaitsDelay; {
	case e.Step.isMinor(): // its problem stays in the status
		if failed {
			m.emit(LogFailure{})
		}
	case !failed || e.Stopped:
		m.steps.lastError, m.steps.notSetUp = "", false
	case e.Err.Error() != m.steps.lastError:
		m.steps.lastError, m.steps.notSetUp = e.Err.Error(), e.Cause == NotSetUp
		m.emit(LogFailure{})
	}
}

func (RoleLaneFreed) apply(m *Machine, _ time.Duration) {
	m.server.lastOutdatedCheck = m.server.lastBegunCheck
	m.resumeUpkeep()
}

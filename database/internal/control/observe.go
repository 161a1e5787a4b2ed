package control

import (
	"cmp"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// observation is what the checks have found.
type observation struct {
	dbstate.State     // of the newest check
	stop              dbstate.Stop
	killCommand       string
	replication       proof.Replication
	slots             *proof.SlotReport // of the last check that read them
	needsRestartSince time.Duration     // for the copy of a slot

	checkBeganAt, checkedAt time.Duration // the start and the end of the newest check
	ledgerSerial            uint64        // of the ledger's record when it began

	// Checks are numbered as they begin.
	checkNumber       uint64 // of the newest check that has ended
	lastBegunCheck    uint64
	lastOutdatedCheck uint64 // the checks up to this one began before the last role change ended

	downSince time.Duration
	lastUp    dbstate.State // the last check that got a response; zero once the process was gone
	copyID    string        // the last one that a check found
}

// differsForDaemon reports whether the daemon must learn at once of a change since an earlier
// check.
func (o observation) differsForDaemon(was observation) bool {
	serverChanged := o.RunID != was.RunID || o.Up != was.Up || o.Writable != was.Writable || o.stop != was.stop
	return was.checkedAt == 0 || serverChanged
}

func (CheckBegan) apply(m *Machine, now time.Duration) {
	m.server.lastBegunCheck++
	m.emit(Observe{m.server.lastBegunCheck, now, m.ledger})
}

// IsReplica reports whether the check must also read the heartbeats of a server in this state.
func (o Observe) IsReplica(s dbstate.State) bool {
	return s.Up && !s.Writable && o.ledger.Data.Primary != "" && !o.ledger.isPrimary() && !o.ledger.Data.IsDetached()
}

// Primary returns the primary's report from before the check.
func (o Observe) Primary() proof.Side { return o.ledger.serverOf(o.ledger.Data.Primary) }

func (e Observed) apply(m *Machine, now time.Duration) {
	if e.checkNumber > m.server.checkNumber { // a slow check may be overtaken
		was, offered, deferred := m.server, m.failover.why, m.deferral.active
		m.recordCheck(now, e)
		if m.server.differsForDaemon(was) || m.failover.why != offered || m.deferral.active != deferred {
			m.emit(Notify{})
		}
	}
	m.notifyIfFactsChanged(now)
}

// recordCheck brings every part of the machine up to date with the result of a check.
func (m *Machine) recordCheck(now time.Duration, e Observed) {
	s := m.upkeep.Observe(now, e.State, m.ledger.buildExpect().Members)
	s.Problems = m.ledger.withoutAcceptedDelay(s)
	if e.IsReplica(s) {
		s.Lag = e.ledger.estimateLag(s, e.Reading)
		s.Problems = append(m.compareTables(s), s.Problems...)
	}
	s.Problems = slices.Concat(m.updateFindings(s), m.describeDifference(), s.Problems)
	s.Problems = prepareProblems(s, m.Group)
	o := &m.server
	o.State, o.stop, o.killCommand = s, e.Stop, e.KillCommand
	o.replication = e.ledger.measureReplication(s, e.Reading)
	o.checkNumber, o.checkBeganAt, o.checkedAt, o.ledgerSerial = e.checkNumber, e.beganAt, now, e.ledger.Data.Serial
	o.copyID = cmp.Or(s.Copy, o.copyID)
	o.recordSlots(now, e)

	m.replica.recordReading(now, s, e.Reading)
	m.refusal.recordLogins(now, s.Logins, m.ledger)
	m.updateBacklog(now)
	m.recordProgress(now, s)
	m.updateTrust(now, s)
	m.updateComparison()
	m.updateHeartbeatState(now, s)
	m.standby.commitWait.recordCheck(now, s, m.heartbeat.runningFor(now))
	if s.Up && m.steps.last == Start { // no back-off may keep a server waiting that has started after all
		m.steps.failures = 0
	}
	trackDuration(&o.downSince, now, !s.Up)
	if m.onlyMissesChecks(now) { // safe, because a promotion reads the run ID again
		o.RunID = o.lastUp.RunID
	}
	m.recordBreach(now)
	m.considerFailover(now)
}

// recordProgress records whether the server has committed, received or replayed anything since the
// last check that got a response.
func (m *Machine) recordProgress(now time.Duration, s dbstate.State) {
	was := m.server.lastUp
	commitsChanged := s.Commits != "" && was.Commits != "" && s.Commits != was.Commits
	switch {
	case !s.Up && s.Process == dbstate.ProcessGone:
		s = dbstate.State{}
	case !s.Up:
		return
	case s.Writable && was.Writable && commitsChanged:
		m.stall.recordCommit(now)
	case !s.Writable && was.Up && (s.Position != was.Position || s.Received != was.Received):
		m.replica.advancedAt = now
	}
	m.server.lastUp = s
}

// onlyMissesChecks reports whether a server that doesn't respond may still be the one that just did.
func (m *Machine) onlyMissesChecks(now time.Duration) bool {
	return !m.server.Up && !m.server.stop.Ordered && m.server.lastUp.Up && now-m.server.downSince < m.Tolerance()
}

// prepareProblems returns a server's problems with the commands for its group, and with a full disk
// in place of one that is nearly full. It leaves the driver's own list as it is.
func prepareProblems(s dbstate.State, group string) (out []dbstate.Problem) {
	for _, p := range s.Problems {
		if p.Code != problem.DiskLow || s.FullDisk == "" {
			out = append(out, dbstate.ForGroup(p, group))
		}
	}
	if s.FullDisk != "" {
		out = append(out, dbstate.Problem{Code: problem.DiskFull, Text: "the disk of " + s.FullDisk + " is full", Remedy: proof.MakeRoom, Warns: true})
	}
	return out
}

// State returns what the newest check found.
func (m *Machine) State() dbstate.State { return m.server.State }

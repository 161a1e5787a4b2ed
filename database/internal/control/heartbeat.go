package control

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/syncset"
	"github.com/solevip/solevip/database/proof"
)

// SlowHeartbeat is how long a heartbeat may take before the machine asks what it waits for.
const SlowHeartbeat = proof.Fresh - proof.Every

// untilRetested is [heartbeatState.logOffUntil] before another heartbeat has begun.
const untilRetested = time.Duration(math.MaxInt64)

// heartbeatState is what the primary knows of its heartbeats.
type heartbeatState struct {
	committed      arbiter.Heartbeat // the newest that succeeded
	position       string            // its place in the log
	committedAt    time.Duration
	runID          string        // of the server that committed it; "" once that was down
	unacknowledged bool          // since then a commit has waited for the standby in vain
	lastOutcome    Outcome       // of the newest attempt
	logOffUntil    time.Duration // how long the log counts as off, after a test write was missing from it

	beganAt time.Duration // of the running one; 0 without one
	running struct {
		epoch uint64
		runID string
		proof syncset.Proof
	}
}

func (h *heartbeatState) isFresh(now time.Duration) bool {
	return h.committedAt != 0 && now-h.committedAt <= proof.Fresh
}

// failsLocally reports whether the newest heartbeat failed because the server itself couldn't
// commit it.
func (h *heartbeatState) failsLocally() bool {
	hasOtherCause := slices.Contains([]Cause{Unconfirmed, NotLogged, LoginRefused}, h.lastOutcome.Cause)
	return h.lastOutcome.Err != nil && !hasOtherCause
}

func (h *heartbeatState) runningFor(now time.Duration) time.Duration {
	if h.beganAt == 0 {
		return 0
	}
	return now - h.beganAt
}

// needsFirstHeartbeat reports whether this primary has yet to try a heartbeat in its epoch.
func (m *Machine) needsFirstHeartbeat() bool {
	h := &m.heartbeat
	return m.isActivePrimary() && h.committed.Epoch != m.role.epoch && h.beganAt == 0 && h.lastOutcome.Err == nil
}

// Heartbeat returns the number of the newest committed heartbeat, and whether another is running.
func (m *Machine) Heartbeat() (number uint64, running bool) {
	return m.heartbeat.committed.Number, m.heartbeat.beganAt != 0
}

// SameServer reports whether a server committed the newest heartbeat, and has run since.
func (m *Machine) SameServer(s dbstate.State) bool {
	return m.heartbeat.runID != "" && m.heartbeat.runID == s.RunID
}

func (e HeartbeatDue) apply(m *Machine, now time.Duration) {
	h, s := &m.heartbeat, m.server.State
	if !s.Up && s.Process == dbstate.ProcessRuns && !s.Hangs { // it may be too busy for a check, and still commit
		s = m.server.lastUp
	}
	// While nobody acknowledges, a heartbeat is only one more commit that waits. But it shows whether
	// the log is still off. And while the standby may be dropped, it shows whose fault the silence is.
	wouldWait := (s.Waits || m.Never) && len(s.Answering) == 0
	showsFault := m.ledger.Data.Standby != "" && (!m.Never || h.failsLocally() || s.FullDisk != "")
	needed := h.logOffUntil == untilRetested || showsFault
	switch {
	case !m.isActivePrimary() || !s.Writable || e.Stopped || m.Rejection() != "":
	case !wouldWait || needed:
		h.beganAt, h.running.epoch, h.running.runID = now, m.ledger.Epoch, s.RunID
		h.running.proof = m.upkeep.Acks.BeginHeartbeat(now)
		h.logOffUntil = min(h.logOffUntil, now+SlowHeartbeat) // one that is not logged ends at once
		m.emit(CommitHeartbeat{})
	case !m.SameServer(s): // no standby acknowledges a server with older data
		m.emit(VerifyData{})
	}
}

func (e HeartbeatEnded) apply(m *Machine, now time.Duration) {
	h := &m.heartbeat
	if e.Err != nil && e.Cause != Cancelled && h.lastOutcome.Err == nil {
		m.emit(LogFailure{})
	}
	switch h.beganAt, h.lastOutcome = 0, e.Outcome; {
	case e.Cause == Cancelled: // the server is being demoted
		h.lastOutcome = Outcome{}
	case e.Err == nil:
		h.committed = arbiter.Heartbeat{Data: e.Row.Data, Epoch: h.running.epoch, Number: e.Row.Number}
		h.position, h.committedAt, h.runID, h.unacknowledged = e.Position, now, h.running.runID, false
		m.stall.recordCommit(now)
		m.upkeep.Acks.Proved(h.running.proof)
		m.emit(SetTimer{HeartbeatTimer, proof.Fresh + time.Millisecond})
	case e.Cause == Unconfirmed:
		h.unacknowledged = true
	case e.Cause == NotLogged:
		m.recordUnloggedWrite()
		m.emit(CheckNow{})
	}
	m.notifyIfFactsChanged(now)
}

// recordUnloggedWrite takes a test write that is missing from the log. Clients' writes may then be
// missing too.
func (m *Machine) recordUnloggedWrite() {
	m.heartbeat.logOffUntil = untilRetested
	m.recordMissedWrites("commits are missing from the primary's replication log")
}

// CompareRow returns the row that the next heartbeat continues. If the server's row is older than the
// newest heartbeat, it also says how: an administrator may have loaded a dump, or dropped the table.
// That is harmless only on the [Machine.SameServer]. Otherwise older data were put in its place.
func (m *Machine) CompareRow(row dbstate.Heartbeat) (last dbstate.Heartbeat, older string) {
	g := m.ledger
	if m.heartbeat.committed.Epoch == g.Epoch {
		g.Heartbeat = m.heartbeat.committed
	}
	if older = g.whyRowIsOutdated(row); older != "" {
		row = dbstate.Heartbeat{Data: g.Heartbeat.Data, Number: g.Heartbeat.Number}
	}
	return row, older
}

// updateHeartbeatState applies a check of the server to what is known of the heartbeats.
func (m *Machine) updateHeartbeatState(now time.Duration, s dbstate.State) {
	h := &m.heartbeat
	// Is a late heartbeat the standby's fault? A lock or a queue may stand behind a commit that waits
	// for the standby; then no commit ends.
	switch on := s.Stall.On; {
	case !s.Waits:
		h.unacknowledged = false
	case h.runningFor(now) <= SlowHeartbeat && !h.failsLocally():
	case on == dbstate.OnStandby:
		h.unacknowledged = true
	case on == dbstate.OnStorage || now-m.stall.lastCommitAt <= SlowHeartbeat:
		h.unacknowledged = false
	case on != dbstate.OnUnknown || s.Waiting > 0:
		h.unacknowledged = s.Waiting > 0
	}
	if !s.Up && m.server.downSince != 0 { // more than one missed check; a snapshot has the same run ID
		h.runID = ""
	}
	if m.ledger.Data.IsDetached() { // the operator may now change the data
		h.committed = arbiter.Heartbeat{}
	}
	if m.server.stop.Ordered && m.ledger.isPrimary() {
		h.committed.Last = true
	}
}

// WhyNoHeartbeat explains a heartbeat that doesn't commit.
func (m *Machine) WhyNoHeartbeat() error {
	if detail := m.server.Stall.Detail; detail != "" {
		return errors.New("commits are blocked: " + detail)
	}
	if err := m.heartbeat.lastOutcome.Err; err != nil {
		return fmt.Errorf("the heartbeat write failed: %w", err)
	}
	return errors.New("the heartbeat write does not commit")
}

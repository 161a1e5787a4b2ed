package control

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/internal/syncset"
	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/proof"
)

// SlowHeartbeat is how long a heartbeat may take before the machine asks what it waits for.
const SlowHeartbeat = proof.Fresh - proof.Every

// untilRetested is [heartbeat.logOffUntil] before another heartbeat has begun.
const untilRetested = time.Duration(math.MaxInt64)

// heartbeat is what the primary knows of its heartbeats.
type heartbeat struct {
	committed      arbiter.Heartbeat // the newest that succeeded
	position       string            // its place in the log
	at             time.Duration     // when it ended
	incarnation    string            // of the server that committed it; "" once that was down
	unacknowledged bool              // since then a commit has waited for the standby in vain
	last           Outcome           // of the newest attempt
	logOffUntil    time.Duration     // how long the log counts as off, after a test write was missing from it

	began   time.Duration // of the running one; 0 without one
	running struct {
		epoch       uint64
		incarnation string
		proof       syncset.Proof
	}
}

func (h *heartbeat) fresh(now time.Duration) bool { return h.at != 0 && now-h.at <= proof.Fresh }

// fails reports whether the server itself could not commit the newest heartbeat.
func (h *heartbeat) fails() bool {
	return h.last.Err != nil && !slices.Contains([]Cause{Unconfirmed, NotLogged, LoginRefused}, h.last.Cause)
}

func (h *heartbeat) runningFor(now time.Duration) time.Duration {
	if h.began == 0 {
		return 0
	}
	return now - h.began
}

// Heartbeat returns the number of the newest committed heartbeat, and whether another is running.
func (m *Machine) Heartbeat() (number uint64, running bool) {
	return m.heartbeat.committed.Number, m.heartbeat.began != 0
}

// SameServer reports whether a server committed the newest heartbeat, and has run since.
func (m *Machine) SameServer(s dbstate.State) bool {
	return m.heartbeat.incarnation != "" && m.heartbeat.incarnation == s.Life
}

func (e HeartbeatDue) apply(m *Machine, now time.Duration) {
	h, s := &m.heartbeat, m.server.State
	if !s.Up && s.Process == dbstate.ProcessRuns && !s.Hangs { // it may be too busy for a check, and still commit
		s = m.server.lastUp
	}
	// While nobody acknowledges, a heartbeat is only one more commit that waits. But it shows whether
	// the log is still off. And while the standby may be dropped, it shows whose fault the silence is.
	wouldWait := (s.Waits || m.Never) && len(s.Answering) == 0
	needed := h.logOffUntil == untilRetested || m.ledger.Data.Partner != "" && (!m.Never || h.fails() || s.FullDisk != "")
	switch {
	case !m.writes() || !s.Writable || e.Stopped || m.Rejection() != "":
	case !wouldWait || needed:
		h.began, h.running.epoch, h.running.incarnation = now, m.ledger.Epoch, s.Life
		h.running.proof = m.upkeep.Acks.BeginHeartbeat(now)
		h.logOffUntil = min(h.logOffUntil, now+SlowHeartbeat) // one that is not logged ends at once
		m.emit(CommitHeartbeat{})
	case !m.SameServer(s): // no standby acknowledges a server with older data
		m.emit(VerifyData{})
	}
}

func (e HeartbeatEnded) apply(m *Machine, now time.Duration) {
	h := &m.heartbeat
	if e.Err != nil && e.Cause != Cancelled && h.last.Err == nil {
		m.emit(LogFailure{})
	}
	switch h.began, h.last = 0, e.Outcome; {
	case e.Cause == Cancelled: // the server is being demoted
		h.last = Outcome{}
	case e.Err == nil:
		h.committed = arbiter.Heartbeat{Data: e.Row.Data, Epoch: h.running.epoch, Number: e.Row.Number}
		h.position, h.at, h.incarnation, h.unacknowledged = e.Position, now, h.running.incarnation, false
		m.stall.noteCommit(now)
		m.upkeep.Acks.Proved(h.running.proof)
		m.emit(SetTimer{HeartbeatTimer, proof.Fresh + time.Millisecond})
	case e.Cause == Unconfirmed:
		h.unacknowledged = true
	case e.Cause == NotLogged:
		m.noteUnlogged(now)
		m.emit(CheckNow{})
	}
	m.announce(now)
}

// noteUnlogged records a test write that is missing from the log: clients' writes may be missing too.
func (m *Machine) noteUnlogged(now time.Duration) {
	m.heartbeat.logOffUntil = untilRetested
	m.noteMissed("commits are missing from the primary's replication log")
}

// CompareRow returns the row that the next heartbeat continues. If the server's row is older than the
// newest heartbeat, it also says how: an administrator may have loaded a dump, or dropped the table.
// That is harmless only on the [Machine.SameServer]. Otherwise older data were put in its place.
func (m *Machine) CompareRow(row dbstate.Heartbeat) (last dbstate.Heartbeat, older string) {
	g := m.ledger
	if m.heartbeat.committed.Epoch == g.Epoch {
		g.Heartbeat = m.heartbeat.committed
	}
	if older = g.lacksHeartbeat(row); older != "" {
		row = dbstate.Heartbeat{Data: g.Heartbeat.Data, Number: g.Heartbeat.Number}
	}
	return row, older
}

func (m *Machine) noteHeartbeat(now time.Duration, s dbstate.State) {
	h := &m.heartbeat
	// Is a late heartbeat the standby's fault? A lock or a queue may stand behind a commit that waits
	// for the standby; then no commit ends.
	switch on := s.Stall.On; {
	case !s.Waits:
		h.unacknowledged = false
	case h.runningFor(now) <= SlowHeartbeat && !h.fails():
	case on == dbstate.OnPartner:
		h.unacknowledged = true
	case on == dbstate.OnStorage || now-m.stall.lastCommit <= SlowHeartbeat:
		h.unacknowledged = false
	case on != dbstate.OnUnknown || s.Waiting > 0:
		h.unacknowledged = s.Waiting > 0
	}
	if !s.Up && m.server.downSince != 0 { // more than one missed check; a snapshot has the same incarnation
		h.incarnation = ""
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
	if err := m.heartbeat.last.Err; err != nil {
		return fmt.Errorf("the heartbeat write failed: %w", err)
	}
	return errors.New("the heartbeat write does not commit")
}

package control

import (
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/hold"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// stallCause is why a primary's heartbeat doesn't commit.
type stallCause int

const (
	noStall        stallCause = iota // also where nothing is known
	stalledByLock                    // this and the next two cause no failover
	stalledByQueue                   // of clients' work
	stalledByStandby
	stalledByStorage // from here on another server does better
	stalledByServer
	heartbeatsFail
	staysReadOnly
	serverUnresponsive
	serverDown
)

// isLocal reports whether the cause lies in this node's storage or server.
func (c stallCause) isLocal() bool { return c >= stalledByStorage }

// problemCode returns the code under which the stall is reported. It is "" where another problem
// reports the cause.
func (c stallCause) problemCode() problem.Code {
	switch c {
	case stalledByLock, stalledByQueue:
		return problem.WritesHeldUp
	case stalledByStorage, stalledByServer, heartbeatsFail:
		return problem.WritesHang
	}
	return ""
}

func (c stallCause) String() string {
	return [...]string{
		"", "the heartbeat write is waiting for a lock", "the heartbeat write is queued behind client transactions", "the heartbeat write is waiting for the synchronous standby",
		"database commits are waiting for storage", "commits hang in the database server", "heartbeat writes to the database fail",
		"the database server doesn't become writable", "the database server is not responding", "the database server is down",
	}[c]
}

// findStallCause explains a check of the primary. The order matters: a wait that is no fault of
// this node excuses a full disk, and a heartbeat that timed out.
func findStallCause(s dbstate.State, heartbeat time.Duration, failing bool) stallCause {
	switch on, late := s.Stall.On, heartbeat > SlowHeartbeat || failing; {
	case !s.Up && (s.Process == dbstate.ProcessGone || s.Exiting):
		return serverDown
	case !s.Up && s.Process == dbstate.ProcessRuns:
		return serverUnresponsive
	case !s.Up:
		return noStall
	case !s.Writable:
		return staysReadOnly
	case on == dbstate.OnLock:
		return stalledByLock
	case on == dbstate.OnStandby:
		return stalledByStandby
	case late && (on == dbstate.OnStorage || s.FullDisk != ""):
		return stalledByStorage
	case on == dbstate.OnQueue:
		return stalledByQueue
	case failing:
		return heartbeatsFail
	case late && on == dbstate.OnServer:
		return stalledByServer
	}
	return noStall
}

// stallState measures for how long, and why, no commit has ended on the primary.
type stallState struct {
	cause      stallCause
	since      time.Duration // when any cause began
	localSince time.Duration // when a local one did
	updatedAt  time.Duration

	lastCommitAt       time.Duration
	diskExhausted      bool          // only heartbeats commit, so they don't count
	standbySeesCommits bool          // it receives them from a server that responds to no check
	unseenUntil        time.Duration // until when such a server may have committed unseen
	cutOffAt           time.Duration // when the ledger was last unreachable
}

func (e DiskTested) apply(m *Machine, _ time.Duration) { m.stall.diskExhausted = e.Exhausted }

// WritesOnFullDisk reports whether the keeper must look for clients' commits between two heartbeats.
// A heartbeat needs no new block, so it may commit on a disk on which every client's write fails.
func (m *Machine) WritesOnFullDisk() bool { return m.isActivePrimary() && m.server.FullDisk != "" }

func (v *stallState) recordCommit(now time.Duration) {
	if !v.diskExhausted {
		v.lastCommitAt = now
	}
}

// hasRecentCommit reports whether a commit has ended a moment ago.
func (v *stallState) hasRecentCommit(now time.Duration) bool {
	return v.lastCommitAt != 0 && now-v.lastCommitAt <= proof.Fresh
}

// localDuration is how long no commit has ended because of this node's storage or server.
func (v *stallState) localDuration(now time.Duration) time.Duration {
	if !v.cause.isLocal() || v.standbySeesCommits && v.cause == serverUnresponsive {
		return 0
	}
	return now - max(v.localSince, v.lastCommitAt)
}

// updateStall finds the present cause of a stall, on a server that is the primary or is being
// promoted.
func (m *Machine) updateStall(now time.Duration) {
	g, s, v := m.ledger, m.server.State, &m.stall
	shouldServe := g.isPrimary() && (m.role.epoch != 0 || m.In(Promotion))
	if !shouldServe || m.server.stop.Ordered || m.In(Restarting) {
		v.cause, v.localSince, v.since = noStall, 0, 0
		return
	}
	if now-m.server.checkedAt > maxCheckAge { // a check can hang on the server's disk
		s = dbstate.State{Process: dbstate.ProcessRuns}
	}
	if g.CutOff {
		v.cutOffAt = now
	}
	if s.LockedOut { // the server has responded, so an earlier stall is over
		v.localSince = 0
	}
	// The standby may see commits end on a server that is too busy for checks. Its report lags a little.
	standby, _ := g.findMember(g.Data.Standby)
	mayBeBusy := !s.Up && !s.Hangs
	if mayBeBusy && m.role.epoch != 0 && g.standbyCannotSeeCommits(v.standbySeesCommits) {
		v.unseenUntil = now - CheckEvery
	}
	v.standbySeesCommits = mayBeBusy && standby.Alive && g.serverOf(standby.Node).Fed
	if v.standbySeesCommits {
		v.lastCommitAt = max(v.lastCommitAt, now-proof.Standstill-proof.Every/2)
	}
	exhausted := v.diskExhausted && s.FullDisk != ""
	if exhausted && m.heartbeat.isFresh(now) { // a heartbeat that commits waits for nothing
		s.Stall = dbstate.Stall{}
	}
	cause := findStallCause(s, m.heartbeat.runningFor(now), m.heartbeat.failsLocally() || exhausted)
	v.recordCause(now, m.server.checkBeganAt, cause)
}

// recordCause takes the current cause. An unknown one neither begins nor ends a stall.
func (v *stallState) recordCause(now, checkBegan time.Duration, c stallCause) {
	if now-v.updatedAt > maxCheckAge { // this process was suspended, and saw nothing meanwhile
		v.localSince, v.since = 0, 0
	}
	v.cause, v.updatedAt = c, now
	if c == serverUnresponsive && v.localSince == 0 { // the check has already waited
		v.localSince = max(checkBegan, now-CheckEvery)
	}
	if c != noStall || v.hasRecentCommit(now) {
		trackDuration(&v.localSince, now, c.isLocal())
	}
	trackDuration(&v.since, now, c != noStall)
}

// standbyCannotSeeCommits reports whether the standby is unable to say that commits have stopped.
// It is away, or it saw commits until its link broke.
func (g ledgerView) standbyCannotSeeCommits(sawCommits bool) bool {
	m, hasStandby := g.findMember(g.Data.Standby)
	p := g.serverOf(m.Node)
	isAway := !m.Alive || p.Reports && !p.Up
	return hasStandby && (isAway || sawCommits && !p.Receiving)
}

// describeStall says what the primary's heartbeat waits for.
func (m *Machine) describeStall(now time.Duration) (problem.Code, string) {
	c := m.stall.cause
	if m.heartbeat.isFresh(now) && !m.stall.diskExhausted || c.problemCode() == "" {
		return "", ""
	}
	code, text := c.problemCode(), c.String()
	if c.isLocal() && m.stall.hasRecentCommit(now) {
		code, text = problem.WritesHeldUp, "the heartbeat write is slow; client commits still succeed"
	}
	if detail := m.server.Stall.Detail; detail != "" {
		text += " (" + detail + ")"
	}
	return code, text
}

// stallProblems reports a stall that has outlasted the tolerance.
func (m *Machine) stallProblems(now time.Duration) []dbstate.Problem {
	code, text := m.describeStall(now)
	switch s := m.server; {
	case s.stop.Ordered || m.failover.why != "":
		return nil
	case !s.Up && s.Process == dbstate.ProcessRuns && now-s.downSince >= m.Tolerance():
		p := dbstate.Problem{
			Code: problem.ServerSilent, Text: "the database server is running but not responding; solevip doesn't kill it", Warns: true,
			Remedy: "read the server's log: the server may be recovering, upgrading its data, or overloaded",
		}
		if s.killCommand != "" {
			p.Remedy, p.Command = p.Remedy+". If it hangs, kill it, and solevip starts it again", s.killCommand
		}
		return []dbstate.Problem{p}
	case code == "" || m.stall.since == 0 || now-m.stall.since < m.Tolerance():
		return nil
	case code == problem.WritesHeldUp:
		return []dbstate.Problem{{Code: code, Text: text, Remedy: "this causes no failover; wait, or terminate the blocking session", Warns: true}}
	}
	return []dbstate.Problem{{Code: code, Text: text, Remedy: "no standby can take over, so repair the disk or the server there", Warns: true}}
}

// A commit waits this many times alone_after for a standby that is receiving: at a trickle, and at all.
const trickleFactor, transferFactor = 10, 100

// standbyIsReceivingBacklog reports whether commits wait only because the standby is receiving a
// backlog. It doesn't count as silent then.
func (m *Machine) standbyIsReceivingBacklog(now time.Duration) bool {
	t, waited := m.replies.Transfer, m.replies.Owed
	inTime := min(waited, now-t.FastAt) < trickleFactor*m.AloneAfter && waited < transferFactor*m.AloneAfter
	return m.ledger.hasStandby() && t.Runs(now) && (inTime || m.Never) && !m.hasHeldRepliesTooLong(now)
}

// hasHeldRepliesTooLong reports whether all clients have been held for alone_after during a
// transfer, as after a cancel. The standby then counts as silent, even if it acknowledges earlier
// commits.
func (m *Machine) hasHeldRepliesTooLong(now time.Duration) bool {
	return m.replies.Held && m.replies.Transfer.Runs(now) && now-m.replies.HeldAt >= max(m.AloneAfter, hold.Pause)
}

// StreamToStandby returns the standby's connection among those of all members, or zero. The only
// other member may connect from another of its addresses.
func (m *Machine) StreamToStandby(all []dbstate.Stream) dbstate.Stream {
	standby, hasStandby := m.ledger.findMember(m.ledger.Data.Standby)
	isOnlyOne := len(all) == 1 && len(m.ledger.Members) == 2
	for _, s := range all {
		if hasStandby && (s.To.Addr() == standby.Address.Addr().Unmap().WithZone("") || isOnlyOne) {
			return s
		}
	}
	return dbstate.Stream{}
}

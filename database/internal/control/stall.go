package control

import (
	"time"

	"github.com/solevip/solevip/database/internal/hold"
	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/proof"
	"github.com/solevip/solevip/internal/problem"
)

// stallCause is why a primary's heartbeat doesn't commit.
type stallCause int

const (
	noStall     stallCause = iota // also where nothing is known
	behindLock                    // this and the next two cause no failover
	behindQueue                   // of clients' work
	behindStandby
	onStorage // from here on another server does better
	onServer
	heartbeatsFail
	staysReadOnly
	unresponsive
	dead
)

// isLocal reports whether the cause lies in this node's storage or server.
func (c stallCause) isLocal() bool { return c >= onStorage }

// code is "" where another problem reports the cause.
func (c stallCause) code() problem.Code {
	switch c {
	case behindLock, behindQueue:
		return problem.WritesHeldUp
	case onStorage, onServer, heartbeatsFail:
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

// causeOf explains a check of the primary. The order matters: a wait that is no fault of this node
// excuses a full disk, and a heartbeat that timed out.
func causeOf(s dbstate.State, heartbeat time.Duration, failing bool) stallCause {
	switch on, late := s.Stall.On, heartbeat > SlowHeartbeat || failing; {
	case !s.Up && (s.Process == dbstate.ProcessGone || s.Exiting):
		return dead
	case !s.Up && s.Process == dbstate.ProcessRuns:
		return unresponsive
	case !s.Up:
		return noStall
	case !s.Writable:
		return staysReadOnly
	case on == dbstate.OnLock:
		return behindLock
	case on == dbstate.OnPartner:
		return behindStandby
	case late && (on == dbstate.OnStorage || s.FullDisk != ""):
		return onStorage
	case on == dbstate.OnQueue:
		return behindQueue
	case failing:
		return heartbeatsFail
	case late && on == dbstate.OnServer:
		return onServer
	}
	return noStall
}

// stall measures for how long, and why, no commit has ended on the primary.
type stall struct {
	cause      stallCause
	since      time.Duration // when any cause began
	localSince time.Duration // when a local one did
	updated    time.Duration

	lastCommit    time.Duration
	diskExhausted bool          // only heartbeats commit, so they don't count
	witnessed     bool          // the standby receives commits from a server that responds to no check
	unwitnessed   time.Duration // until when such a server may have committed unseen
	cutOff        time.Duration // when the ledger was last unreachable
}

func (e DiskTested) apply(m *Machine, _ time.Duration) { m.stall.diskExhausted = e.Exhausted }

// WritesOnFullDisk reports whether the keeper must look for clients' commits between two heartbeats.
// A heartbeat needs no new block, so it may commit on a disk on which every client's write fails.
func (m *Machine) WritesOnFullDisk() bool { return m.writes() && m.server.FullDisk != "" }

func (v *stall) noteCommit(now time.Duration) {
	if !v.diskExhausted {
		v.lastCommit = now
	}
}

// commitsEnd reports whether a commit has ended a moment ago.
func (v *stall) commitsEnd(now time.Duration) bool {
	return v.lastCommit != 0 && now-v.lastCommit <= proof.Fresh
}

// duration is how long no commit has ended because of this node's storage or server.
func (v *stall) duration(now time.Duration) time.Duration {
	if !v.cause.isLocal() || v.witnessed && v.cause == unresponsive {
		return 0
	}
	return now - max(v.localSince, v.lastCommit)
}

func (m *Machine) noteStall(now time.Duration) {
	g, s, v := m.ledger, m.server.State, &m.stall
	if !g.isPrimary() || m.role.epoch == 0 && !m.In(Promotion) || m.server.stop.Ordered || m.In(Restarting) {
		v.cause, v.localSince, v.since = noStall, 0, 0
		return
	}
	if now-m.server.at > checkOverdue { // a check can hang on the server's disk
		s = dbstate.State{Process: dbstate.ProcessRuns}
	}
	if g.CutOff {
		v.cutOff = now
	}
	if s.LockedOut { // the server has responded, so an earlier stall is over
		v.localSince = 0
	}
	// The standby may see commits end on a server that is too busy for checks. Its report lags a little.
	standby, _ := g.member(g.Data.Partner)
	if !s.Up && !s.Hangs && m.role.epoch != 0 && g.witnessFails(v.witnessed) {
		v.unwitnessed = now - CheckEvery
	}
	if v.witnessed = !s.Up && !s.Hangs && standby.Alive && g.side(standby.Node).Fed; v.witnessed {
		v.lastCommit = max(v.lastCommit, now-proof.Standstill-proof.Every/2)
	}
	exhausted := v.diskExhausted && s.FullDisk != ""
	if exhausted && m.heartbeat.fresh(now) { // a heartbeat that commits waits for nothing
		s.Stall = dbstate.Stall{}
	}
	v.note(now, m.server.began, causeOf(s, m.heartbeat.runningFor(now), m.heartbeat.fails() || exhausted))
}

// note takes the current cause. An unknown one neither begins nor ends a stall.
func (v *stall) note(now, checkBegan time.Duration, c stallCause) {
	if now-v.updated > checkOverdue { // this process was suspended, and saw nothing meanwhile
		v.localSince, v.since = 0, 0
	}
	v.cause, v.updated = c, now
	if c == unresponsive && v.localSince == 0 { // the check has already waited
		v.localSince = max(checkBegan, now-CheckEvery)
	}
	if c != noStall || v.commitsEnd(now) {
		since(&v.localSince, now, c.isLocal())
	}
	since(&v.since, now, c != noStall)
}

// witnessFails reports whether the standby can't say that commits have stopped: it is away, or it
// received them until its link broke.
func (g Standing) witnessFails(witnessed bool) bool {
	m, paired := g.member(g.Data.Partner)
	p := g.side(m.Node)
	return paired && (!m.Alive || p.Reports && !p.Up || witnessed && !p.Receiving)
}

// describeStall says what the primary's heartbeat waits for.
func (m *Machine) describeStall(now time.Duration) (problem.Code, string) {
	c := m.stall.cause
	if m.heartbeat.fresh(now) && !m.stall.diskExhausted || c.code() == "" {
		return "", ""
	}
	code, text := c.code(), c.String()
	if c.isLocal() && m.stall.commitsEnd(now) {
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

// standbyReceives reports whether commits wait only because the standby is receiving a backlog. It
// doesn't count as silent then.
func (m *Machine) standbyReceives(now time.Duration) bool {
	t, waited := m.replies.Transfer, m.replies.Owed
	inTime := min(waited, now-t.FastAt) < trickleFactor*m.AloneAfter && waited < transferFactor*m.AloneAfter
	return m.ledger.hasStandby() && t.Runs(now) && (inTime || m.Never) && !m.holdsTooLong(now)
}

// holdsTooLong reports whether all clients have been held for alone_after during a transfer, as after a
// cancel. The standby then counts as silent, even if it acknowledges earlier commits.
func (m *Machine) holdsTooLong(now time.Duration) bool {
	return m.replies.Held && m.replies.Transfer.Runs(now) && now-m.replies.HeldAt >= max(m.AloneAfter, hold.Pause)
}

// StreamToStandby returns the standby's connection among those of all members, or zero. The only
// other member may connect from another of its addresses.
func (m *Machine) StreamToStandby(all []dbstate.Stream) dbstate.Stream {
	standby, paired := m.ledger.member(m.ledger.Data.Partner)
	for _, s := range all {
		if paired && (s.To.Addr() == standby.Address.Addr().Unmap().WithZone("") || len(all) == 1 && len(m.ledger.Members) == 2) {
			return s
		}
	}
	return dbstate.Stream{}
}

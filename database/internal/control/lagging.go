package control

import (
	"errors"
	"time"

	"github.com/solevip/solevip/internal/db/proof"
)

// Which server serves when the primary restarts, and the standby lags?
//
// Both have every acknowledged commit, so the one that is ready first should. The standby replays
// whether or not it has the group, but the primary starts only with it. So the group stays with the
// primary, or goes back to it, for as long as the standby lags. Then failover.go applies as usual.
//
// The standby keeps the group while the primary's node is away or unfit, and for [deferralPause] after
// that node has failed its turn.

const (
	// LagLimit is how long one transaction's replay may take until the standby counts as lagging.
	LagLimit = proof.MaxLag * proof.Every

	deferralPause = time.Minute
	deferralText  = "replay is far behind, so the last primary can serve sooner"
)

// ErrStandbyLags refuses the switchover that precedes a stop, since the stop may be part of a restart.
var ErrStandbyLags = errors.New("the standby is far behind, and takes over only if it catches up before this server is back")

// hasBacklog also counts heartbeats, because a replay process that hangs may look idle.
func (m *Machine) hasBacklog() bool {
	return m.server.Replay.Pending || m.replica.Received > m.replica.Applied.Number
}

// noteBacklog must precede [Machine.noteProgress]. A missed check is no sign of progress.
func (m *Machine) noteBacklog(now time.Duration) {
	if s, primary := m.server, m.ledger.side(m.ledger.Data.Writer); s.Up {
		since(&m.replica.stuckSince, now, m.hasBacklog() && s.Position == s.lastUp.Position)
		since(&m.replica.orphanedSince, now, !s.Connected && primary.Reports && !primary.Up)
	}
}

// mustUnblock reports whether a session or a pause keeps this standby from catching up during an outage.
func (m *Machine) mustUnblock(now time.Duration) bool {
	s, orphaned := m.server, m.replica.orphanedSince
	return m.ledger.isStandby() && m.lags() && (s.Unsure != "" || s.Replay.Blocked != "") && orphaned != 0 && now-orphaned >= m.Tolerance()
}

// lags reports whether the last check found a backlog that would delay this replica's promotion.
func (m *Machine) lags() bool {
	s, r := m.server, m.replica
	behind := func(limit time.Duration) bool {
		return m.ledger.Heartbeat.Number > r.Applied.Number+uint64(limit/proof.Every)
	}
	switch {
	case !m.hasBacklog():
		return false
	case r.blockedAt != 0 && s.at-r.blockedAt < LagLimit: // as in [proof.Side.CatchesUp]
		return !s.Replay.SmallBacklog && behind(proof.CatchUpTime)
	}
	return behind(LagLimit) || r.stuckSince != 0 && s.at-r.stuckSince >= LagLimit-CheckEvery
}

func (g Standing) standbyLags() bool { return g.side(g.Data.Partner).Lagging }

// standbyReplays also covers a standby whose daemon has not watched it for long enough to report lag.
func (g Standing) standbyReplays() bool {
	s := g.side(g.Data.Partner)
	return s.Lagging || s.Received > s.Applied && s.ReplayBlocked == ""
}

// deferral says that this standby leaves the group to the last primary.
type deferral struct {
	on        bool
	freeSince time.Duration // when this node ceased to hold the group
	taken     bool          // the last primary has claimed it since
	notBefore time.Duration
}

func (m *Machine) considerDeferral(now time.Duration) {
	g, d := m.ledger, &m.deferral
	primary, _ := g.member(g.Data.Writer)
	switch {
	case !g.isStandby():
		*d = deferral{}
	case !m.lags() || !primary.Alive || primary.Unfit != "":
		*d = deferral{notBefore: d.notBefore}
	case !d.on: // a daemon that has just started reports no facts, and knows of no fault yet
		d.on = m.In(Replay) && now >= d.notBefore && g.side(primary.Node).Reports
	case g.Taken:
		d.taken = true
	case d.taken || since(&d.freeSince, now, g.Epoch == 0) >= StandbyTurn:
		*d = deferral{notBefore: now + deferralPause}
	}
}

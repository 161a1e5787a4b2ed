package control

import (
	"errors"
	"time"

	"github.com/solevip/solevip/database/proof"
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

// updateBacklog records since when replay is stuck, and since when the primary is down. It must
// precede [Machine.recordProgress]. A missed check is no sign of progress.
func (m *Machine) updateBacklog(now time.Duration) {
	if s, primary := m.server, m.ledger.serverOf(m.ledger.Data.Primary); s.Up {
		trackDuration(&m.replica.stuckSince, now, m.hasBacklog() && s.Position == s.lastUp.Position)
		trackDuration(&m.replica.primaryDownSince, now, !s.Connected && primary.Reports && !primary.Up)
	}
}

// mustUnblockReplay reports whether a session or a pause keeps this standby from catching up while
// the primary is down.
func (m *Machine) mustUnblockReplay(now time.Duration) bool {
	s, downSince := m.server, m.replica.primaryDownSince
	mayBeBlocked := s.Unsure != "" || s.Replay.Blocked != ""
	outageLasts := downSince != 0 && now-downSince >= m.Tolerance()
	return m.ledger.isStandby() && m.isLagging() && mayBeBlocked && outageLasts
}

// isLagging reports whether the last check found a backlog that would delay this replica's
// promotion.
func (m *Machine) isLagging() bool {
	s, r := m.server, m.replica
	behind := func(limit time.Duration) bool {
		return m.ledger.Heartbeat.Number > r.Applied.Number+uint64(limit/proof.Every)
	}
	switch {
	case !m.hasBacklog():
		return false
	case isRecent(r.blockedAt, s.checkedAt, LagLimit): // as in [proof.Side.CatchesUp]
		return !s.Replay.SmallBacklog && behind(proof.CatchUpTime)
	}
	return behind(LagLimit) || r.stuckSince != 0 && s.checkedAt-r.stuckSince >= LagLimit-CheckEvery
}

func (g ledgerView) standbyIsLagging() bool { return g.serverOf(g.Data.Standby).Lagging }

// standbyIsReplaying reports whether the standby is working through a backlog. Unlike
// [ledgerView.standbyIsLagging], it doesn't need the standby's daemon to have watched that for long.
func (g ledgerView) standbyIsReplaying() bool {
	s := g.serverOf(g.Data.Standby)
	return s.Lagging || s.Received > s.Applied && s.ReplayBlocked == ""
}

// deferralState says whether this lagging standby leaves the group to the last primary.
type deferralState struct {
	active         bool
	freeSince      time.Duration // when this node ceased to hold the group
	takenByPrimary bool          // the last primary has claimed it since
	notBefore      time.Duration // the earliest start of another deferral
}

func (m *Machine) considerDeferral(now time.Duration) {
	g, d := m.ledger, &m.deferral
	primary, _ := g.findMember(g.Data.Primary)
	switch {
	case !g.isStandby():
		*d = deferralState{}
	case !m.isLagging() || !primary.Alive || primary.Ineligible != "":
		*d = deferralState{notBefore: d.notBefore}
	case !d.active: // a daemon that has just started reports no facts, and knows of no fault yet
		d.active = m.In(Replay) && now >= d.notBefore && g.serverOf(primary.Node).Reports
	case g.Taken:
		d.takenByPrimary = true
	case d.takenByPrimary || trackDuration(&d.freeSince, now, g.Epoch == 0) >= StandbyTurn:
		*d = deferralState{notBefore: now + deferralPause}
	}
}

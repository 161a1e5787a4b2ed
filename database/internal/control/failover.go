package control

import (
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
)

// What happens when the primary's server dies, while its node and daemon live?
//
//  1. The end of the process triggers a check at once.
//  2. If the standby is complete and has little to replay, [Machine.mustFailOver] decides at once.
//  3. [Machine.Fault] then makes this node unfit. The daemon demotes the server, which kills what is
//     left of it. It takes the VIP down and releases the group, so no node is fenced.
//  4. The standby's daemon takes the group. Its keeper applies the received log, has the ledger
//     record the promotion, and makes the server writable. Then the VIP comes up there.
//  5. The old server stays down until the ledger names the next primary ([Machine.chooseWhileDown]).
//     It then starts as a replica, and discards the commits that nobody acknowledged.
//
// Without a ready standby, the server is restarted in place, and promoted again. A standby that is
// only behind takes over if it catches up first, or the restart fails (lagging.go). One that may lack
// writes is never offered the group. If the standby doesn't take the group within [StandbyTurn],
// this node claims it again. Maintenance prevents the restart, and delays the failover by the
// tolerance. Without a quorum nothing is promoted, and a server that has a standby stays down.
//
// A server that only stalls or doesn't respond gets down_after first, and stays during maintenance.
// Waiting for a lock, or behind clients' work on a disk with room, causes no failover.
//
// The death of the whole node is handled by package claim: step 4 then follows a fence.

const (
	// StandbyTurn is how long a free group is left to the standby.
	StandbyTurn = 10 * time.Second
	// LeastTolerance is the shortest [Machine.Tolerance].
	LeastTolerance = 10 * time.Second
	// ShutdownLimit replaces down_after during an orderly shutdown, which takes a large server
	// minutes. A failover would kill it, and its unit has already tried a switchover.
	ShutdownLimit = 5 * time.Minute
	// lateReportGrace is how long the primary waits for a standby whose report may only be late.
	lateReportGrace = 3 * time.Second
)

// LoginRefusedText begins the messages about a server that rejects solevip's account.
const LoginRefusedText = "solevip can't log in to the database server"

// Tolerance replaces down_after where no standby is ready to do better: for a primary that starts or
// whose standby is behind, a replica that misses checks, a test of the disks, and warnings.
func (c Config) Tolerance() time.Duration { return max(c.DownAfter, LeastTolerance) }

// failoverState is what the last primary remembers of leaving the group to its standby.
type failoverState struct {
	groupOffer
	unusedTurns int // how often a standby that seemed able has not taken over

	// unrecoveredFault is the fault of its storage or server for which this node gave up the
	// primary role. The node is ineligible until its server can write again.
	unrecoveredFault string
	hungHeartbeat    dbstate.Heartbeat // the one that didn't commit then
}

// groupOffer says that this node leaves the group to its standby. The zero value says that it
// doesn't.
type groupOffer struct {
	why            string        // "" while this node may have the group
	decided        bool          // it decided that while it held the group, so its server is killed
	orderly        bool          // the server is demoted in order instead: see login_refusal.go
	freeSince      time.Duration // when this node ceased to hold the group
	takenByStandby bool          // the standby has claimed the group since
	turnExpired    bool          // the standby has had its turn
}

// A tick must not notify: the daemon sends it from the loop that takes the notifications.
func (Tick) apply(m *Machine, now time.Duration) { m.considerFailover(now) }

func (m *Machine) considerFailover(now time.Duration) {
	m.updateStall(now)
	m.considerDeferral(now)
	g, f := m.ledger, &m.failover
	if m.role.epoch != 0 && f.why == "" || m.hasRecovered() {
		f.unrecoveredFault = ""
	}
	switch {
	case !g.hasStandby() || m.server.checkedAt == 0 || m.server.stop.Ordered:
		f.groupOffer, f.unusedTurns = groupOffer{}, 0
	case g.Epoch == 0:
		m.giveStandbyItsTurn(now)
	case f.decided:
	case m.mustHandOver(now):
		f.groupOffer, m.refusal.offeredAt = groupOffer{why: refusalText, decided: true, orderly: true}, now
	case !m.mustFailOver(now):
		f.groupOffer = groupOffer{}
		m.setTimerForLimit(DownAfterTimer, m.stall.localDuration(now), m.DownAfter)
	default:
		c := m.stall.cause
		f.groupOffer = groupOffer{why: c.String(), decided: true}
		if c == stalledByStorage || c == stalledByServer || c == heartbeatsFail {
			f.unrecoveredFault = f.why
			newest := max(g.Heartbeat.Number, m.heartbeat.committed.Number)
			f.hungHeartbeat = dbstate.Heartbeat{Data: g.Heartbeat.Data, Number: newest + 1}
		}
	}
}

// mustFailOver reports whether the standby is known to do better than this primary. Each turn that
// the standby did not use doubles the limit, so that a slow start can finish.
func (m *Machine) mustFailOver(now time.Duration) bool {
	g, c := m.ledger, m.stall.cause
	limit := m.Tolerance()
	if m.role.epoch != 0 && g.standbyCanServeSoon() {
		limit = m.DownAfter
	}
	tooLong := m.stall.localDuration(now) >= limit<<min(m.failover.unusedTurns, 10)
	needsDeadServer := g.Maintenance || g.CutOff
	wasJustCutOff := isRecent(m.stall.cutOffAt, now, m.DownAfter)
	mayHaveCommitted := isRecent(m.stall.unseenUntil, now, m.DownAfter)
	switch {
	case !c.isLocal() || m.standbyMayLackWrites() || needsDeadServer && c != serverDown:
		return false
	case c != serverDown && wasJustCutOff:
		return false // after a snapshot of all disks, the ledger's may thaw before this one
	case c == serverDown && m.role.epoch != 0 && !g.Maintenance && g.standbyCanServeSoon():
		return true
	case c == serverUnresponsive && mayHaveCommitted:
		return false
	case c == serverUnresponsive && !m.server.lastUp.Up && g.standbyIsReplaying():
		return false // it is starting
	case c == serverDown || c == serverUnresponsive:
		return tooLong && g.standbyCanServeAfterReplay()
	}
	return tooLong && g.standbyCanServeSoon()
}

// FailsOver reports whether this holder has decided to leave the group to its standby.
func (m *Machine) FailsOver() bool { return m.failover.decided && !m.HandsOver() }

// giveStandbyItsTurn leaves a group that this node doesn't hold to the standby, for [StandbyTurn].
// A last primary whose server is down does so too, because its recovery may take long.
func (m *Machine) giveStandbyItsTurn(now time.Duration) {
	g, f := m.ledger, &m.failover
	canTakeOver := g.standbyCanServeAfterReplay() && !m.standbyMayLackWrites()
	if g.standbyIsLagging() && f.unrecoveredFault == "" && m.server.FullDisk == "" {
		f.groupOffer = groupOffer{}
		return
	}
	if f.why == "" && !f.turnExpired && !m.server.Up && canTakeOver {
		f.why = serverDown.String()
	}
	waited := trackDuration(&f.freeSince, now, f.why != "")
	f.takenByStandby = f.why != "" && (f.takenByStandby || g.Taken)
	switch {
	case f.why == "":
	case !canTakeOver && (!f.decided || waited >= lateReportGrace):
		f.groupOffer = groupOffer{}
	case !g.Taken && (f.takenByStandby || waited >= StandbyTurn):
		f.groupOffer = groupOffer{turnExpired: true}
		f.unusedTurns++
	}
}

// chooseWhileDown starts a server once its role is certain. As the primary it keeps the commits that
// no replica acknowledged, and then couldn't follow the standby. As a replica it discards them.
// A switchover leaves no such commits, and the next primary's commits wait for this start.
func (m *Machine) chooseWhileDown(now time.Duration) (Step, string) {
	g, promoted := m.ledger, m.isPromotedForLease()
	standby := g.serverOf(g.Data.Standby)
	startHasFailed := m.steps.last == Start && m.steps.failures > 0
	standbyReportsDown := g.standbyMayTakeOver() && !standby.Up && standby.Reports
	switch {
	case (!promoted || g.CutOff) && g.hasStandby() && !m.role.steppedDown:
		return noStep, "the server will be started once the next primary is known"
	case m.server.Process == dbstate.ProcessRuns && !startHasFailed:
		return noStep, "waiting for the server, which is running but not responding"
	case promoted && standbyReportsDown && now-m.server.downSince < lateReportGrace:
		return noStep, "the server will be restarted unless " + g.Data.Standby + " becomes ready to take over"
	}
	return Start, "the database server is down, so solevip starts it"
}

// hasRecovered reports whether the server has room, and has applied another primary's heartbeat.
func (m *Machine) hasRecovered() bool {
	applied, hung := m.replica.Applied, m.failover.hungHeartbeat
	appliedNewer := applied.Number > 0 && (applied.Data != hung.Data || applied.Number > hung.Number)
	return m.server.Up && m.server.FullDisk == "" && appliedNewer
}

// Fault says why this node should not have the group, or "". A [Tick] must precede it.
func (m *Machine) Fault(now time.Duration) string {
	g, s, promoted := m.ledger, m.server, m.role.epoch != 0
	primary, _ := g.findMember(g.Data.Primary)
	// Only a claim starts this server, and only a start shows whether the right data were put back.
	mustStart := s.Recovery == "" && !s.Up && !promoted && g.hasStandby() && now-s.downSince >= m.Tolerance()
	// A stop counts before the ledger is read, because its first record may start a claim.
	stoppedWithoutLedger := g.CutOff && s.stop.Ordered && !promoted
	anotherNodeServes := primary.Node != g.Self && primary.Alive && g.Holds
	switch {
	case s.checkedAt == 0 || g.Data.IsDetached() || g.Data.Primary == "" && !stoppedWithoutLedger:
		return ""
	case m.Rejection() != "" && !mustStart:
		return m.Rejection()
	case s.stop.Ordered:
		return m.faultWhileStopped(now)
	case s.LockedOut && !promoted && s.Logins.Result >= dbstate.Refuses:
		return refusalText
	case s.LockedOut && !promoted:
		return LoginRefusedText
	case m.failover.why != "":
		return m.failover.why
	case m.deferral.active:
		return deferralText
	case m.failover.unrecoveredFault != "" && anotherNodeServes:
		return "the node gave up the primary role because " + m.failover.unrecoveredFault +
			", and has not recovered yet"
	case s.Up || promoted || m.onlyMissesChecks(now):
		return ""
	case primary.Node == g.Self && (g.hasStandby() || m.In(Promotion)):
		return ""
	}
	return serverDown.String()
}

// faultWhileStopped lets a server that an operator stops finish its shutdown. While the standby
// lags, it also waits whether a start follows.
func (m *Machine) faultWhileStopped(now time.Duration) string {
	standby, hasStandby := m.ledger.findMember(m.ledger.Data.Standby)
	mayRestart := m.ledger.standbyIsLagging() && (m.server.Up || now-m.server.downSince < m.Tolerance())
	switch hasSuccessor := hasStandby && standby.Alive && standby.RunID == m.ledger.Data.RunID; {
	case m.role.epoch == 0 || hasSuccessor && m.server.stop.Done && !mayRestart:
		return "the database server was stopped"
	case m.server.stop.Done && m.anyMemberWasRestored():
		return "the database server was stopped, and a backup was restored"
	case hasSuccessor && !m.server.Up && now-m.server.downSince >= max(ShutdownLimit, m.DownAfter):
		return serverDown.String()
	}
	return ""
}

// WouldFailOver reports whether this primary would leave the group to a ready standby. Without a
// quorum it can't know whether there is one. A [Tick] must precede it.
func (m *Machine) WouldFailOver(now time.Duration) bool {
	fails := m.server.stop.Done || m.stall.cause == serverDown || m.stall.localDuration(now) >= m.Tolerance()
	return fails && m.ledger.hasIntactStandby() && !m.ledger.Maintenance && !m.standbyMayLackWrites()
}

// standbyMayTakeOver reports whether the ledger would let the standby take the group, and the
// standby would ask for it.
func (g ledgerView) standbyMayTakeOver() bool {
	m, hasStandby := g.findMember(g.Data.Standby)
	return hasStandby && m.Alive && m.RunID == g.Data.RunID && m.Ineligible == "" && g.serverOf(m.Node).Trusted
}

// standbyCanServeAfterReplay reports whether the standby could take writes once it has replayed its
// backlog, however long that takes. A daemon that has just started reports no facts.
func (g ledgerView) standbyCanServeAfterReplay() bool {
	p := g.serverOf(g.Data.Standby)
	healthy := p.Up && p.Breaks == "" && p.FullDisk == "" && !p.Stopped
	return g.standbyMayTakeOver() && (!p.Reports || healthy)
}

// standbyCanServeSoon reports whether the standby could take writes soon after a failover begins.
// Its replay may be blocked, because a promotion ends that.
func (g ledgerView) standbyCanServeSoon() bool {
	catchesUp := g.serverOf(g.Data.Standby).CatchesUp(g.Heartbeat.Number)
	return g.standbyCanServeAtOnce() || g.standbyCanServeAfterReplay() && catchesUp
}

// standbyCanServeAtOnce reports whether the standby keeps up with the primary, and so could take
// writes within moments.
func (g ledgerView) standbyCanServeAtOnce() bool {
	p := g.serverOf(g.Data.Standby)
	keepsUp := p.Applying && !p.Lagging && g.Heartbeat.Number <= p.Applied+proof.MaxLag
	return g.standbyCanServeAfterReplay() && (!p.Reports || keepsUp)
}

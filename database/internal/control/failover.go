package control

import (
	"time"

	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/proof"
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
	// lateReport is how long the primary waits for a standby whose report may only be late.
	lateReport = 3 * time.Second
)

// LoginRefusedText begins the messages about a server that rejects solevip's account.
const LoginRefusedText = "solevip can't log in to the database server"

// Tolerance replaces down_after where no standby is ready to do better: for a primary that starts or
// whose standby is behind, a replica that misses checks, a test of the disks, and warnings.
func (c Config) Tolerance() time.Duration { return max(c.DownAfter, LeastTolerance) }

type failover struct {
	offer
	unusedTurns int // of a standby that seemed able

	// A primary that gave up because of its storage or server is unfit until it can write again.
	unrecovered string
	hung        dbstate.Heartbeat // the one that didn't commit
}

// offer says that this node leaves the group to its standby.
type offer struct {
	why       string        // "" while this node may have the group
	decided   bool          // while it held the group, so its server is killed
	orderly   bool          // it is demoted in order instead: see refusal.go
	freeSince time.Duration // when it ceased to hold the group
	taken     bool          // the standby has claimed the group since
	expired   bool          // the standby has had its turn
}

// A tick must not notify: the daemon sends it from the loop that takes the notifications.
func (Tick) apply(m *Machine, now time.Duration) { m.considerFailover(now) }

func (m *Machine) considerFailover(now time.Duration) {
	m.noteStall(now)
	m.considerDeferral(now)
	g, f := m.ledger, &m.failover
	if m.role.epoch != 0 && f.why == "" || m.hasRecovered() {
		f.unrecovered = ""
	}
	switch {
	case !g.hasStandby() || m.server.at == 0 || m.server.stop.Ordered:
		f.offer, f.unusedTurns = offer{}, 0
	case g.Epoch == 0:
		m.awaitStandby(now)
	case f.decided:
	case m.mustHandOver(now):
		f.offer, m.refusal.offeredAt = offer{why: refusalText, decided: true, orderly: true}, now
	case !m.mustFailOver(now):
		f.offer = offer{}
		m.wakeAtLimit(DownAfterTimer, m.stall.duration(now), m.DownAfter)
	default:
		c := m.stall.cause
		f.offer = offer{why: c.String(), decided: true}
		if c == onStorage || c == onServer || c == heartbeatsFail {
			f.unrecovered = f.why
			f.hung = dbstate.Heartbeat{Data: g.Heartbeat.Data, Number: max(g.Heartbeat.Number, m.heartbeat.committed.Number) + 1}
		}
	}
}

// mustFailOver reports whether the standby is known to do better than this primary. Each turn that
// the standby did not use doubles the limit, so that a slow start can finish.
func (m *Machine) mustFailOver(now time.Duration) bool {
	g, c := m.ledger, m.stall.cause
	limit := m.Tolerance()
	if m.role.epoch != 0 && g.standbyIsReady() {
		limit = m.DownAfter
	}
	tooLong := m.stall.duration(now) >= limit<<min(m.failover.unusedTurns, 10)
	switch {
	case !c.isLocal() || m.standbyMayLackWrites() || (g.Maintenance || g.CutOff) && c != dead:
		return false
	case c != dead && m.stall.cutOff != 0 && now-m.stall.cutOff < m.DownAfter:
		return false // after a snapshot of all disks, the ledger's may thaw before this one
	case c == dead && m.role.epoch != 0 && !g.Maintenance && g.standbyIsReady():
		return true
	case c == unresponsive && m.stall.unwitnessed != 0 && now-m.stall.unwitnessed < m.DownAfter:
		return false
	case c == unresponsive && !m.server.lastUp.Up && g.standbyReplays():
		return false // it is starting
	case c == dead || c == unresponsive:
		return tooLong && g.standbyIsAble()
	}
	return tooLong && g.standbyIsReady()
}

// FailsOver reports whether this holder has decided to leave the group to its standby.
func (m *Machine) FailsOver() bool { return m.failover.decided && !m.HandsOver() }

// awaitStandby gives the standby its turn at a group that this node doesn't hold. A last primary whose
// server is down waits too, because its recovery may take long.
func (m *Machine) awaitStandby(now time.Duration) {
	g, f := m.ledger, &m.failover
	able := g.standbyIsAble() && !m.standbyMayLackWrites()
	if g.standbyLags() && f.unrecovered == "" && m.server.FullDisk == "" {
		f.offer = offer{}
		return
	}
	if f.why == "" && !f.expired && !m.server.Up && able {
		f.why = dead.String()
	}
	waited := since(&f.freeSince, now, f.why != "")
	f.taken = f.why != "" && (f.taken || g.Taken)
	switch {
	case f.why == "":
	case !able && (!f.decided || waited >= lateReport):
		f.offer = offer{}
	case !g.Taken && (f.taken || waited >= StandbyTurn):
		f.offer = offer{expired: true}
		f.unusedTurns++
	}
}

// chooseWhileDown starts a server once its role is certain. As the primary it keeps the commits that
// no replica acknowledged, and then couldn't follow the standby. As a replica it discards them.
func (m *Machine) chooseWhileDown(now time.Duration) (Step, string) {
	g, serves := m.ledger, m.serves()
	switch standby := g.side(g.Data.Partner); {
	case (!serves || g.CutOff) && g.hasStandby():
		return nothing, "the server will be started once the next primary is known"
	case m.server.Process == dbstate.ProcessRuns && !(m.steps.last == Start && m.steps.failures > 0):
		return nothing, "waiting for the server, which is running but not responding"
	case serves && g.standbyIsEntitled() && !standby.Up && standby.Reports && now-m.server.downSince < lateReport:
		return nothing, "the server will be restarted unless " + g.Data.Partner + " becomes ready to take over"
	}
	return Start, "the database server is down, so solevip starts it"
}

// hasRecovered reports whether the server has room, and has applied another primary's heartbeat.
func (m *Machine) hasRecovered() bool {
	applied, hung := m.replica.Applied, m.failover.hung
	return m.server.Up && m.server.FullDisk == "" && applied.Number > 0 && (applied.Data != hung.Data || applied.Number > hung.Number)
}

// Fault says why this node should not have the group, or "". A [Tick] must precede it.
func (m *Machine) Fault(now time.Duration) string {
	g, s, promoted := m.ledger, m.server, m.role.epoch != 0
	primary, _ := g.member(g.Data.Writer)
	// Only a claim starts this server, and only a start shows whether the right data were put back.
	mustStart := s.Recovery == "" && !s.Up && !promoted && g.hasStandby() && now-s.downSince >= m.Tolerance()
	switch {
	case s.at == 0 || g.Data.IsDetached() || g.Data.Writer == "" && !(g.CutOff && s.stop.Ordered && !promoted):
		return "" // a stop counts before the ledger is read, because its first record may start a claim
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
	case m.deferral.on:
		return deferralText
	case m.failover.unrecovered != "" && primary.Node != g.Self && primary.Alive && g.Holds:
		return "the node gave up the primary role because " + m.failover.unrecovered + ", and has not recovered yet"
	case s.Up || promoted || m.onlyMissesChecks(now):
		return ""
	case primary.Node == g.Self && (g.hasStandby() || m.In(Promotion)):
		return ""
	}
	return dead.String()
}

// faultWhileStopped lets a server that an operator stops finish its shutdown. While the standby
// lags, it also waits whether a start follows.
func (m *Machine) faultWhileStopped(now time.Duration) string {
	standby, paired := m.ledger.member(m.ledger.Data.Partner)
	mayRestart := m.ledger.standbyLags() && (m.server.Up || now-m.server.downSince < m.Tolerance())
	switch succeeds := paired && standby.Alive && standby.Life == m.ledger.Data.Life; {
	case m.role.epoch == 0 || succeeds && m.server.stop.Done && !mayRestart:
		return "the database server was stopped"
	case m.server.stop.Done && m.anyRestored():
		return "the database server was stopped, and a backup was restored"
	case succeeds && !m.server.Up && now-m.server.downSince >= max(ShutdownLimit, m.DownAfter):
		return dead.String()
	}
	return ""
}

// WouldFailOver reports whether this primary would leave the group to a ready standby. Without a
// quorum it can't know whether there is one. A [Tick] must precede it.
func (m *Machine) WouldFailOver(now time.Duration) bool {
	fails := m.server.stop.Done || m.stall.cause == dead || m.stall.duration(now) >= m.Tolerance()
	return fails && m.ledger.hasIntactStandby() && !m.ledger.Maintenance && !m.standbyMayLackWrites()
}

// standbyIsEntitled reports whether the standby may take the group, and would ask for it.
func (g Standing) standbyIsEntitled() bool {
	m, paired := g.member(g.Data.Partner)
	return paired && m.Alive && m.Life == g.Data.Life && m.Unfit == "" && g.side(m.Node).Trusted
}

// standbyIsAble reports whether it could take writes after its replay. An older release reports no facts.
func (g Standing) standbyIsAble() bool {
	p := g.side(g.Data.Partner)
	return g.standbyIsEntitled() && (!p.Reports || p.Up && p.Breaks == "" && p.FullDisk == "" && !p.Stopped)
}

// standbyIsReady reports whether it could take writes soon after a failover begins.
func (g Standing) standbyIsReady() bool {
	return g.standbyKeepsUp() || g.standbyIsAble() && g.side(g.Data.Partner).CatchesUp(g.Heartbeat.Number)
}

// standbyKeepsUp reports whether it could take writes within moments.
func (g Standing) standbyKeepsUp() bool {
	p := g.side(g.Data.Partner)
	return g.standbyIsAble() && (!p.Reports || p.Applying && !p.Lagging && g.Heartbeat.Number <= p.Applied+proof.MaxLag)
}

package control

import (
	"cmp"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/hold"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// Served is what the other nodes must know of this server. Obstacle is why this node could not take
// the group from a silent primary, or "".
func (m *Machine) Served(now time.Duration, obstacle string, rebuilding bool) arbiter.Served {
	out := arbiter.Served{RunID: m.server.RunID, Copy: m.server.copyID, Committed: m.heartbeat.committed}
	if m.server.checkedAt == 0 {
		return out
	}
	f, replication := m.collectFacts(now), m.server.replication
	if now-m.server.checkedAt > maxCheckAge {
		replication = proof.Replication{Stale: true}
	}
	self, _ := m.ledger.findMember(m.ledger.Self)
	replication.Starting, replication.Rebuilding, replication.Port = m.In(Startup), rebuilding, self.Address.Port()
	f.Obstacle, f.Replication = arbiter.Brief(obstacle), &replication
	out.Facts, out.Gist = f.String(), f.Gist()
	return out
}

// notifyIfFactsChanged notifies the daemon of a change that the other nodes must learn of at once.
func (m *Machine) notifyIfFactsChanged(now time.Duration) {
	if gist := m.collectFacts(now).Gist(); m.server.checkedAt != 0 && gist != m.notifiedGist {
		m.notifiedGist = gist
		m.emit(Notify{})
	}
}

// collectFacts sums up the last check and the heartbeats, as this node reports them to the others.
func (m *Machine) collectFacts(now time.Duration) proof.Facts {
	s, missed := m.server, m.trust.missedWrites
	f := proof.Facts{
		Serial: s.ledgerSerial, Up: s.Up, Writable: s.Writable, Gap: missed != "", Lacks: m.Rejection(),
		FullDisk: arbiter.Brief(s.FullDisk), Stopped: s.stop.Ordered, Start: s.stop.Undo,
		Errant: m.Errant() != nil, OnlyCopy: m.mayBeOnlyCopy(), NotSetUp: m.steps.notSetUp, KnowsNominees: true,
		Restored: m.wasRestored(), Recovering: s.Recovery != "", AtTarget: s.Recovery == dbstate.Recovered,
		Refusals: m.switchovers.refusals, Refused: m.switchovers.lastRefusal, Backup: arbiter.Brief(s.Backup),
		LockedOut: s.LockedOut || s.Writable && m.heartbeat.lastOutcome.Cause == LoginRefused,
	}
	if f.Slots = s.slots; m.ledger.isPrimary() {
		f.Clients = m.clients.Report()
	}
	if m.MayDiffer {
		f.Doubts, f.Verification = m.verification.Doubts(), m.verification.Report(m.Verifies && !m.isDelayed())
	}
	f.DeadEnd, f.ClaimsRebuild = string(m.whyNeedsRebuild()), m.rebuild.claimed
	f.Logins, f.Leaving, f.Jobs = m.loginFacts(), m.In(Withdrawal), new(m.jobs)
	if !s.Up {
		f.NotFound = arbiter.Brief(dbstate.FirstProblem(s.State, func(p dbstate.Problem) bool { return p.Code == problem.ServerNotFound }))
		f.Runs, f.NewData = s.Process == dbstate.ProcessRuns, s.NewData
		return f
	}
	if i := slices.IndexFunc(s.Problems, func(p dbstate.Problem) bool { return p.Breaks }); i >= 0 {
		f.Breaks, f.BreaksCode = arbiter.Brief(s.Problems[i].Text), s.Problems[i].Code
	} else if missed != "" {
		f.Breaks, f.BreaksCode = arbiter.Brief(missed), problem.WritesLeftOut
	}
	f.Gap, f.Unsure = f.Gap || describeGap(s.State) != "", arbiter.Brief(s.Unsure)
	if now-s.checkedAt > maxCheckAge {
		f.Unsure = "the check of the database server is overdue"
	}
	if f.Rehearsal, _ = m.summarizeRehearsal(); m.ledger.isPrimary() {
		return m.addPrimaryFacts(now, f)
	}
	return m.addReplicaFacts(now, f)
}

// addPrimaryFacts adds the facts that only a primary reports.
func (m *Machine) addPrimaryFacts(now time.Duration, f proof.Facts) proof.Facts {
	h := &m.heartbeat
	f.Data, f.Applied, f.Position = h.committed.Data, h.committed.Number, h.position
	f.Waits, f.HasHeartbeat = m.server.Waits, h.isFresh(now) && h.committed.Epoch == m.ledger.Data.Epoch
	f.Unanswered = h.unacknowledged || m.hasHeldRepliesTooLong(now)
	timedOut := h.failsLocally() && m.stall.cause == stalledByLock
	if h.lastOutcome.Err != nil && !f.HasHeartbeat && !timedOut {
		f.Unsure = cmp.Or(f.Unsure, arbiter.Brief("the heartbeat write failed: "+h.lastOutcome.Err.Error()))
	}
	f.Tables, f.Spare, f.Nominee = m.server.Tables, m.replacement.spare, m.Nominee()
	f.NoRoomToSend = slices.ContainsFunc(m.server.Problems, func(p dbstate.Problem) bool { return p.Code == problem.CannotCopy })
	code, text := m.describeStall(now)
	f.HindranceCode, f.Hindrance = code, arbiter.Brief(text)
	// In failsafe mode replies can stay held for long. Commits then end only as clients give up.
	stuck := m.ledger.Failsafe && m.replies.Held
	clientsCommit := m.stall.hasRecentCommit(now) && m.stall.lastCommitAt > h.committedAt
	f.Committing = !f.HasHeartbeat && m.server.Writable && !stuck && clientsCommit
	f.Answered, f.ForeignReplica = m.identifyAcknowledgingReplica()
	if f.ForeignReplica == "" && m.standbyIsReceivingBacklog(now) {
		f.Answered, f.Unanswered, f.Sending = true, false, true
	}
	if f.Sending && !f.HasHeartbeat && code == "" {
		f.HindranceCode, f.Hindrance = problem.WritesHeldUp, hold.Narrowed.String()
	}
	return f
}

// identifyAcknowledgingReplica reports whether the standby acknowledges, and names another replica
// that does.
func (m *Machine) identifyAcknowledgingReplica() (standbyDoes bool, foreign string) {
	standby, hasStandby := m.ledger.findMember(m.ledger.Data.Standby)
	if !hasStandby {
		return false, ""
	}
	for _, at := range m.server.Answering {
		if at.Unmap() != standby.Address.Addr() {
			return false, at.String()
		}
	}
	return len(m.server.Answering) > 0, ""
}

// addReplicaFacts adds the facts that only a replica reports.
func (m *Machine) addReplicaFacts(now time.Duration, f proof.Facts) proof.Facts {
	s, r := m.server.State, &m.replica
	f.Data, f.Applied, f.Received = r.Applied.Data, r.Applied.Number, r.Received
	f.Receiving, f.Acknowledges, f.Applying = s.Connected, s.Acknowledges, s.Applying
	if f.Compared, f.Uncompared = r.comparison.passedEpoch, m.awaitsComparison(); f.Uncompared {
		f.Receiving = false
	}
	f.Advancing = r.isReplayAdvancing(m.server.checkedAt)
	f.Fed = s.Connected && r.advancedAt != 0 && now-r.advancedAt < proof.Standstill
	if r.Err != nil {
		f.Unsure = cmp.Or(f.Unsure, arbiter.Brief("the heartbeat row can't be read: "+r.Err.Error()))
	}
	f.ReplayBlocked, f.SmallBacklog = m.whyReplayIsBlocked(now, f), s.Replay.SmallBacklog
	if g := m.ledger; g.Data.Standby == g.Self {
		f.Check = 1 + uint64(m.server.checkedAt/(CheckEvery/2)) // rounded, as checks come in bursts
		if primary := g.serverOf(g.Data.Primary); !primary.Fresh || !primary.Writable {
			responded := m.server.checkedAt
			if f.Unsure != "" { // the check may have ended by a timeout
				responded = m.server.checkBeganAt
			}
			f.CheckAge = max(now-responded, 1)
		}
	}
	f.Lagging = m.isLagging()
	f.Async, f.Delay, f.AwaitsDelay = m.ledger.isAsync(), m.ledger.acceptedDelay(s), m.awaitsDelay()
	f.Volunteers = len(m.ledger.Members) > 2 && (r.followEnablesAcks || m.ShouldAcknowledge())
	isSource := func(member dbstate.Member) bool { return member.Address == s.Source }
	if i := slices.IndexFunc(m.ledger.Members, isSource); i >= 0 {
		f.Source = m.ledger.Members[i].Node
	}
	return f
}

// whyReplayIsBlocked says what blocks replay, or "". It also gives a reason while replay catches up
// afterwards. Otherwise the verdict would get worse when a long query ends.
func (m *Machine) whyReplayIsBlocked(now time.Duration, f proof.Facts) string {
	blocked := m.server.Replay.Blocked
	recently := m.replica.blockedAt != 0 && now-m.replica.blockedAt < proof.CatchUpTime
	switch {
	case m.replica.Err != nil || f.Unsure != "" && f.Unsure != blocked:
		return ""
	case blocked == "" && recently && f.Applying && f.Advancing:
		return "replay is catching up after it was blocked"
	}
	return blocked
}

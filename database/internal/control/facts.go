package control

import (
	"cmp"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/internal/hold"
	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/proof"
	"github.com/solevip/solevip/internal/problem"
)

// Served is what the other nodes must know of this server. Obstacle is why this node could not take
// the group from a silent primary, or "".
func (m *Machine) Served(now time.Duration, obstacle string, rebuilding bool) arbiter.Served {
	out := arbiter.Served{Life: m.server.Life, Copy: m.server.copyID, Committed: m.heartbeat.committed}
	if m.server.at == 0 {
		return out
	}
	f, replication := m.facts(now), m.server.replication
	if now-m.server.at > checkOverdue {
		replication = proof.Replication{Stale: true}
	}
	self, _ := m.ledger.member(m.ledger.Self)
	replication.Starting, replication.Rebuilding, replication.Port = m.In(Startup), rebuilding, self.Address.Port()
	f.Obstacle, f.Replication = arbiter.Brief(obstacle), &replication
	out.Facts, out.Gist = f.String(), f.Gist()
	return out
}

// announce notifies the daemon if the other nodes must learn of the facts at once.
func (m *Machine) announce(now time.Duration) {
	if gist := m.facts(now).Gist(); m.server.at != 0 && gist != m.announced {
		m.announced = gist
		m.emit(Notify{})
	}
}

// facts sums up the last check and the heartbeats.
func (m *Machine) facts(now time.Duration) proof.Facts {
	s, missed := m.server, m.trust.missed
	f := proof.Facts{
		Serial: s.serial, Up: s.Up, Open: s.Writable, Gap: missed != "", Lacks: m.Rejection(),
		FullDisk: arbiter.Brief(s.FullDisk), Stopped: s.stop.Ordered, Start: s.stop.Undo,
		Extra: m.Errant() != nil, OnlyCopy: m.mayBeOnlyCopy(), NotSetUp: m.steps.notSetUp, KnowsNominees: true,
		Restored: m.restored(), Recovering: s.Recovery != "", AtTarget: s.Recovery == dbstate.Recovered,
		Refusals: m.switchovers.refusals, Refused: m.switchovers.refused, Backup: arbiter.Brief(s.Backup),
		LockedOut: s.LockedOut || s.Writable && m.heartbeat.last.Cause == LoginRefused,
	}
	f.Slots = s.slots
	f.DeadEnd, f.ClaimsRebuild = string(m.deadEnd()), m.rebuild.claimed
	f.Logins, f.Leaving = m.loginFacts(), m.In(Withdrawal)
	if !s.Up {
		f.NotFound = arbiter.Brief(dbstate.FirstProblem(s.State, func(p dbstate.Problem) bool { return p.Code == problem.ServerNotFound }))
		f.Runs = s.Process == dbstate.ProcessRuns
		return f
	}
	if i := slices.IndexFunc(s.Problems, func(p dbstate.Problem) bool { return p.Breaks }); i >= 0 {
		f.Breaks, f.BreaksCode = arbiter.Brief(s.Problems[i].Text), s.Problems[i].Code
	} else if missed != "" {
		f.Breaks, f.BreaksCode = arbiter.Brief(missed), problem.WritesLeftOut
	}
	f.Gap, f.Unsure = f.Gap || gapIn(s.State) != "", arbiter.Brief(s.Unsure)
	if now-s.at > checkOverdue {
		f.Unsure = "the check of the database server is overdue"
	}
	if f.Rehearsal, _ = m.rehearsed(); m.ledger.isPrimary() {
		return m.primaryFacts(now, f)
	}
	return m.replicaFacts(now, f)
}

func (m *Machine) primaryFacts(now time.Duration, f proof.Facts) proof.Facts {
	h := &m.heartbeat
	f.Data, f.Applied, f.Position = h.committed.Data, h.committed.Number, h.position
	f.Waits, f.Beating, f.Unanswered = m.server.Waits, h.fresh(now) && h.committed.Epoch == m.ledger.Data.Epoch, h.unacknowledged || m.holdsTooLong(now)
	if timedOut := h.fails() && m.stall.cause == behindLock; h.last.Err != nil && !f.Beating && !timedOut {
		f.Unsure = cmp.Or(f.Unsure, arbiter.Brief("the heartbeat write failed: "+h.last.Err.Error()))
	}
	f.Tables, f.Spare, f.Nominee = m.server.Tables, m.replacement.spare, m.Nominee()
	f.NoRoomToSend = slices.ContainsFunc(m.server.Problems, func(p dbstate.Problem) bool { return p.Code == problem.CannotCopy })
	lost := func(p dbstate.Problem) bool { return p.Code == problem.SlotNotCopied && !p.Mendable }
	f.LeavesBehind = arbiter.Brief(dbstate.FirstProblem(m.server.State, lost))
	code, text := m.describeStall(now)
	f.HindranceCode, f.Hindrance = code, arbiter.Brief(text)
	// In failsafe mode replies can stay held for long. Commits then end only as clients give up.
	stuck := m.ledger.Failsafe && m.replies.Held
	f.Committing = !f.Beating && m.server.Writable && !stuck && m.stall.commitsEnd(now) && m.stall.lastCommit > h.at
	f.Answered, f.Stranger = m.whoAcknowledges()
	if f.Stranger == "" && m.standbyReceives(now) {
		f.Answered, f.Unanswered, f.Sending = true, false, true
	}
	if f.Sending && !f.Beating && code == "" {
		f.HindranceCode, f.Hindrance = problem.WritesHeldUp, hold.Narrowed.String()
	}
	return f
}

// whoAcknowledges reports whether the standby acknowledges, and names another replica that does.
func (m *Machine) whoAcknowledges() (standbyDoes bool, foreign string) {
	standby, paired := m.ledger.member(m.ledger.Data.Partner)
	if !paired {
		return false, ""
	}
	for _, at := range m.server.Answering {
		if at.Unmap() != standby.Address.Addr() {
			return false, at.String()
		}
	}
	return len(m.server.Answering) > 0, ""
}

func (m *Machine) replicaFacts(now time.Duration, f proof.Facts) proof.Facts {
	s, r := m.server.State, &m.replica
	f.Data, f.Applied, f.Received = r.Applied.Data, r.Applied.Number, r.Received
	f.Receiving, f.Acknowledges, f.Applying = s.Connected, s.Acknowledges, s.Applying
	if f.Compared, f.Uncompared = r.comparison.epoch, m.awaitsComparison(); f.Uncompared {
		f.Receiving = false
	}
	f.Loses = arbiter.Brief(dbstate.FirstProblem(s, func(p dbstate.Problem) bool { return p.LostByMove }))
	f.Advancing, f.Fed = r.advances(m.server.at), s.Connected && r.advanced != 0 && now-r.advanced < proof.Standstill
	if r.Err != nil {
		f.Unsure = cmp.Or(f.Unsure, arbiter.Brief("the heartbeat row can't be read: "+r.Err.Error()))
	}
	f.ReplayBlocked, f.SmallBacklog = m.replayBlocked(now, f), s.Replay.SmallBacklog
	if g := m.ledger; g.Data.Partner == g.Self {
		f.Check = 1 + uint64(m.server.at/(CheckEvery/2)) // rounded, as checks come in bursts
		if primary := g.side(g.Data.Writer); !primary.Fresh || !primary.Open {
			responded := m.server.at
			if f.Unsure != "" { // the check may have ended by a timeout
				responded = m.server.began
			}
			f.CheckAge = max(now-responded, 1)
		}
	}
	f.Lagging = m.lags()
	f.Async = slices.ContainsFunc(m.ledger.Members, func(member Member) bool { return member.Async && member.Node == m.ledger.Self })
	f.Volunteers = len(m.ledger.Members) > 2 && (r.volunteers || m.ShouldAcknowledge())
	if i := slices.IndexFunc(m.ledger.Members, func(member Member) bool { return member.Address == s.Source }); i >= 0 {
		f.Source = m.ledger.Members[i].Node
	}
	return f
}

// replayBlocked outlasts the obstacle while replay catches up. Otherwise the verdict would get worse
// when a long query ends.
func (m *Machine) replayBlocked(now time.Duration, f proof.Facts) string {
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

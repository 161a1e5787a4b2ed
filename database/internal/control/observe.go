package control

import (
	"cmp"
	"time"

	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/proof"
	"github.com/solevip/solevip/internal/problem"
)

// observation is what the checks have found.
type observation struct {
	dbstate.State // of the newest check
	stop          dbstate.Stop
	killCommand   string
	replication   proof.Replication
	slots         *proof.SlotReport // of the last check that read them
	began, at     time.Duration     // of that check
	serial        uint64            // of the ledger's record when it began

	number   uint64 // of that check
	begun    uint64 // of the last check that has begun
	outdated uint64 // the checks up to this one began before the last role change ended

	downSince time.Duration
	lastUp    dbstate.State // the last check that got a response; zero once the process was gone
	copyID    string        // the last one that a check found
}

func (CheckBegan) apply(m *Machine, now time.Duration) {
	m.server.begun++
	m.emit(Observe{m.server.begun, now, m.ledger})
}

// IsReplica reports whether the check must also read the heartbeats of a server in this state.
func (o Observe) IsReplica(s dbstate.State) bool {
	return s.Up && !s.Writable && o.ledger.Data.Writer != "" && !o.ledger.isPrimary() && !o.ledger.Data.IsDetached()
}

// Primary returns the primary's report from before the check.
func (o Observe) Primary() proof.Side { return o.ledger.side(o.ledger.Data.Writer) }

func (e Observed) apply(m *Machine, now time.Duration) {
	if was, offered, deferred := m.server, m.failover.why, m.deferral.on; e.number > was.number { // a slow check may be overtaken
		m.observe(now, e)
		if is := m.server; was.at == 0 || is.Life != was.Life || is.Up != was.Up || is.Writable != was.Writable || is.stop != was.stop || m.failover.why != offered || m.deferral.on != deferred {
			m.emit(Notify{})
		}
	}
	m.announce(now)
}

func (m *Machine) observe(now time.Duration, e Observed) {
	s := m.upkeep.Observe(now, e.State, m.ledger.expected().Members)
	if e.IsReplica(s) {
		s.Lag = e.ledger.lag(s, e.Reading)
		s.Problems = append(m.compareTables(s), s.Problems...)
	}
	s.Problems = append(m.updateFindings(s), s.Problems...)
	s.Problems = problemsIn(s, m.Group)
	o := &m.server
	o.State, o.stop, o.killCommand, o.replication = s, e.Stop, e.KillCommand, e.ledger.replication(s, e.Reading)
	o.number, o.began, o.at, o.serial = e.number, e.began, now, e.ledger.Data.Serial
	o.copyID = cmp.Or(s.Copy, o.copyID)
	if s.Slots != nil && e.State.Unsure == "" { // a slow server's check may repeat an earlier answer
		o.slots = proof.NewSlotReport(*s.Slots, e.ledger.CheckRequests)
	}

	m.replica.note(now, s, e.Reading)
	m.refusal.note(now, s.Logins, m.ledger)
	m.noteBacklog(now)
	m.noteProgress(now, s)
	m.noteTrust(now, s)
	m.noteComparison()
	m.noteHeartbeat(now, s)
	m.standby.waits.note(now, s, m.heartbeat.runningFor(now))
	if s.Up && m.steps.last == Start { // no back-off may keep a server waiting that has started after all
		m.steps.failures = 0
	}
	since(&o.downSince, now, !s.Up)
	if m.onlyMissesChecks(now) { // safe, because a promotion reads the incarnation again
		o.Life = o.lastUp.Life
	}
	m.noteBreach(now)
	m.considerFailover(now)
}

// noteProgress compares a check with the last one that got a response.
func (m *Machine) noteProgress(now time.Duration, s dbstate.State) {
	switch was := m.server.lastUp; {
	case !s.Up && s.Process == dbstate.ProcessGone:
		s = dbstate.State{}
	case !s.Up:
		return
	case s.Writable && was.Writable && s.Commits != "" && was.Commits != "" && s.Commits != was.Commits:
		m.stall.noteCommit(now)
	case !s.Writable && was.Up && (s.Position != was.Position || s.Received != was.Received):
		m.replica.advanced = now
	}
	m.server.lastUp = s
}

// onlyMissesChecks reports whether a server that doesn't respond may still be the one that just did.
func (m *Machine) onlyMissesChecks(now time.Duration) bool {
	return !m.server.Up && !m.server.stop.Ordered && m.server.lastUp.Up && now-m.server.downSince < m.Tolerance()
}

// problemsIn adds the commands for a group, and reports a full disk in place of one that is nearly
// full. The driver may keep its own list, so that stays as it is.
func problemsIn(s dbstate.State, group string) (out []dbstate.Problem) {
	for _, p := range s.Problems {
		if p.Code != problem.DiskLow || s.FullDisk == "" {
			out = append(out, dbstate.ForGroup(p, group))
		}
	}
	if s.FullDisk != "" {
		out = append(out, dbstate.Problem{Code: problem.DiskFull, Text: "the disk of " + s.FullDisk + " is full", Remedy: proof.MakeRoom, Warns: true})
	}
	return out
}

// State returns what the newest check found.
func (m *Machine) State() dbstate.State { return m.server.State }

package control

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/proof"
)

// What happens when a server refuses every new client?
//
// Its old sessions may still commit, so it is never killed. Nothing happens for [RefusalLimit], and
// only a fault that the driver knows to be permanent counts. Then:
//
//  1. A primary hands over in order, if its standby is ready, has just accepted a login, and has
//     failed no rehearsal.
//  2. Any other server is restarted in order, if that removes the fault. A standby first has itself
//     dropped, so that no commit waits for it.
//  3. If both refuse, the primary goes first: the standby couldn't reconnect to it, and keeps a
//     complete copy meanwhile.
//
// A restart isn't repeated until a login has worked again, and each one within [refusalMemory] of the
// last doubles the wait. Maintenance, an operator's stop and the loss of the quorum prevent all this.

const (
	// RefusalLimit is how long a server may refuse everybody until solevip acts.
	RefusalLimit = 30 * time.Second

	// retestTime covers the primary's next test login. One repair may have cured both servers.
	retestTime = 10 * time.Second

	refusalMemory = time.Hour
	refusalText   = "the database server refuses new clients"
)

type refusing struct {
	since       time.Duration // of a permanent fault, without a break
	offeredAt   time.Duration // when this primary last decided to hand over
	sharedAt    time.Duration // when the standby last refused everybody too
	restartedAt time.Duration
	restarts    int  // each within refusalMemory of the one before
	uncured     bool // no login has worked since the last restart
}

func (r *refusing) note(now time.Duration, l dbstate.Logins, g Standing) {
	if since(&r.since, now, l.Result >= dbstate.RefusesForGood); r.since != 0 && g.side(g.Data.Partner).RefusesEverybody() {
		r.sharedAt = now
	}
	r.uncured = r.uncured && l.Result != dbstate.LoginWorks
	if now-r.restartedAt > refusalMemory {
		r.restarts = 0
	}
}

// stepEnded doesn't count a restart that was called off.
func (r *refusing) stepEnded(now time.Duration, e StepEnded) {
	if e.Step == Restart && e.Cause != Cancelled {
		r.since, r.restartedAt, r.restarts, r.uncured = 0, now, r.restarts+1, true
	}
}

// hasRefusedFor reports whether a fresh check has found a fault of that age, and solevip may act.
func (m *Machine) hasRefusedFor(now, limit time.Duration) bool {
	g, s := m.ledger, m.server
	lasts := m.refusal.since != 0 && s.at-m.refusal.since >= limit && now-s.at <= checkOverdue
	return lasts && !g.Maintenance && !g.CutOff && !g.Sealed && !g.Data.IsDetached() && !s.stop.Ordered && !m.In(Switchover)
}

// mustHandOver doubles the pause after each turn that the standby did not use.
func (m *Machine) mustHandOver(now time.Duration) bool {
	g, standby := m.ledger, m.ledger.side(m.ledger.Data.Partner)
	paused := m.refusal.offeredAt != 0 && now-m.refusal.offeredAt < RefusalLimit<<min(m.failover.unusedTurns, 10)
	paused = paused || m.refusal.sharedAt != 0 && now-m.refusal.sharedAt < retestTime
	serves := standby.Fresh && standby.Logins.Work && standby.Rehearsal.Failed == ""
	better := serves && g.standbyIsReady() && !standby.Leaves() && !m.standbyMayLackWrites()
	return m.hasRefusedFor(now, RefusalLimit) && m.writes() && !m.In(Restarting) && better && !paused
}

// HandsOver reports whether this primary leaves the group because it refuses new clients. Its open
// transactions and its standby get their time, as in a switchover.
func (m *Machine) HandsOver() bool { return m.failover.orderly }

func (m *Machine) mustRestart(now time.Duration) bool {
	r := m.refusal
	switch {
	case m.server.Logins.Result != dbstate.RefusesUntilRestart || r.uncured:
		return false
	case !m.hasRefusedFor(now, RefusalLimit<<min(max(r.restarts-1, 0), 6)):
		return false
	case m.ledger.isPrimary(): // a standby that may lack writes is dropped first
		return m.failover.why == "" && !m.standby.breached
	}
	return !m.RestartMustWait()
}

// RestartMustWait reports whether this standby may be needed for a failover. Its kept connections can
// still promote it.
func (m *Machine) RestartMustWait() bool {
	primary := m.ledger.side(m.ledger.Data.Writer)
	goesFirst := m.ledger.isStandby() && primary.RefusesEverybody()
	return m.server.Up && (m.MustTakeOver() || goesFirst)
}

func (m *Machine) loginFacts() proof.Logins {
	l := m.server.Logins
	if l.Result < dbstate.LoginFails {
		return proof.Logins{Work: l.Result == dbstate.LoginWorks && !m.ledger.isPrimary()}
	}
	return proof.Logins{Code: l.Code(), Why: arbiter.Brief(l.Problem().Text), Remedy: arbiter.Brief(l.Remedy)}
}

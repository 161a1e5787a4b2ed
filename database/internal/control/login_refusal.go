package control

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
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
// A restart isn't repeated until a login has worked again, and each one within [restartWindow] of
// the last doubles the wait. Maintenance, an operator's stop and a lost quorum prevent all this.

const (
	// RefusalLimit is how long a server may refuse everybody until solevip acts.
	RefusalLimit = 30 * time.Second

	// retestTime covers the primary's next test login. One repair may have cured both servers.
	retestTime = 10 * time.Second

	restartWindow = time.Hour
	refusalText   = "the database server refuses new clients"
)

// refusalState is what the machine remembers of a server that refuses every login.
type refusalState struct {
	since               time.Duration // of a permanent fault, without a break
	offeredAt           time.Duration // when this primary last decided to hand over
	standbyRefusedAt    time.Duration // when the standby last refused every login too
	restartedAt         time.Duration
	restarts            int // each within restartWindow of the one before
	noLoginSinceRestart bool
}

func (r *refusalState) recordLogins(now time.Duration, l dbstate.Logins, g ledgerView) {
	trackDuration(&r.since, now, l.Result >= dbstate.RefusesForGood)
	if r.since != 0 && g.serverOf(g.Data.Standby).RefusesEverybody() {
		r.standbyRefusedAt = now
	}
	r.noLoginSinceRestart = r.noLoginSinceRestart && l.Result != dbstate.LoginWorks
	if now-r.restartedAt > restartWindow {
		r.restarts = 0
	}
}

// recordRestart takes the end of a step, and counts it if it was a restart that was not called off.
func (r *refusalState) recordRestart(now time.Duration, e StepEnded) {
	if e.Step == Restart && e.Cause != Cancelled {
		r.since, r.restartedAt, r.restarts, r.noLoginSinceRestart = 0, now, r.restarts+1, true
	}
}

// mayActOnRefusal reports whether a fresh check shows that the server has refused every login for
// the limit, and nothing forbids a handover or a restart.
func (m *Machine) mayActOnRefusal(now, limit time.Duration) bool {
	g, s := m.ledger, m.server
	lasts := m.refusal.since != 0 && s.checkedAt-m.refusal.since >= limit && now-s.checkedAt <= maxCheckAge
	ledgerAllows := !g.Maintenance && !g.CutOff && !g.Sealed && !g.Data.IsDetached()
	return lasts && ledgerAllows && !s.stop.Ordered && !m.In(Switchover)
}

// mustHandOver reports whether this primary refuses every login, and its standby would do better.
// The pause between two offers doubles after each turn that the standby did not use.
func (m *Machine) mustHandOver(now time.Duration) bool {
	g, standby := m.ledger, m.ledger.serverOf(m.ledger.Data.Standby)
	justOffered := isRecent(m.refusal.offeredAt, now, RefusalLimit<<min(m.failover.unusedTurns, 10))
	awaitsRetest := isRecent(m.refusal.standbyRefusedAt, now, retestTime)
	paused := justOffered || awaitsRetest
	acceptsClients := standby.Fresh && standby.Logins.Work && standby.Rehearsal.Failed == ""
	standbyIsBetter := acceptsClients && g.standbyCanServeSoon() && !standby.Leaves() && !m.standbyMayLackWrites()
	return m.mayActOnRefusal(now, RefusalLimit) && m.isActivePrimary() && !m.In(Restarting) &&
		standbyIsBetter && !paused
}

// HandsOver reports whether this primary leaves the group because it refuses new clients. Its open
// transactions and its standby get their time, as in a switchover.
func (m *Machine) HandsOver() bool { return m.failover.orderly }

func (m *Machine) mustRestart(now time.Duration) bool {
	r := m.refusal
	switch {
	case m.server.Logins.Result != dbstate.RefusesUntilRestart || r.noLoginSinceRestart:
		return false
	case !m.mayActOnRefusal(now, RefusalLimit<<min(max(r.restarts-1, 0), 6)):
		return false
	case m.ledger.isPrimary(): // a standby that may lack writes is dropped first
		return m.failover.why == "" && !m.standby.mayLackWrites
	}
	return !m.RestartMustWait()
}

// RestartMustWait reports whether this standby may be needed for a failover. Its kept connections can
// still promote it.
func (m *Machine) RestartMustWait() bool {
	primary := m.ledger.serverOf(m.ledger.Data.Primary)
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

// Package control decides what the keeper does with one group's database server. A [Machine] takes
// events and returns actions. It has no lock, goroutine or clock, and knows no kind of server.
//
//   - choose.go picks the next step, safest case first.
//   - standby.go decides when the synchronous standby is dropped or added.
//   - replace.go has a third member take its place.
//   - follower.go has the commits of a new primary wait for its first standby.
//   - failover.go decides what happens when the primary's server dies or stalls.
//   - lagging.go leaves the group to the last primary while the standby has much to replay.
//   - login_refusal.go handles a server that refuses every new client.
//   - replica.go keeps the other members replicating.
//   - compare.go has each of them compared with the primary after a promotion.
//   - tables.go compares the number of their tables with the primary's.
//   - verification.go has their data compared, and says what follows from a difference.
//   - findings.go lists what must be known of a copy after a restart.
//   - rebuild.go decides when a replica that can't continue is rebuilt without an operator.
//   - promote.go and demote.go have the conditions of a role change that the daemon asks for.
//   - rehearsal.go schedules the rehearsal of a takeover, and says which findings count.
//   - clients.go has new clients rehearsed, and checks that the busy ones come back after a move.
//   - restored.go protects a backup that an operator has restored.
//   - upkeep.go schedules what runs beside the steps, such as an eviction.
//
// The scenarios in testdata show the machine at work.
package control

import (
	"time"

	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/internal/verification"
	"github.com/solevip/solevip/database/proof"
)

// CheckEvery is the interval between checks of the server, and CheckLimit how long one may take.
const (
	CheckEvery = time.Second
	CheckLimit = 2 * time.Second
)

// maxCheckAge is the age above which the last check no longer counts.
const maxCheckAge = CheckEvery + CheckLimit

// Config has the group's settings. database.Options explains them.
type Config struct {
	Group                 string
	AloneAfter, DownAfter time.Duration
	Never, Unfenced       bool
	HoldsReplies          bool // hold_answers is in effect
	MarksGaps             bool // the driver can record a gap in the log
	Rebuilds              bool // the keeper can fetch a copy from the primary
	RebuildOnMissingLog   bool
	MayDiffer             bool // a replica can have other data at the same position
	Verifies              bool // the keeper can read the primary's data to find that out
	VerifiesInBackground  bool
}

// Machine is the keeper's state. Only [Machine.Step] changes it. The other exported methods are
// queries, which also work on a copy. Instants are of the caller's clock, and 0 means never.
type Machine struct {
	Config

	ledger      ledgerView
	server      observation
	role        roleState
	steps       stepHistory
	standby     standbyState
	replacement replacementState
	replica     replicaState
	rebuild     rebuildState
	rehearsal   rehearsalState
	rejoin      rejoinState
	refusal     refusalState
	heartbeat   heartbeatState
	stall       stallState
	failover    failoverState
	deferral    deferralState
	trust       trustState
	switchovers switchoverHistory
	upkeep      Upkeep
	replies     Replies
	clients     clients.Return
	jobs        proof.JobReport

	followerWait FollowerWait
	verification verification.State

	notifiedGist string   // the gist of the facts that the daemon was last notified of
	actions      []Action // of the current call of Step
}

// Step takes one event, and returns what the keeper must do.
func (m *Machine) Step(now time.Duration, e Event) []Action {
	m.actions = nil
	e.apply(m, now)
	return m.actions
}

func (m *Machine) emit(a Action) { m.actions = append(m.actions, a) }

// setTimerForLimit sets a timer for the moment when a condition has lasted until its limit. The
// timer and the node's clock may differ a little; then the machine sets it again.
func (m *Machine) setTimerForLimit(t Timer, lasted, limit time.Duration) {
	if lasted > 0 && lasted < limit {
		m.emit(SetTimer{t, limit - lasted + time.Millisecond})
	}
}

func (e TimerFired) apply(m *Machine, now time.Duration) {
	switch e.Timer {
	case DownAfterTimer: // a check of a server that hangs may be running, so the daemon asks itself
		m.emit(Notify{})
	case AloneAfterTimer, ConfirmTimer, FollowerTimer, VerifyTimer:
		m.emit(CheckNow{})
	case HeartbeatTimer:
		if m.notifyIfFactsChanged(now); m.ledger.hasStandby() {
			m.emit(CheckNow{})
		}
	case GapTimer:
		m.scheduleGapMark(now)
	}
}

// trackDuration returns for how long a condition has held without a break. It keeps the start in
// began, which is 0 while the condition doesn't hold.
func trackDuration(began *time.Duration, now time.Duration, holds bool) time.Duration {
	switch {
	case !holds:
		*began = 0
		return 0
	case *began == 0:
		*began = now
	}
	return now - *began
}

// isRecent reports whether something has happened, and less than limit ago.
func isRecent(at, now, limit time.Duration) bool { return at != 0 && now-at < limit }

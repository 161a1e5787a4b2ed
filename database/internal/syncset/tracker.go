// Package syncset answers for every kind of database: did the right standby acknowledge?
//
// A server accepts the acknowledgement of any replica that asks for it, and can end a commit without
// one. Such commits are unconfirmed until the standby is proved to have them. tracker.go keeps that
// account, and decides when a replica is evicted. release.go decides when a waiting commit may end.
//
// The package is pure. Drivers know how to identify, evict and ask a replica.
package syncset

import (
	"cmp"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// ConfirmLimit is how long commits may stay unconfirmed where more of them can follow unnoticed. A
// standby that was displaced needs half of it to reconnect.
const ConfirmLimit = 4 * time.Second

// ConfirmGrace is how long an interrupted commit may await its confirmation before that shows. A
// healthy standby confirms within it, so clients' timeouts don't make the status flap.
const ConfirmGrace = 250 * time.Millisecond

// Verdict is what follows from the observations so far.
type Verdict struct {
	// Unsure says why the standby may lack a commit that has ended. The standby stays, but isn't
	// shown as able to take over.
	Unsure string
	// Broken is set when the standby must be dropped for that reason.
	Broken problem.Code
	// Silent says that the standby must count as not acknowledging, although it seems connected.
	Silent bool
	Tasks  []dbstate.Task
}

// Tracker follows the acknowledgements of one server. The zero value is ready.
type Tracker struct {
	lastAcks    dbstate.Acks
	synchronous bool   // commits waited at the last observation
	causeCount  uint64 // grows with each cause of unconfirmed commits
	unconfirmed unconfirmedCommits
}

// unconfirmedCommits describes the commits that have ended, and that the standby may lack.
type unconfirmedCommits struct {
	cause       string        // "" if there are none
	deadline    time.Duration // 0 if they may stay unconfirmed until the standby is dropped as silent
	interrupted bool          // the wait of one of them was cut short
	graceEndsAt time.Duration // until then the status doesn't show them
}

// Observe takes a check of the server. Checks must come in the order in which they began.
func (t *Tracker) Observe(now time.Duration, s dbstate.State) Verdict {
	if s.Up && !s.Writable { // a deadline must not outlast a demotion
		t.synchronous, t.unconfirmed.deadline = false, 0
	}
	if s.Acks == nil {
		return Verdict{}
	}
	seen, synchronous := *s.Acks, s.Writable && s.Waits
	if seen.Process != t.lastAcks.Process {
		*t = Tracker{causeCount: t.causeCount + 1}
	}
	t.recordCauses(now, seen)
	// Interrupted commits never wait for long, so only a new acknowledgement shows a live standby.
	graceIsOver := t.unconfirmed.interrupted && now >= t.unconfirmed.graceEndsAt
	silent := graceIsOver && seen.Received == t.lastAcks.Received
	t.lastAcks, t.synchronous = seen, synchronous
	v := Verdict{Tasks: chooseReleaseTasks(seen, synchronous)}
	if !synchronous { // the ledger promises nothing, or the standby is dropped for this alone
		t.unconfirmed.deadline = 0
		return v
	}
	v.Silent = silent
	v.Unsure, v.Broken = t.whyUnsure(now)
	if !t.onlyStandbyAcknowledges() {
		v.Tasks = append(v.Tasks, dbstate.Evict)
	}
	if t.unconfirmed.cause != "" {
		v.Tasks = append(v.Tasks, dbstate.Confirm)
	}
	return v
}

// recordCauses records why commits may have ended without the standby since the last observation.
func (t *Tracker) recordCauses(now time.Duration, seen dbstate.Acks) {
	// FLUSH STATUS resets the counters behind these two marks, which may hide an increase.
	if seen.Interrupted != t.lastAcks.Interrupted {
		graceEndsAt := t.unconfirmed.graceEndsAt
		if t.unconfirmed.cause == "" {
			graceEndsAt = now + ConfirmGrace
		}
		t.addCause(now, "the wait of some commits was interrupted (by KILL QUERY or a client timeout)", false)
		t.unconfirmed.interrupted, t.unconfirmed.graceEndsAt = true, graceEndsAt
	}
	// A mark that an earlier process or an asynchronous phase has left sets no deadline.
	if seen.Asynchronous != t.lastAcks.Asynchronous {
		t.addCause(now, "transactions committed while synchronous replication was off", t.synchronous)
	}
	// A replica that has left since the last observation could acknowledge until it left.
	evicted := seen.Evicted != 0 && seen.Evicted != t.lastAcks.Evicted
	if foreign := cmp.Or(seen.Foreign, t.lastAcks.Foreign); foreign != "" || evicted {
		displaced := seen.Displaces && (t.synchronous || seen.Foreign != "")
		t.addCause(now, cmp.Or(foreign, "another replica")+" acknowledged commits", displaced)
	}
}

// addCause records one cause of unconfirmed commits. With setsDeadline, the standby must confirm
// them within [ConfirmLimit].
func (t *Tracker) addCause(now time.Duration, cause string, setsDeadline bool) {
	t.causeCount++
	t.unconfirmed.cause, t.unconfirmed.graceEndsAt = cause, 0
	if setsDeadline && t.unconfirmed.deadline == 0 {
		t.unconfirmed.deadline = now + ConfirmLimit
	}
}

// whyUnsure says why the standby may lack a commit, and gives a code if it must be dropped for
// that. The gravest case comes first.
func (t *Tracker) whyUnsure(now time.Duration) (unsure string, broken problem.Code) {
	const pending = ", and the synchronous standby has not confirmed them"
	switch u := t.unconfirmed; {
	case t.lastAcks.Impersonates:
		return t.lastAcks.Foreign + " acknowledges commits under the synchronous standby's name", problem.ForeignReplica
	case u.deadline != 0 && now >= u.deadline:
		return u.cause + pending, problem.Unconfirmed
	case u.cause != "" && now >= u.graceEndsAt:
		return u.cause + pending, ""
	case t.lastAcks.Unidentified:
		return "solevip has not yet identified which replica acknowledges commits", ""
	}
	return "", ""
}

func (t *Tracker) onlyStandbyAcknowledges() bool {
	return t.lastAcks.Foreign == "" && !t.lastAcks.Unidentified
}

// Proof is an attempt to show that the standby has everything. It covers only the causes that were
// known when it began. The zero value covers none.
type Proof struct {
	beganAt       time.Duration
	coveredCauses uint64
}

// BeginQuery is called before the standby itself is asked what it has received.
func (t *Tracker) BeginQuery(now time.Duration) Proof { return Proof{now, t.causeCount} }

// BeginHeartbeat is called before a heartbeat. Its acknowledgement covers all earlier commits,
// unless another replica may send it.
func (t *Tracker) BeginHeartbeat(now time.Duration) Proof {
	if !t.synchronous || !t.onlyStandbyAcknowledges() {
		return Proof{}
	}
	return t.BeginQuery(now)
}

// Proved takes an attempt that has succeeded. The next observation shows the result.
func (t *Tracker) Proved(p Proof) {
	switch u := &t.unconfirmed; {
	case p.coveredCauses == t.causeCount:
		*u = unconfirmedCommits{}
	case u.deadline != 0: // what is left is no older than the attempt
		u.deadline = max(u.deadline, p.beganAt+ConfirmLimit)
	}
}

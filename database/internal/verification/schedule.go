package verification

import (
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// When does a replica compare its data with the primary's?
//
//  1. At once, while either server has a doubt that it has not cleared. The cause chooses the [Scope].
//  2. After a difference, once more and in full, when the primary's load has ended. Only that can show
//     that a cause explains every difference.
//  3. Otherwise slowly, in the background. A doubt interrupts that pass, which later goes on from its cursor.

const (
	// After a comparison for a doubt comes a pause of pauseFactor times its length, up to longestPause.
	// An application may alter tables all the time.
	pauseFactor  = 4
	longestPause = 30 * time.Second
	// quietTime is how long a load must have been over. A script may load one file after another.
	quietTime = 10 * time.Second

	// After a background pass comes a rest of restFactor times its work, within these seconds.
	restFactor          = 100
	leastRest, mostRest = 60, 24 * 60 * 60
)

// Scope is what a comparison covers.
type Scope struct {
	Everything bool
	// Definitions covers each object's definition, and the rows of the tables that a crash can damage.
	Definitions bool
	// The first rows of a table are covered if the primary, or the replica, has defined it since its
	// time here. Zero covers none.
	PrimaryAltered, ReplicaAltered int64
	// ChangedSince is when the primary may have begun to bypass its log, or zero.
	ChangedSince int64
}

// Job is one comparison.
type Job struct {
	Scope
	// Background says that it is paced, and continues from Cursor.
	Background bool
	Cursor     string
	ticket
}

// Primary is the node that the job compares with.
func (j Job) Primary() string { return j.primary }

// ticket is how things stood when a comparison began.
type ticket struct {
	primary, copyID string
	epoch           uint64
	primaryRun      string
	// The newest serials of the doubts. Whatever had caused them was visible by then.
	primarySerial, ownSerial uint64

	requested  bool // by an operator
	beganAt    time.Duration
	beganClock int64 // in Unix seconds
}

func (s *State) issueTicket(now time.Duration, v View) ticket {
	return ticket{
		primary: v.Primary, copyID: s.copyID, epoch: v.Epoch, primaryRun: v.RunID,
		primarySerial: v.Doubts.Newest(), ownSerial: s.saved.Own.Newest(), beganAt: now, beganClock: s.seconds(),
	}
}

// isValid reports whether a comparison is still between the same two copies, in the same roles.
func (s *State) isValid(t ticket, v View) bool {
	return t.primary == v.Primary && t.epoch == v.Epoch && t.copyID == s.copyID && !v.IsPrimary
}

// isExamined reports whether the list of differences still holds. A crash may have damaged the primary.
func (s *State) isExamined(v View) bool {
	return s.isValid(s.examined, v) && s.examined.primaryRun == v.RunID
}

// BeginRequested returns the job for an operator's comparison, which runs beside the daemon's own.
func (s *State) BeginRequested(now time.Duration, v View, everything bool) Job {
	t := s.issueTicket(now, v)
	t.requested = true
	return Job{Scope: Scope{Everything: everything}, ticket: t}
}

// Schedule returns the comparison that begins now, or zero. With stop, the running one must end.
func (s *State) Schedule(now time.Duration, v View) (begin Job, stop bool) {
	if v.Trusted {
		s.saved.TrustedUnder = v.Term
	}
	s.judge(now, v)
	scope := s.findDueScope(now, v)
	if r := s.running; r != (Job{}) {
		return Job{}, !s.isValid(r.ticket, v) || r.Background && (scope != Scope{} || !v.Background)
	}
	if !v.Ready || !s.WasTrusted(v) || s.clock == 0 || now < s.nextAt {
		return Job{}, false
	}
	pass := &s.saved.Pass
	if pass.DueAt == 0 || pass.DueAt > s.seconds()+mostRest { // the clock may have been set back
		pass.DueAt = s.seconds() + leastRest
	}
	switch {
	case scope != Scope{}:
		s.running = Job{Scope: scope, ticket: s.issueTicket(now, v)}
	case v.Background && s.seconds() >= pass.DueAt && (s.saved.Differs == "" || s.saved.Unexplained):
		if pass.Cursor == "" {
			pass.BeganAt, pass.Worked = s.seconds(), 0
		}
		s.running = Job{Scope{Everything: true}, true, pass.Cursor, s.issueTicket(now, v)}
	}
	return s.running, false
}

// findDueScope returns what the doubts ask for, or zero.
func (s *State) findDueScope(now time.Duration, v View) Scope {
	theirs, own := v.Doubts.After(s.Report(true).ClearedFor(v.Primary)), s.saved.Own
	everything := Scope{Everything: true, ChangedSince: theirs.Bypass.Since}
	if s.saved.Differs != "" {
		isNew := !s.isExamined(v) && !s.saved.Unexplained || s.hasNewBypass(theirs, own)
		if isNew && s.isQuiet(now) && s.unexplainedSince == 0 {
			return everything
		}
		return Scope{}
	}
	if newestBypass(theirs) != 0 || newestBypass(own) != 0 {
		return everything
	}
	return Scope{
		Definitions:    theirs.Restart.Serial != 0 || own.Restart.Serial != 0,
		PrimaryAltered: earliestChange(theirs.Alter), ReplicaAltered: earliestChange(own.Alter),
	}
}

// newestBypass is the serial of the last event that may have changed anything, or 0.
func newestBypass(d dbstate.Doubts) uint64 { return max(d.Bypass.Serial, d.Missed.Serial) }

// hasNewBypass reports whether anything may have changed since the differences were examined.
func (s *State) hasNewBypass(theirs, own dbstate.Doubts) bool {
	return newestBypass(theirs) > s.examined.primarySerial || newestBypass(own) > s.examined.ownSerial
}

// earliestChange is the least time that a table which a doubt's events have changed can show, or 0.
// File systems keep coarser clocks than the server.
func earliestChange(d dbstate.Doubt) int64 {
	if d.Serial == 0 {
		return 0
	}
	return max(d.Since-1, 1)
}

func (s *State) isQuiet(now time.Duration) bool { return now-s.quiet.since >= quietTime }

// Pause returns how long the next comparison for a doubt must wait.
func (s *State) Pause(now time.Duration) time.Duration { return max(s.nextAt-now, 0) }

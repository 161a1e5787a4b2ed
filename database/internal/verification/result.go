package verification

import (
	"cmp"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// When does a cause explain a difference?
//
// A comparison can't tell which server is right. The primary is, if its clients have made the change:
//
//  1. The primary has a doubt that this replica has not cleared, and has changed the table since that
//     began. An ALTER explains only the tables that it may have defined.
//  2. That holds for every difference that a comparison of everything has found after the load's end.
//  3. Nobody has bypassed the log on this replica, also when it was the primary.
//
// A difference that stays without an explanation for [explainTime] never gets one. A later, harmless
// cause would otherwise explain damage to any table that clients write to.

// explainTime is how long the primary's report of a cause may take.
const explainTime = 10 * time.Second

// Difference is an object that is proved to differ.
type Difference struct {
	Name string // for people
	// Undated says that the primary has no times for it, because it is no table there.
	Undated bool
	// Defined and Written are when the primary last changed the table.
	Defined, Written int64
}

// Result is the end of a comparison.
type Result struct {
	Differences []Difference
	// Locked names an object that must be tried again. Partial says that another can't be read.
	Locked  string
	Partial bool
	// Failed is the error. Stopped says that the comparison was told to end.
	Failed  string
	Stopped bool
}

// RecordProgress takes how far the running comparison has come.
func (s *State) RecordProgress(percent int) { s.percent = percent }

// RecordCheckpoint takes a cursor of the background pass, and its work since the last one.
func (s *State) RecordCheckpoint(job Job, v View, cursor string, worked time.Duration) {
	if pass := &s.saved.Pass; s.isValid(job.ticket, v) && pass.BeganAt != 0 {
		pass.Cursor, pass.Worked = cursor, pass.Worked+worked
	}
}

// RecordDifference takes a difference as soon as it is proved. It reports whether that is the first.
func (s *State) RecordDifference(now time.Duration, job Job, v View, d Difference) (first bool) {
	if !s.isValid(job.ticket, v) {
		return false
	}
	if first = s.saved.Differs == ""; first {
		s.saved.Differs, s.examined = d.Name, ticket{}
		s.saved.Pass = Pass{} // what the pass has found equal so far must not end this
	}
	s.differsAt, s.explained = now, false
	if !s.saved.Unexplained { // each background pass finds it again
		s.found = append(s.found, d)
	}
	return first
}

// RecordResult takes the end of a comparison. It reports whether that has ended a difference.
func (s *State) RecordResult(now time.Duration, job Job, v View, r Result) (repaired bool) {
	if r.Locked != "" && r.Failed == "" {
		r.Failed = r.Locked + " is locked"
	}
	if job == s.running {
		s.finishRunning(now, r)
	}
	if !s.isValid(job.ticket, v) || r.Stopped {
		return false
	}
	complete, equalAt := r.Failed == "", job.beganClock
	if pass := &s.saved.Pass; job.Background {
		equalAt = pass.BeganAt
		if complete || r.Locked != "" {
			rest := int64((restFactor * pass.Worked).Seconds())
			*pass = Pass{DueAt: s.seconds() + min(max(rest, leastRest), mostRest)}
		}
	}
	isEqual := complete && len(r.Differences) == 0
	if isEqual && job.Everything && !r.Partial && equalAt != 0 && (s.saved.Differs == "" || job.beganAt > s.differsAt) {
		repaired, s.saved.EqualAt = s.saved.Differs != "", max(s.saved.EqualAt, equalAt)
		s.forgetDifference()
	}
	switch {
	case !complete || job.Background:
	case s.saved.Differs != "" && job.Everything && (!isEqual || r.Partial):
		s.examined, s.found = job.ticket, r.Differences
		s.saved.Unexplained = s.saved.Unexplained || r.Partial // that table may differ, too
	case s.saved.Differs == "" && isEqual && job.Scope != (Scope{}):
		s.clearDoubts(job.ticket)
	}
	return repaired
}

// finishRunning sets the pause before the next comparison. That grows with each failure.
func (s *State) finishRunning(now time.Duration, r Result) {
	job := s.running
	s.running, s.percent = Job{}, 0
	if r.Stopped {
		return
	}
	pause := time.Duration(0)
	if !job.Background {
		pause = pauseFactor * (now - job.beganAt)
	}
	if s.failed = r.Failed; r.Failed == "" {
		s.failures = 0
	} else {
		pause = max(pause, time.Second<<min(s.failures, 5))
		s.failures++
	}
	s.nextAt = now + min(pause, longestPause)
}

func (s *State) clearDoubts(t ticket) {
	s.saved.Cleared = max(s.Report(true).ClearedFor(t.primary), t.primarySerial)
	s.saved.ClearedWith, s.saved.Own, s.failed, s.failures = t.primary, s.saved.Own.After(t.ownSerial), "", 0
}

// RecordVouch takes an operator's word that this copy has all that the primary has now.
func (s *State) RecordVouch(v View) { s.clearDoubts(s.issueTicket(0, v)) }

func (s *State) forgetDifference() {
	s.saved.Differs, s.saved.Unexplained = "", false
	s.examined, s.found, s.unexplainedSince, s.explained = ticket{}, nil, 0, false
}

// judge finds out whether the differences are explained.
func (s *State) judge(now time.Duration, v View) {
	theirs, own := v.Doubts.After(s.Report(true).ClearedFor(v.Primary)), s.saved.Own
	if serial := v.Doubts.Bypass.Serial; serial > s.quiet.serial || v.Doubts.Loader != "" {
		s.quiet.serial, s.quiet.since = serial, now
	}
	s.quiet.hasLasted = s.isQuiet(now)
	if s.bypassSeenAt = cmp.Or(s.bypassSeenAt, now); theirs.Bypass.Serial == 0 {
		s.bypassSeenAt = 0
	}
	if v.Replicates {
		s.replayedAt = now
	}
	isUnexplained := func(d Difference) bool { return own.Bypass.Serial != 0 || !explains(theirs, d) }
	switch s.explained = false; {
	case s.saved.Differs == "" || s.saved.Unexplained || !s.isQuiet(now):
		s.unexplainedSince = 0
	case !slices.ContainsFunc(s.found, isUnexplained):
		s.unexplainedSince = 0
		s.explained = len(s.found) > 0 && s.isExamined(v) && !s.hasNewBypass(theirs, own)
	case s.unexplainedSince == 0:
		s.unexplainedSince = now
	case now-s.unexplainedSince >= explainTime:
		s.saved.Unexplained, s.unexplainedSince = true, 0
	}
}

// explains reports whether one of the primary's doubts can have caused a difference.
func explains(doubts dbstate.Doubts, d Difference) bool {
	bypassed, altered := earliestChange(doubts.Bypass), earliestChange(doubts.Alter)
	return bypassed != 0 && (d.Undated || max(d.Defined, d.Written) >= bypassed) || altered != 0 && d.Defined >= altered
}

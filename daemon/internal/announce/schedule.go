// Package announce times the announcements of a group's addresses to other hosts on their links.
// It sends nothing: package vip builds the packets.
package announce

import (
	"time"

	"github.com/solevip/solevip/daemon/internal/sysclock"
)

// Timing has the fields of daemon.Announce.
type Timing struct {
	Repeat                   int
	Interval, Delay, Refresh time.Duration
	RefreshRepeat            int
}

// Schedule times the announcements of one group. A first burst is followed by a second one, in case
// a switch port was still learning or a queue was full. Refreshes follow for as long as the
// addresses are up.
type Schedule struct {
	timing Timing
	at     time.Duration // of the next announcement; Never if there is none
	left   int           // announcements that this burst still has
	second bool          // the second burst is still to come
	began  time.Duration // of this burst
}

// NewSchedule returns a schedule that is stopped.
func NewSchedule(timing Timing) Schedule {
	timing.Repeat, timing.RefreshRepeat = max(timing.Repeat, 1), max(timing.RefreshRepeat, 1)
	return Schedule{timing: timing, at: sysclock.Never}
}

// Next is when the next announcement is due, or [sysclock.Never].
func (s *Schedule) Next() time.Duration { return s.at }

// Start makes the first burst due at once.
func (s *Schedule) Start(now time.Duration) {
	s.at, s.left, s.second, s.began = now, s.timing.Repeat, s.timing.Delay > 0, now
}

// Resume starts a stopped schedule with the refreshes, because the neighbours already know the
// addresses.
func (s *Schedule) Resume(now time.Duration) {
	if s.at == sysclock.Never && s.timing.Refresh > 0 {
		s.at, s.left, s.second = now+s.timing.Refresh, 0, false
	}
}

// BeganAfter reports whether the schedule runs, and its latest burst began after t.
func (s *Schedule) BeganAfter(t time.Duration) bool { return s.at != sysclock.Never && s.began > t }

// Stop cancels all announcements.
func (s *Schedule) Stop() { s.at = sysclock.Never }

// Take returns how many announcements to send now, and advances the schedule.
func (s *Schedule) Take(now time.Duration) int {
	if s.left == 0 {
		s.left, s.began = s.timing.RefreshRepeat, now
		if s.second {
			s.left, s.second = s.timing.Repeat, false
		}
	}
	n := 1
	if s.timing.Interval == 0 {
		n = s.left
	}
	s.left -= n
	switch {
	case s.left > 0:
		s.at = now + s.timing.Interval
	case s.second:
		s.at = max(s.began+s.timing.Delay, now+s.timing.Interval)
	case s.timing.Refresh > 0:
		s.at = max(s.began+s.timing.Refresh, now+s.timing.Interval)
	default:
		s.at = sysclock.Never
	}
	return n
}

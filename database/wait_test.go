package database

import (
	"testing"
	"testing/synctest"
	"time"
)

func (s holdStory) waited(after, want time.Duration) {
	s.Helper()
	synctest.Sleep(after)
	if got := s.k.Report().OldestWait; got != want {
		s.Errorf("the oldest commit has waited %v, want %v", got, want)
	}
}

func TestAStreamOfShortWaitsHasNoAge(t *testing.T) {
	playHold(t, false, func(s holdStory) {
		for n := range uint64(600) {
			s.reports(Progress{Waits: true, Waiting: true, Client: true, Written: n + 4, Confirmed: n})
			s.waited(100*time.Millisecond, 0)
		}
	})
}

func TestAWaitAgesUntilTheStandbyConfirms(t *testing.T) {
	playHold(t, false, func(s holdStory) {
		s.reports(stuckCommit)
		s.waited(900*time.Millisecond, 0)
		s.waited(2500*time.Millisecond, 3*time.Second)
		s.reports(Progress{Waits: true, Written: 2, Confirmed: 1}) // cancelled, so its answer is held back
		s.waited(time.Minute, 63*time.Second)
		s.reports(Progress{Waits: true, Written: 2, Confirmed: 2})
		s.waited(200*time.Millisecond, 0)
	})
}

func TestACommitIsNotAsOldAsTheSilenceBeforeIt(t *testing.T) {
	playHold(t, false, func(s holdStory) {
		s.reports(Progress{Waits: true, Waiting: true, Written: 2, Confirmed: 1}) // the log grew without a commit
		s.waited(time.Hour, 0)
		s.reports(Progress{Waits: true, Waiting: true, Client: true, Written: 3, Confirmed: 1})
		s.waited(2500*time.Millisecond, 2*time.Second)
	})
}

package database

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func (s holdStory) waited(after, want time.Duration) {
	s.Helper()
	time.Sleep(after)
	synctest.Wait()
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

func TestAWaitAgesUntilThePartnerConfirms(t *testing.T) {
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

func TestLooksShowTheWaitWithoutAGuard(t *testing.T) {
	busy := State{Waits: true, Waiting: 9, Answering: []netip.Addr{netip.MustParseAddr("192.0.2.2")}}
	var k Keeper
	for i, look := range []struct {
		name            string
		state           State
		heartbeat, want time.Duration
	}{
		{"busy", busy, 5 * time.Millisecond, 0},
		{"still busy", busy, 0, 0},
		{"the heartbeat waits for a lock", State{Waits: true, Answering: busy.Answering}, time.Minute, 0},
		{"the partner is connected and silent", busy, 2500 * time.Millisecond, 2 * time.Second},
		{"the partner is gone", State{Waits: true, Waiting: 1}, 0, 0},
		{"and stays away", State{Waits: true, Waiting: 1}, 0, 10 * time.Second},
		{"the writer went on alone", State{}, 0, 0},
	} {
		k.waits.note(time.Duration(i+1)*10*time.Second, look.state, look.heartbeat)
		if got := k.oldestWait(); got != look.want {
			t.Errorf("%s: %v, want %v", look.name, got, look.want)
		}
	}
}

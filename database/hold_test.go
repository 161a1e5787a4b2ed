package database

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/network/screen"
	"github.com/solevip/solevip/internal/problem"
)

// heldServer is a server with a meter, and its guard.
type heldServer struct {
	*server
	own      sync.Mutex
	progress Progress
	hangs    bool
	polls    int
	held     bool
	refuses  error // the guard does

	sessions []dbstate.Session
	rules    screen.Rules
	requests chan screen.Request
}

func (s *heldServer) set(change func()) {
	s.own.Lock()
	defer s.own.Unlock()
	change()
}

func (s *heldServer) Progress(ctx context.Context) (p Progress, _ error) {
	var hangs bool
	if s.set(func() { p, hangs = s.progress, s.hangs; s.polls++ }); hangs {
		<-ctx.Done()
	}
	return p, ctx.Err()
}

func (s *heldServer) guard(what string, held bool) (err error) {
	s.add("guard: %s", what)
	s.set(func() {
		if err = s.refuses; err == nil {
			s.held = held
		}
	})
	return err
}

func (s *heldServer) Hold() error    { return s.guard("hold", true) }
func (s *heldServer) Release() error { return s.guard("release", false) }
func (s *heldServer) Discard() error { return s.guard("discard", false) }

func (s *heldServer) Holds() (held bool) {
	s.set(func() { held = s.held })
	return held
}

func (s *heldServer) Sessions(context.Context) (all []dbstate.Session, _ error) {
	s.set(func() { all = s.sessions })
	return all, nil
}

func (s *heldServer) Screen(r screen.Rules) error {
	s.set(func() { s.rules = r })
	return nil
}

func (s *heldServer) Pass(all []screen.Request) error {
	s.add("guard: pass %d", len(all))
	return nil
}

func (s *heldServer) Requests() <-chan screen.Request           { return s.requests }
func (s *heldServer) Connections() ([]screen.Connection, error) { return nil, nil }

// holdStory is a primary with a standby, of which only the holder runs.
type holdStory struct {
	*testing.T
	*heldServer
	k *Keeper
}

var stuckCommit = Progress{Waits: true, Waiting: true, Client: true, Written: 2, Confirmed: 1}

func playHold(t *testing.T, inherited bool, play func(s holdStory)) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now().Add(-time.Second)
		server := &heldServer{server: &server{tape: &tape{}, state: dbstate.State{Up: true, Writable: true}, fails: map[string]error{}}, held: inherited}
		server.requests = make(chan screen.Request, 8)
		server.progress = Progress{Waits: true, Written: 2, Confirmed: 1}
		k := NewKeeper(Options{Server: server, Guard: server, Clock: func() time.Duration { return time.Since(start) }, Log: slog.New(slog.DiscardHandler)})
		s := holdStory{t, server, k}
		s.standbyIs("b")
		k.Inherit(1)
		go k.hold.run(t.Context())
		play(s)
	})
}

func (s holdStory) standbyIs(node string) {
	s.k.Tell(dbstate.GroupState{Self: "a", Epoch: 1, Data: arbiter.Data{Primary: "a", Epoch: 1, Standby: node}})
}

func (s holdStory) reports(p Progress) { s.set(func() { s.progress = p }) }

func (s holdStory) within(d time.Duration, want ...string) {
	s.Helper()
	synctest.Sleep(d)
	if diff := cmp.Diff(want, s.take()); diff != "" {
		s.Errorf("(-want +got):\n%s", diff)
	}
	if got := s.k.Report().AnswersHeld; got != s.Holds() {
		s.Errorf("the report says that answers are held: %v", got)
	}
}

func (s holdStory) getsStuck() {
	s.Helper()
	s.reports(stuckCommit)
	s.within(400*time.Millisecond, "guard: hold")
}

func TestAnswersAreHeldUntilTheStandbyConfirms(t *testing.T) {
	playHold(t, false, func(s holdStory) {
		s.within(time.Minute)
		s.getsStuck()
		s.reports(Progress{Waits: true, Written: 2, Confirmed: 1}) // the wait was cancelled
		s.within(time.Hour)
		s.reports(Progress{Waits: true, Written: 2, Confirmed: 2})
		s.within(200*time.Millisecond, "guard: release")
	})
}

func TestAnswersAreHeldUntilTheLedgerAgreed(t *testing.T) {
	playHold(t, false, func(s holdStory) {
		s.getsStuck()
		s.reports(Progress{}) // somebody switched the wait off
		s.within(time.Minute)
		s.standbyIs("")
		s.within(200*time.Millisecond, "guard: release")
	})
}

func TestAPollThatHangsDelaysNoHold(t *testing.T) {
	playHold(t, false, func(s holdStory) {
		s.reports(stuckCommit)
		s.within(130 * time.Millisecond)
		s.set(func() { s.hangs = true })
		s.within(300*time.Millisecond, "guard: hold")
	})
}

func TestAHoldOfAnEarlierProcessGoesOn(t *testing.T) {
	playHold(t, true, func(s holdStory) {
		s.within(time.Minute)
		s.reports(Progress{Waits: true, Written: 2, Confirmed: 2})
		s.within(200*time.Millisecond, "guard: release")
	})
}

func TestAGuardThatFailsIsAskedAgain(t *testing.T) {
	playHold(t, false, func(s holdStory) {
		s.set(func() { s.refuses = errors.New("no buffer space") })
		s.getsStuck()
		s.set(func() { s.refuses = nil })
		s.within(125*time.Millisecond, "guard: hold")
	})
}

func TestADemotionDiscardsHeldAnswersOnceTheServerIsReadOnly(t *testing.T) {
	playHold(t, false, func(s holdStory) {
		s.getsStuck()
		s.fails["demote"], s.fails["kill"] = errors.New("hangs"), errors.New("hangs")
		if s.k.Demote(s.Context(), time.Second, false) == nil {
			s.Fatal("the demotion succeeded")
		}
		s.take()
		if s.within(time.Minute); !s.Holds() {
			s.Error("the hold ended while the server may be writable")
		}

		clear(s.fails)
		if err := s.k.Demote(s.Context(), time.Second, false); err != nil {
			s.Fatal(err)
		}
		if done := s.take(); len(done) < 2 || done[len(done)-1] != "guard: discard" {
			s.Errorf("the discard is not the last step: %q", done)
		}
		s.within(time.Second)
		s.set(func() { s.polls = 0 })
		s.within(time.Minute)
		if s.polls > 0 {
			s.Errorf("a read-only server was polled %d times", s.polls)
		}
	})
}

func TestAHoldRaisesNoWarningAboutSlowLogins(t *testing.T) {
	playHold(t, false, func(s holdStory) {
		s.becomes(dbstate.State{Up: true, Writable: true,
			Problems: []dbstate.Problem{{Code: problem.LoginsSlow, Warns: true}}}, dbstate.Stop{})
		s.k.check(s.Context())
		warns := func(when string, want bool) {
			if got := s.k.Report().Problems; (len(got) > 0) != want {
				s.Errorf("%s: %v", when, got)
			}
		}
		warns("before the hold", true)
		s.getsStuck()
		warns("during the hold", false)
		s.standbyIs("")
		s.reports(Progress{})
		s.within(5*time.Second, "guard: release")
		warns("soon after the hold", false)
		s.within(loginsRecover)
		warns("long after the hold", true)
	})
}

func TestASwitchoverWaitsBrieflyForHeldReplies(t *testing.T) {
	playHold(t, false, func(s holdStory) {
		wait := func() time.Duration {
			began := time.Now()
			s.k.hold.awaitRelease(s.Context())
			return time.Since(began)
		}
		if d := wait(); d != 0 {
			s.Errorf("waited %v without a hold", d)
		}
		s.getsStuck()
		if d := wait(); d != releaseWithin || !s.Holds() {
			s.Errorf("with an unconfirmed commit: waited %v, held: %v", d, s.Holds())
		}
		s.reports(Progress{Waits: true, Written: 2, Confirmed: 2})
		if d := wait(); d >= releaseWithin || s.Holds() {
			s.Errorf("with a confirmed commit: waited %v, held: %v", d, s.Holds())
		}
	})
}

func TestACancelPassesOnlyAfterAConfirmationOrTheHold(t *testing.T) {
	playHold(t, false, func(s holdStory) {
		s.set(func() { s.sessions = []dbstate.Session{{Port: 1, Writes: true}} })
		s.reports(Progress{Waits: true, Written: 2, Confirmed: 2})
		s.within(time.Minute + time.Millisecond)
		s.requests <- screen.Request{Cancel: true}
		if s.within(10 * time.Millisecond); len(s.k.heartbeatNow) == 0 {
			s.Error("the idle standby gets no heartbeat to confirm")
		}
		s.reports(Progress{Waits: true, Written: 3, Confirmed: 3})
		s.within(5*time.Millisecond, "guard: pass 1")

		s.reports(Progress{Waits: true, Waiting: true, Written: 4, Confirmed: 3})
		s.requests <- screen.Request{Cancel: true}
		s.within(200 * time.Millisecond)
		s.within(50*time.Millisecond, "guard: hold", "guard: pass 1")

		if s.k.hold.end(); s.rules.Active() {
			s.Errorf("after the demotion: %+v", s.rules)
		}
	})
}

func TestAFailedDiscardIsRepeated(t *testing.T) {
	playHold(t, true, func(s holdStory) {
		s.reports(stuckCommit)
		s.within(time.Second)
		s.set(func() { s.refuses = errors.New("no buffer space") })
		s.k.hold.end()
		s.within(1500*time.Millisecond, "guard: discard", "guard: discard")
		s.set(func() { s.refuses = nil })
		if s.within(time.Minute, "guard: discard"); s.Holds() {
			s.Error("the demoted server's replies are still held")
		}
	})
}

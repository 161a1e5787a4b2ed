package database

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/internal/problem"
)

var errRejected = &LoginError{Message: "access denied"}

func TestAPrimaryThatRejectsTheLoginIsLeftRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 5*time.Second, writable, serving)
		b.standbySays(ready, nil)
		b.after(1100 * time.Millisecond)
		for range 2 { // two missed checks that are a minute apart are not one stall
			b.stalls(func(s *dbstate.State) { *s = dbstate.State{Process: dbstate.ProcessRuns} })
			want(t, b.after(control.CheckEvery))
			b.seeder.becomes(errRejected.State(), dbstate.Stop{})
			want(t, b.after(time.Minute))
		}
		if why := b.Fault(); why != "" || !b.warns(problem.LoginsRefused) || b.warns(problem.ServerSilent) || !b.told().LockedOut {
			t.Errorf("the fault is %q, and the problems are %v", why, b.Report().Problems)
		}
		if err := b.Demote(t.Context(), time.Second, true); !errors.Is(err, ErrKept) {
			t.Errorf("a switchover ends with %v", err)
		}
		want(t, b.after(control.CheckEvery))
		b.seeder.becomes(dbstate.State{Process: dbstate.ProcessGone}, dbstate.Stop{})
		if b.after(control.CheckEvery); b.Fault() == "" {
			t.Error("a crash causes no failover")
		}
	})
}

func TestARejectedLoginOnNewDataIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 5*time.Second, writable, serving)
		b.standbySays(ready, nil)
		b.after(1100 * time.Millisecond)
		rejected := &LoginError{Message: "access denied", NewData: true}
		b.seeder.becomes(rejected.State(), dbstate.Stop{})
		want(t, b.after(time.Minute))
		if !b.told().NewData || !b.warns(problem.LoginsRefused) || rejected.Problem().Verb != "rebuild" {
			t.Errorf("the facts are %+v, and the problems are %v", b.told(), b.Report().Problems)
		}
	})
}

func TestAHeartbeatThatCannotLogInCausesNoFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 5*time.Second, writable, serving)
		b.standbySays(ready, nil)
		b.after(1100 * time.Millisecond)
		b.seeder.set(func() { b.seeder.commit = func(context.Context) error { return errRejected } })
		want(t, b.after(time.Minute))
		if why := b.Fault(); why != "" || !b.told().LockedOut {
			t.Errorf("the fault is %q, and the facts are %+v", why, b.told())
		}
	})
}

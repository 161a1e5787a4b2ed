package database

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
)

func (s *server) Stopped() dbstate.Stop {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stop
}

// becomes is what somebody else does to the server.
func (s *server) becomes(state dbstate.State, stop dbstate.Stop) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state, s.stop = state, stop
}

var (
	stopping = dbstate.Stop{Ordered: true, Undo: "systemctl start db"}
	stopped  = dbstate.Stop{Ordered: true, Done: true, Undo: "systemctl start db"}
)

func TestAStoppedServerStaysStoppedAndACrashedOneDoesNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 5*time.Second, replica, follows)
		b.server.becomes(dbstate.State{}, stopped)
		want(t, b.after(time.Hour))
		if r := b.Report(); r.Doing != stopped.String() || b.Fault() == "" {
			t.Errorf("it reports %q, and the fault %q", r.Doing, b.Fault())
		}
		if err := b.Promote(t.Context(), 4); err == nil {
			t.Error("it was promoted")
		}
		want(t, b.after(time.Second))
		b.server.becomes(dbstate.State{}, dbstate.Stop{})
		want(t, b.after(5*time.Second), "server: start as 2", "server: follow db2 standby=true")
	})
}

func TestAStoppedPrimaryHandsOverWhenItsServerHasEnded(t *testing.T) {
	alone := serving
	alone.Data.Standby, alone.Data.RunID = "", ""
	restarted := serving
	restarted.Data.RunID = "an earlier one"
	for name, row := range map[string]struct {
		g     dbstate.GroupState
		stop  dbstate.Stop
		after time.Duration
		moves bool
	}{
		"it has ended":                                  {serving, stopped, 2 * time.Second, true},
		"it still ends, and must not be killed":         {serving, stopping, 2 * time.Minute, false},
		"it hangs while it ends":                        {serving, stopping, control.ShutdownLimit + time.Second, true},
		"it has ended, and so has the standby's":        {restarted, stopped, time.Hour, false},
		"it has ended, and nobody else may be promoted": {alone, stopped, time.Hour, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, 5*time.Second, dbstate.State{}, row.g)
				b.Inherit(3)
				b.server.becomes(dbstate.State{}, row.stop)
				want(t, b.after(row.after))
				if moves := b.Fault() != ""; moves != row.moves {
					t.Errorf("the fault is %q", b.Fault())
				}
			})
		})
	}
}

func TestALongWriteDoesNotKeepTheGroupOnAServerThatIsBeingStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 5*time.Second, writable, serving)
		b.Inherit(3)
		b.server.becomes(writable, stopping)
		b.server.fail("demote", errHangs)
		time.AfterFunc(time.Second, func() { // the write ends only when it is cut off
			b.server.mu.Lock()
			defer b.server.mu.Unlock()
			clear(b.server.fails)
		})
		if err := b.Demote(t.Context(), 10*time.Second, true); err != nil {
			t.Error(err)
		}
		want(t, b.tape.take(), "server: demote patient=true", "server: demote patient=false")
	})
}

func TestAStandbyThatGetsTheGroupWhileItEndsIsNotKilled(t *testing.T) {
	for name, row := range map[string]struct {
		state dbstate.State
		done  []string
	}{
		"it was never promoted":     {dbstate.State{}, nil},
		"it may have been promoted": {replica, []string{"server: demote patient=false"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, 5*time.Second, replica, follows)
				b.server.becomes(row.state, stopping)
				b.server.fail("promote", context.Canceled)
				if err := b.Promote(t.Context(), 4); err == nil {
					t.Error("it was promoted")
				}
				b.tape.take()
				if err := b.Demote(t.Context(), time.Second, false); err != nil {
					t.Error(err)
				}
				want(t, b.tape.take(), row.done...)
			})
		})
	}
}

func TestTheFirstPrimaryIsNeverDemoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 5*time.Second, dbstate.State{Up: true, Writable: true, RunID: "run1"},
			dbstate.GroupState{Epoch: 1, Data: arbiter.Data{Primary: "db1"}})
		want(t, b.after(time.Minute))
		if err := b.Promote(t.Context(), 1); err != nil {
			t.Error(err)
		}
		want(t, b.after(time.Minute), "ledger: setprimary", "server: promote wait=false")
	})
}

func TestAServerThatTookAnothersPlaceIsReadOnlyUntilItHasTheGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 5*time.Second, dbstate.State{Up: true, Writable: true}, dbstate.GroupState{Data: arbiter.Data{Primary: "db1", Former: "db2"}})
		want(t, b.after(time.Minute), "server: demote patient=false")
	})
}

func TestACancelledDemotionKillsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 5*time.Second, dbstate.State{Up: true, Writable: true}, dbstate.GroupState{Epoch: 3, Data: arbiter.Data{Primary: "db1", Epoch: 3}})
		b.server.fail("demote", errHangs)
		want(t, b.after(time.Second), "server: demote patient=false")
		if err := b.Promote(context.Background(), 3); err != nil {
			t.Error(err)
		}
		want(t, b.tape.take(), "server: catch-up", "ledger: setprimary", "server: promote wait=true")
	})
}

func TestAStoppedPrimaryReportsItsFaultBeforeItsDemotionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alone := serving
		alone.Data.Standby, alone.Data.RunID = "", ""
		b := newBench(t, 5*time.Second, dbstate.State{}, alone)
		var ineligible atomic.Bool
		b.o.Changed = func() { ineligible.Store(b.Fault() != "") }
		b.Inherit(3)
		b.server.becomes(dbstate.State{}, stopped)
		b.after(time.Minute)
		if err := b.Demote(t.Context(), time.Second, false); err != nil || !ineligible.Load() {
			t.Errorf("its node would ask for the group again; error: %v", err)
		}
	})
}

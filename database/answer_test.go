package database

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
)

// busy is a server that answers no look until some time.
type busy struct {
	Driver
	until time.Time
	state dbstate.State
	done  []string
}

func (b *busy) Check(context.Context) dbstate.State {
	if time.Now().Before(b.until) {
		time.Sleep(time.Second)
		return dbstate.State{}
	}
	return b.state
}

func (b *busy) CatchUp(context.Context) (dbstate.State, error) {
	b.done = append(b.done, "catch-up")
	return b.state, nil
}

func (b *busy) Promote(context.Context, bool) error {
	b.done = append(b.done, "promote")
	return nil
}

func TestADetachDoesNotDemoteABusyPrimary(t *testing.T) {
	for name, row := range map[string]struct {
		silent time.Duration
		state  dbstate.State
		done   []string
		fails  bool
	}{
		"a writable one is left alone": {3 * time.Second, writable, nil, false},
		"a read-only one is promoted": {3 * time.Second, dbstate.State{Up: true}, []string{"catch-up", "promote"},
			false},
		"one that hangs is named": {time.Hour, writable, nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				s := &busy{until: began.Add(row.silent), state: row.state}
				if err := PromoteStep(s).Do(t.Context()); (err != nil) != row.fails || time.Since(began) > answerWithin+time.Second {
					t.Errorf("after %v: %v", time.Since(began), err)
				}
				want(t, s.done, row.done...)
			})
		})
	}
}

func TestAPrimaryThatMissesACheckDuringAStepKeepsTheGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := writable
		s.Writable = false
		b := newBench(t, 5*time.Second, s, serving)
		b.Inherit(3)
		b.server.fail("catch-up", errHangs)
		want(t, b.after(time.Second/2), "server: catch-up")
		b.server.missesChecks(time.Hour)
		b.after(defaultDownAfter - control.CheckEvery)
		if why := b.Fault(); why != "" || b.Report().Up {
			t.Errorf("before the limit the fault is %q, and the server is up: %v", why, b.Report().Up)
		}
		if b.after(2 * time.Second); b.Fault() == "" {
			t.Error("a server that hangs during a step keeps the group")
		}
	})
}

func TestAPlannedMoveDoesNotKillABusyPrimary(t *testing.T) {
	patient := []string{"server: demote patient=true", "server: undo-demote"}
	for name, row := range map[string]struct {
		before, silent time.Duration
		done           []string
		downAfter      time.Duration
	}{
		"it has missed the last check": {2 * time.Second, 4 * time.Second, patient, defaultDownAfter},
		"it misses the move's check":   {0, time.Second, patient, defaultDownAfter},
		"it hangs":                     {2 * time.Second, time.Hour, []string{"server: kill"}, defaultDownAfter},
		"it hangs, and down_after is long": {2 * time.Second, time.Hour,
			[]string{"server: demote patient=false", "server: kill"}, 12 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newCluster(t, time.Minute, writable, serving)
				b.seeder.fail("demote", errHangs)
				b.seeder.fail("start", errHangs)
				b.after(1100 * time.Millisecond)
				b.Keeper.mu.Lock()
				b.machine.DownAfter = row.downAfter
				b.Keeper.mu.Unlock()
				b.seeder.missesChecks(row.silent)
				if row.silent == time.Hour {
					b.stalls(func(*dbstate.State) {})
				}
				b.after(row.before)
				began := time.Now()
				err := b.Demote(t.Context(), 2*time.Second, true)
				kept, limit := errors.Is(err, ErrKept), min(row.downAfter, control.LeastTolerance)
				if kept { // it waits for the server's response, and then for the demotion that hangs
					limit = row.silent + killLimit
				}
				if kept != (row.silent < time.Hour) || time.Since(began) > limit+control.CheckEvery {
					t.Errorf("after %v: %v", time.Since(began), err)
				}
				want(t, b.tape.take(), row.done...)
			})
		})
	}
}

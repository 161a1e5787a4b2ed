package database

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
)

func TestADeposedPrimaryLetsNoReplyOut(t *testing.T) {
	for name, data := range map[string]arbiter.Data{
		"its successor is alone":        {Primary: "b", Epoch: 2},
		"its successor has a standby":   {Primary: "b", Epoch: 2, Standby: "c"},
		"its successor is detached now": {Primary: "b", Epoch: 2, DetachedBy: "root"},
	} {
		t.Run(name, func(t *testing.T) {
			playHold(t, false, func(s holdStory) {
				s.getsStuck()
				s.k.Tell(dbstate.GroupState{Self: "a", Taken: true, Data: data})
				s.within(time.Minute)
				if err := s.k.Demote(s.Context(), time.Second, false); err != nil {
					s.Fatal(err)
				}
				s.within(0, "server: demote patient=false", "guard: discard")
			})
		})
	}
}

func TestAPrimaryThatMayBeDeposedIsKilledPromptly(t *testing.T) {
	demote := func(k *Keeper, ctx context.Context) { _ = k.Demote(ctx, time.Minute, false) }
	for name, row := range map[string]struct {
		unfenced, stalls, killed bool
		g                        dbstate.GroupState
		run                      func(*Keeper, context.Context)
	}{
		"by a new daemon without a ledger": {true, true, true, dbstate.GroupState{CutOff: true}, demote},
		"by the keeper itself":             {true, true, true, dbstate.GroupState{Maintenance: true, Data: arbiter.Data{Primary: "db2", Epoch: 4}}, (*Keeper).Run},
		"after a detach":                   {true, true, true, dbstate.GroupState{Data: arbiter.Data{Primary: "db2", Epoch: 4, Former: "db1", Clean: true, Position: "1", DetachedBy: "root"}}, (*Keeper).Run},
		"not for a long statement":         {true, false, false, dbstate.GroupState{CutOff: true}, demote},
		"not while it has the lease":       {true, true, false, serving, demote},
		"not where a fence comes first":    {false, true, false, dbstate.GroupState{CutOff: true}, demote},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, start := &server{tape: &tape{}, state: writable, fails: map[string]error{"demote": errHangs}},
					time.Now().Add(-time.Hour)
				k := NewKeeper(Options{Server: s, Unfenced: row.unfenced, Clock: func() time.Duration { return time.Since(start) }})
				if row.stalls {
					s.state.Waiting = 1
				}
				row.g.Self = "db1"
				k.Tell(row.g)
				go row.run(k, t.Context())
				time.Sleep(1500 * time.Millisecond)
				if done := s.take(); slices.Contains(done, "server: kill") != row.killed {
					t.Errorf("done: %q", done)
				}
			})
		})
	}
}

package databases

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// The server may still accept writes, so only a fence can move the group.
func TestAPrimaryThatWasNotFoundKeepsItsStandbyAndIsNotDemoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		k := database.NewKeeper(database.Options{
			Server:     newUnreachable(errors.New("no unit")),
			AloneAfter: 5 * time.Second,
			Clock:      func() time.Duration { return time.Since(began) + time.Hour },
			Agree: func(_ context.Context, c arbiter.Command) error {
				t.Errorf("it proposes %T", c)
				return nil
			},
		})
		k.Tell(dbstate.GroupState{
			Self: "a", Epoch: 3, Holds: true, Data: arbiter.Data{Primary: "a", Epoch: 3, Standby: "b", RunID: "1"},
			Members: []dbstate.Member{{Node: "a", Alive: true}, {Node: "b", RunID: "1", Alive: true, Fresh: true}},
		})
		k.Inherit(3)
		var running sync.WaitGroup
		running.Go(func() { k.Run(t.Context()) })
		t.Cleanup(running.Wait)

		synctest.Sleep(time.Minute)
		if r := k.Report(); r.Up || len(r.Problems) == 0 || r.Problems[0].Code != problem.ServerNotFound {
			t.Errorf("it reports %+v", r)
		}
		for _, planned := range []bool{true, false} {
			if k.Demote(t.Context(), time.Second, planned) == nil {
				t.Errorf("a demotion succeeds; planned: %v", planned)
			}
		}
		if k.Promote(t.Context(), 4) == nil {
			t.Error("a promotion succeeds")
		}
	})
}

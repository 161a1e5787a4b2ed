package database

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
)

func detached(primary string) dbstate.GroupState {
	return dbstate.GroupState{Self: "db1", Members: []dbstate.Member{one, two}, Epoch: 3, Holds: true, Data: arbiter.Data{Primary: primary, Epoch: 3, DetachedBy: "ann"}}
}

func TestADetachedServerIsLeftAlone(t *testing.T) {
	for name, row := range map[string]struct {
		primary string
		state   dbstate.State
		done    []string
	}{
		"the primary's wait ends":             {"db1", writable, []string{"server: disable-sync"}},
		"a read-only primary is not promoted": {"db1", dbstate.State{Up: true, RunID: "run1"}, nil},
		"a server that is down stays down":    {"db1", dbstate.State{}, nil},
		"a replica is not re-pointed":         {"db2", dbstate.State{Up: true, RunID: "run1"}, nil},
		"a writable one is not demoted":       {"db2", writable, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, 5*time.Second, row.state, detached(row.primary))
				want(t, b.after(time.Minute), row.done...)
				if err := b.Promote(t.Context(), 3); err != nil {
					t.Error(err)
				}
				if err := b.Demote(t.Context(), time.Second, false); err != nil {
					t.Error(err)
				}
				want(t, b.after(time.Minute))
				if fault := b.Fault(); fault != "" {
					t.Errorf("the node is unfit: %s", fault)
				}
			})
		})
	}
}

func TestAPrimaryThatIsAttachedAgainStaysWritable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := detached("db1")
		b := newBench(t, 5*time.Second, dbstate.State{Up: true, Writable: true, RunID: "run1"}, g)
		if err := b.Promote(t.Context(), 3); err != nil {
			t.Fatal(err)
		}
		g.Data.DetachedBy = ""
		b.Tell(g)
		want(t, b.after(time.Minute))
	})
}

func TestADetachWaitsUntilTheKeeperKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 5*time.Second, replica, follows)
		began := time.Now()
		time.AfterFunc(3*time.Second, func() { b.Tell(detached("db2")) })
		if err := b.AwaitDetached(t.Context()); err != nil || time.Since(began) < 3*time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

package database

import (
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/gauge"
)

// failoverToThird tells a replica of db2 that db3 has become the primary, with db2 as its standby.
func failoverToThird(b *bench) {
	third := dbstate.Member{Peer: dbstate.Peer{Node: "db3", Address: netip.MustParseAddrPort("10.0.0.7:3306")},
		RunID: "run3", Alive: true}
	b.server.fail("follow", nil)
	b.Tell(dbstate.GroupState{Self: "db1", Members: []dbstate.Member{one, two, third}, Holds: true,
		Data: arbiter.Data{Primary: "db3", Epoch: 4, Standby: "db2", RunID: "run2"}})
}

func TestAnUnreachableFormerPrimaryDoesNotDelayAReplica(t *testing.T) {
	for name, c := range map[string]struct {
		err   error
		lasts time.Duration
	}{
		"an attempt hangs":  {errHangs, 2 * time.Second},
		"attempts back off": {errors.New("no route to host"), 40 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, 5*time.Second, dbstate.State{Up: true, RunID: "run1"}, follows)
				b.server.fail("follow", c.err)
				if len(b.after(c.lasts)) == 0 {
					t.Fatal("the replica did not try to reach db2")
				}
				failoverToThird(b)
				want(t, b.after(time.Second/2), "server: follow db3 standby=false")
			})
		})
	}
}

func TestANewPrimaryInterruptsNoRewind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 5*time.Second, dbstate.State{Up: true, RunID: "run1"}, follows)
		b.server.fail("follow", errHangs)
		want(t, b.after(time.Second), "server: follow db2 standby=true")
		gauge.Work(gauge.With(t.Context(), &b.copies.running), "rewinding")
		failoverToThird(b)
		want(t, b.after(20*time.Second))
		want(t, b.after(10*time.Second), "server: follow db3 standby=false")
	})
}

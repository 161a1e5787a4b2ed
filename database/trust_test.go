package database

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
)

// A backup of a primary with a standby has the setting that makes commits wait. A snapshot also has
// its run ID and its copy's ID.
func TestOlderDataThatWaitAreDemotedAndKeepTheStandby(t *testing.T) {
	for name, row := range map[string]struct {
		alone       time.Duration
		runID, copy string
	}{
		"a backup":                  {5 * time.Second, "new", "c9"},
		"a backup, and never alone": {0, "new", "c9"},
		"a snapshot":                {5 * time.Second, writable.RunID, "c1"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newCluster(t, row.alone, writable, serving)
				b.after(1100 * time.Millisecond)
				b.seeder.set(func() {
					b.seeder.state, b.seeder.fails["start"] = dbstate.State{}, errors.New("not yet")
				})
				b.after(3 * time.Second)
				b.seeder.set(func() {
					b.seeder.row, b.seeder.state = dbstate.Heartbeat{Data: "D", Number: 20},
						dbstate.State{Up: true, Writable: true, Waits: true, RunID: row.runID, Copy: row.copy}
				})
				did := b.after(time.Minute)
				if b.Report().Writable || b.Fault() == "" || b.data().Standby != "db2" {
					t.Errorf("writable: %v, fault %q, standby %q, after %q", b.Report().Writable, b.Fault(),
						b.data().Standby, did)
				}
			})
		})
	}
}

// reportOfPrimary passes a report from the primary db2 to the replica db1.
func (b *cluster) reportOfPrimary(f proof.Facts) {
	primary := two
	primary.Report, primary.Fresh = arbiter.Served{Copy: "c2", Facts: f.String()}, true
	b.Tell(dbstate.GroupState{Self: "db1", Data: b.data(), Holds: true, Members: []dbstate.Member{one, primary}})
}

func TestNobodyFollowsAPrimaryThatLacksWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, time.Minute, replica, follows)
		b.after(time.Second)
		b.reportOfPrimary(proof.Facts{Up: true, Lacks: "the data on db2 lack the writes of about 30 s"})
		b.seeder.set(func() { b.seeder.state.Connected = false })
		want(t, b.after(time.Minute))
	})
}

func TestACopyWaitsForWordThatTheGapIsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, time.Minute, replica, follows)
		b.reportOfPrimary(proof.Facts{Up: true, Writable: true, Gap: true, Breaks: "the log was reset"})
		get := func() (io.ReadCloser, error) {
			b.tape.add("a copy begins")
			return io.NopCloser(nil), nil
		}
		if err := b.RebuildFrom(t.Context(), get); err == nil {
			t.Error("a copy was made while the gap lasts")
		}
		b.tape.take()
		time.AfterFunc(proof.Every, func() { b.reportOfPrimary(proof.Facts{Up: true, Writable: true}) })
		if err := b.RebuildFrom(t.Context(), get); err != nil {
			t.Error(err)
		}
		if did := b.tape.take(); len(did) < 3 || did[1] != "a copy begins" || did[2] != "server: replace" {
			t.Errorf("the copy that began during the gap is not thrown away: %q", did)
		}
	})
}

func TestWhatHappensToDetachedDataIsTheOperatorsMatter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, time.Minute, writable, serving)
		b.after(1100 * time.Millisecond)
		if err := b.agree(t.Context(), arbiter.Detach{Node: "db1", Group: "orders", Epoch: 3, Operator: "ann"}); err != nil {
			t.Fatal(err)
		}
		b.after(2 * time.Second)
		b.seeder.set(func() {
			b.seeder.row, b.seeder.state = dbstate.Heartbeat{},
				dbstate.State{Up: true, Writable: true, RunID: "new", Copy: "c9"}
		})
		b.after(2 * time.Second)
		b.newest = b.Served("").Committed
		if err := b.agree(t.Context(), arbiter.Detach{Node: "db1", Group: "orders", Epoch: 3, Operator: "ann", Undo: true, Seen: b.data().Serial}); err != nil {
			t.Fatal(err)
		}
		if did := b.after(time.Minute); !b.Report().Writable || !b.told().HasHeartbeat {
			t.Errorf("fault %q, after %q", b.Fault(), did)
		}
	})
}

// A primary with a standby starts its server only when it claims the group, and a node with a fault
// claims nothing.
func TestAPrimaryWhoseDataWerePutBackMayClaimAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, time.Minute, dbstate.State{}, serving)
		b.after(time.Millisecond)
		b.seeder.set(func() {
			b.seeder.row, b.seeder.state = dbstate.Heartbeat{Data: "D", Number: 49},
				dbstate.State{Up: true, RunID: "new", Copy: "c9"}
		})
		b.after(4 * time.Second)
		if err := b.Demote(t.Context(), time.Second, false); err != nil {
			t.Fatal(err)
		}
		if b.after(time.Minute); b.Fault() == "" {
			t.Error("older data are no fault")
		}
		b.seeder.set(func() { b.seeder.state = dbstate.State{} })
		if b.after(time.Minute); b.Fault() != "" {
			t.Errorf("its server was stopped to put other data back, and it stays at fault: %s", b.Fault())
		}
	})
}

func TestAPrimaryReportsItsSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, time.Minute, writable, serving)
		b.seeder.set(func() { b.seeder.state.Slots = &dbstate.Slots{Names: []string{"barman", "cdc"}} })
		b.after(2 * time.Second)
		if got := b.told().Slots; got == nil || got.Names != "barman, cdc" {
			t.Errorf("the report has %+v", got)
		}
	})
}

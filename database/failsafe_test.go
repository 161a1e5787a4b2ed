package database

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
)

// ledgerIsLate is the start of an outage, when the other member still seems alive.
func ledgerIsLate(g *dbstate.GroupState) { g.CutOff, g.Members[1].Outdated = true, true }

func ledgerIsAway(g *dbstate.GroupState) {
	ledgerIsLate(g)
	g.Failsafe, g.Members[1].Promised = g.Epoch != 0, g.Epoch == 0
	g.Members[1].Alive, g.Members[1].Fresh = false, false
}

func ledgerReturns(g *dbstate.GroupState) {
	g.CutOff, g.Failsafe, g.Members[1].Alive = false, false, true
}

// withoutLedger plays a story of db1 after the ledger has gone.
func withoutLedger(t *testing.T, s dbstate.State, g dbstate.GroupState, play func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 5*time.Second, s, g)
		b.after(1100 * time.Millisecond)
		other := ready
		other.Writable = !s.Writable
		b.standbySays(other, ledgerIsAway)
		want(t, b.after(time.Minute))
		play(t, b)
	})
}

func (b *cluster) shows(change func(*dbstate.State)) {
	b.seeder.set(func() { change(&b.seeder.state) })
}

func TestWithoutLedgerCommitsWaitForTheStandby(t *testing.T) {
	for _, standbyFirst := range []bool{true, false} {
		withoutLedger(t, writable, serving, func(t *testing.T, b *cluster) {
			b.shows(func(s *dbstate.State) { s.Answering = nil })
			want(t, b.after(10*time.Minute))
			if doing := b.Report().Doing; b.Fault() != "" || b.Ails() || !strings.Contains(doing, "without a quorum") {
				t.Errorf("fault %q, ails %v, doing %q", b.Fault(), b.Ails(), doing)
			}
			steps := []string{"ledger: arbiter.DropStandby", "server: disable-sync"}
			if standbyFirst {
				b.shows(func(s *dbstate.State) { s.Answering = writable.Answering })
				steps = nil
			}
			b.standbySays(ready, ledgerReturns)
			want(t, b.after(control.CheckEvery), steps...)
		})
	}
}

func TestWithoutLedgerAStandbysOldReportEndsNoStandbyRole(t *testing.T) {
	withoutLedger(t, writable, serving, func(t *testing.T, b *cluster) {
		old := ready
		old.Received = old.Applied
		b.standbySays(old, ledgerReturns)
		want(t, b.after(3*time.Second))
		b.standbySays(old, func(g *dbstate.GroupState) { g.Members[1].Outdated = false })
		if did := b.after(control.CheckEvery); !slices.Contains(did, "ledger: arbiter.DropStandby") {
			t.Errorf("a current report of missing heartbeats led to %q", did)
		}
	})
}

func TestWithoutLedgerAPrimaryWhoseCommitsDontWaitIsDemoted(t *testing.T) {
	withoutLedger(t, writable, serving, func(t *testing.T, b *cluster) {
		b.shows(func(s *dbstate.State) { s.Waits = false })
		want(t, b.after(time.Minute), "server: demote patient=false")
		if b.Fault() != "" || b.Ails() {
			t.Error("it leaves the group to a standby that may lack writes")
		}
		b.standbySays(ready, ledgerReturns)
		did := b.after(time.Nanosecond)
		want(t, did[:min(3, len(did))], "server: catch-up", "ledger: arbiter.SetPrimary", "server: promote wait=true")
	})
}

func TestWithoutLedgerAStalledPrimaryIsNotKilled(t *testing.T) {
	withoutLedger(t, writable, serving, func(t *testing.T, b *cluster) {
		b.standbySays(ready, func(g *dbstate.GroupState) { ledgerReturns(g); ledgerIsLate(g) })
		b.stalls(on(dbstate.OnStorage))
		want(t, b.after(time.Minute))
		if b.Fault() != "" || !b.Ails() {
			t.Errorf("fault %q, ails %v", b.Fault(), b.Ails())
		}
	})
}

func TestWithoutLedgerACrashedPrimaryWaitsForItsRole(t *testing.T) {
	withoutLedger(t, writable, serving, func(t *testing.T, b *cluster) {
		b.shows(func(s *dbstate.State) { *s = dbstate.State{Process: dbstate.ProcessGone} })
		want(t, b.after(time.Minute))
		if !b.Ails() {
			t.Error("a standby that reaches the ledger would never take over")
		}
	})
}

func TestWithoutLedgerNoStandbyIsAdded(t *testing.T) {
	s, g := writable, serving
	s.Waits, s.Answering, g.Data.Standby, g.Data.RunID = false, nil, "", ""
	withoutLedger(t, s, g, func(t *testing.T, b *cluster) {
		b.standbySays(ready, func(g *dbstate.GroupState) { ledgerReturns(g); ledgerIsLate(g) })
		b.shows(func(s *dbstate.State) { s.Answering = writable.Answering })
		want(t, b.after(time.Minute))
	})
}

func TestWithoutLedgerAPrimaryOutOfServiceStaysWritable(t *testing.T) {
	withoutLedger(t, writable, serving, func(t *testing.T, b *cluster) {
		if err := b.Rest(t.Context(), time.Second); !errors.Is(err, ErrKept) {
			t.Errorf("the move ended with %v", err)
		}
		want(t, b.after(time.Second))
	})
}

func TestWithoutLedgerARestartedStandbyFollowsAgain(t *testing.T) {
	withoutLedger(t, replica, follows, func(t *testing.T, b *cluster) {
		b.shows(func(s *dbstate.State) { *s = dbstate.State{Process: dbstate.ProcessGone, Copy: s.Copy} })
		want(t, b.after(time.Minute), "server: start as 2", "server: follow db2 standby=true")
	})
}

// The primary's server may have died unreported, and a new receiver may forget acknowledged writes.
func TestWithoutLedgerACompleteStandbyIsLeftAlone(t *testing.T) {
	withoutLedger(t, replica, follows, func(t *testing.T, b *cluster) {
		b.shows(func(s *dbstate.State) { s.Connected = false })
		want(t, b.after(time.Minute))
		old := ready
		old.Writable = true
		b.standbySays(old, ledgerReturns)
		want(t, b.after(3*time.Second))
	})
}

func TestWithoutLedgerAndRecordAReplicaIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 5*time.Second, replica, dbstate.GroupState{CutOff: true})
		want(t, b.after(time.Minute))
		if doing := b.Report().Doing; b.Fault() != "" || strings.Contains(doing, "db init") {
			t.Errorf("fault %q, doing %q", b.Fault(), doing)
		}
	})
}

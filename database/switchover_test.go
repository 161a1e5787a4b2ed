package database

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/proof"
)

// mover is a prover that notes each flush and drain.
type mover struct {
	*seeder
	blocked bool // its standby applies nothing
}

func (m mover) Flush(ctx context.Context) error { return m.do(ctx, "flush", func(*dbstate.State) {}) }
func (m mover) Drain(ctx context.Context) error { return m.do(ctx, "drain", func(*dbstate.State) {}) }

func (m mover) OpenStandbyWatch(context.Context, dbstate.Peer) (StandbyWatch, error) {
	return standbyWatch{m.blocked}, nil
}

type standbyWatch struct{ blocked bool }

func (standbyWatch) Close() {}

func (w standbyWatch) AwaitApplied(ctx context.Context) error {
	if w.blocked {
		<-ctx.Done()
	}
	return ctx.Err()
}

func newMoving(t *testing.T, blocked bool) *cluster {
	b := newClusterAs(t, 5*time.Second, writable, serving, func(p *seeder) Driver { return mover{p, blocked} })
	b.standbySays(ready, nil)
	b.after(1100 * time.Millisecond)
	return b
}

func TestAMoveThatIsRefusedAgainAndAgainSeldomFlushes(t *testing.T) {
	stopped := ready
	stopped.Applying = false
	for name, row := range map[string]struct {
		applies bool
		did     []string
	}{
		"the standby is slow":     {true, []string{"server: flush", "server: flush", "server: flush"}},
		"its applier has stopped": {false, []string{"server: flush"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newMoving(t, true)
				if !row.applies {
					b.standbySays(stopped, nil)
				}
				for end := time.Now().Add(5 * control.FlushPause / 2); time.Now().Before(end); {
					if err := b.Demote(t.Context(), time.Second, true); !errors.Is(err, ErrKept) {
						t.Fatalf("the move ended with %v", err)
					}
				}
				want(t, b.after(0), row.did...)
			})
		})
	}
}

func TestAStopDrainsAServerThatHasOnlyMissedACheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newMoving(t, false)
		b.seeder.missesChecks(3 * time.Second)
		if b.after(2 * time.Second); b.Report().Up {
			t.Fatal("no look was missed")
		}
		if err := b.Leave(t.Context(), 5*time.Second); err != nil {
			t.Error(err)
		}
		want(t, b.after(0), "server: flush", "server: drain", "server: demote patient=true")
	})
}

func TestAStopWaitsOnlyBrieflyForAServerThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newMoving(t, false)
		b.seeder.missesChecks(time.Hour)
		b.after(2 * time.Second)
		began := time.Now()
		_ = b.Leave(t.Context(), 5*time.Second) // whether the demotion can be seen is not the matter
		if took, did := time.Since(began), b.after(0); took > 2*standbyTime || slices.Contains(did, "server: drain") || len(did) == 0 {
			t.Errorf("after %v: %q", took, did)
		}
	})
}

func TestAMoveKillsOnlyAServerThatHangsBesideAnAbleStandby(t *testing.T) {
	for name, row := range map[string]struct{ commits, able, moves bool }{
		"it commits":            {commits: true, able: true},
		"the standby can't":     {},
		"the standby does best": {able: true, moves: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newMoving(t, false)
				if !row.commits {
					b.stalls(func(*dbstate.State) {})
				}
				if !row.able {
					b.standbySays(proof.Facts{}, nil)
				}
				b.seeder.missesChecks(time.Hour)
				b.after(2 * time.Second)
				err := b.Demote(t.Context(), time.Second, true)
				did := b.after(0)
				ended := slices.Contains(did, "server: kill") || slices.Contains(did, "server: demote patient=false")
				if errors.Is(err, ErrKept) == row.moves || ended != row.moves {
					t.Errorf("%v, after %q", err, did)
				}
			})
		})
	}
}

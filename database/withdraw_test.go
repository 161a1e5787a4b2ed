package database

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/proof"
)

func TestARebuildStopsTheStandbyOnlyWhenNothingDependsOnIt(t *testing.T) {
	for name, row := range map[string]struct {
		then func(*dbstate.GroupState)
		want error
	}{
		"the primary drops it": {func(g *dbstate.GroupState) { g.Data.Standby, g.Data.RunID = "", "" }, nil},
		"the primary dies":     {func(g *dbstate.GroupState) { g.Holds = false }, errMustTakeOver},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newCluster(t, 5*time.Second, replica, follows)
				b.standbySays(proof.Facts{Up: true, Writable: true, Waits: true}, nil)
				b.after(time.Second)
				ended := make(chan error, 1)
				go func() {
					began := &copyOrigin{GroupState: b.view().GroupState()}
					_ = b.rebuild(t.Context(), began, func(ctx context.Context) error {
						ended <- runner.AnnounceStop(ctx)
						return errors.ErrUnsupported
					})
				}()
				if b.after(3 * time.Second); len(ended) > 0 || !b.told().Leaving {
					t.Fatalf("it did not wait, or reports %+v", b.told())
				}
				b.standbySays(proof.Facts{Up: true, Writable: true}, row.then)
				if b.after(time.Second); len(ended) == 0 || <-ended != row.want || b.told().Leaving {
					t.Errorf("it did not end with %v, or reports %+v", row.want, b.told())
				}
			})
		})
	}
}

func TestAPromotionEndsTheTransferOfARebuild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 5*time.Second, replica, follows)
		b.after(time.Second)
		go func() {
			began := &copyOrigin{GroupState: b.view().GroupState()}
			_ = b.rebuild(t.Context(), began, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		}()
		b.after(time.Second)
		go func() { _ = b.Promote(t.Context(), 4) }()
		if did := b.after(time.Second); !slices.Contains(did, "ledger: setprimary") {
			t.Errorf("the promotion waits: %q", did)
		}
	})
}

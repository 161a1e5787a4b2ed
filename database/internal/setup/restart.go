package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/internal/host/sleep"
)

// restartWithin is long, because a large server writes its memory out before it ends.
const restartWithin = 10 * time.Minute

// Restart is how a server takes settings that it only reads when it starts.
type Restart struct {
	For []string // the names of the settings
	// Stop ends the server in order, and returns when it has ended.
	Stop func(context.Context) error
	// Unit is restarted in place of Stop, unless it is zero. Then the server comes back even if the
	// setup is killed.
	Unit unit.Unit
	// Start starts the server unless it runs, and leaves it as open as it was before the setup.
	Start func(context.Context) error
	Check func(context.Context) dbstate.State
	Runs  func() bool
}

// After returns the steps that write the settings, and then the restart. A restart that fails is
// taken back: the server gets its old settings, and starts with them. A server that gets a copy
// isn't restarted.
func (r Restart) After(p database.Plan, settings []database.Step) []database.Step {
	if p.Replaced {
		return Lasting(settings)
	}
	return append(slices.Clone(settings), database.Step{
		Text:  "restart the server, for " + strings.Join(r.For, ", ") + ": its clients are disconnected",
		Whole: true, Settles: true, Within: restartWithin,
		Do: func(ctx context.Context) error {
			if r.Unit.Name != "" {
				if err := r.Unit.Restart(ctx); err != nil {
					return fmt.Errorf("restart the server with the new settings: %w", err)
				}
			} else if err := r.Stop(ctx); err != nil {
				return fmt.Errorf("stop the server: %w", err)
			}
			failpoint.Reach("setup.restart.stopped")
			if err := r.Start(ctx); err != nil {
				return fmt.Errorf("start the server with the new settings: %w", err)
			}
			return nil
		},
		Undo: func(ctx context.Context) (failed error) {
			for _, s := range slices.Backward(settings) {
				if s.Undo != nil {
					failed = errors.Join(failed, s.Undo(ctx))
				}
			}
			if err := r.settled(ctx); err != nil {
				return errors.Join(failed, err)
			}
			return errors.Join(failed, r.Start(ctx))
		},
	})
}

// settled waits until the server answers or has ended. One that is slow to stop or to start may be
// well, so it is left alone.
func (r Restart) settled(ctx context.Context) error {
	for r.Runs() && !r.Check(ctx).Up {
		if !sleep.For(ctx, 200*time.Millisecond) {
			return fmt.Errorf("the database server is not responding, and has not stopped; start it once it has stopped: %w", context.Cause(ctx))
		}
	}
	return nil
}

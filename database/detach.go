package database

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Detacher is a [Server] that can be given back as an ordinary one.
type Detacher interface {
	// Detach lists what is still to be done until the running server needs solevip no more. It changes
	// nothing itself. After the steps the writer's server is writable and any other is read-only, also
	// after a restart, and no commit waits for a replica. No step restarts the server. The ledger must
	// have agreed before the first one.
	Detach(ctx context.Context, writer bool) ([]Step, error)
}

// ErrStillWaits refuses to detach a replica while the writer's commits would wait for it for ever.
var ErrStillWaits = errors.New("the primary's commits still wait for this server: run solevip db detach on the primary first")

// chooseDetached is all that a keeper does with a detached database: it ends the writer's wait.
// Otherwise commits would wait for ever once the partner's server is an ordinary one.
func chooseDetached(g Standing, s State) (step, string) {
	if g.Data.Writer == g.Self && s.Up && s.Waits {
		return unpair, "the database is detached, so commits must not wait for a standby"
	}
	return nothing, "detached, so solevip doesn't manage the server"
}

// leavesAlone reports whether the database is detached. Then a move of the group does nothing to the
// server. The keeper only notes the epoch that it holds, for the day when the database is attached again.
func (k *Keeper) leavesAlone(serves uint64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.standing.Data.IsDetached() {
		return false
	}
	k.serves = serves
	return true
}

// AwaitDetached returns when the keeper knows that the database is detached, and the step that it
// had begun before has ended.
func (k *Keeper) AwaitDetached(ctx context.Context) error {
	for {
		k.mu.Lock()
		var turn <-chan struct{}
		if k.standing.Data.IsDetached() {
			turn = k.turn
		}
		k.mu.Unlock()
		select {
		case <-turn:
			k.give()
			return nil
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("the database server is busy (%s): %w", k.Report().Doing, context.Cause(ctx))
		}
	}
}

// OpenStep opens the writer's server for a [Detacher]. The server is closed if nobody held the
// group, or if it was started by hand since.
func OpenStep(s Server) Step {
	return Step{Text: "make the server writable", Do: func(ctx context.Context) error {
		switch state := AwaitAnswer(ctx, s); {
		case !state.Up:
			return errors.New("the database server is not responding")
		case state.Writable: // the keeper opened it since the plan was made; Complete would close it
			return nil
		}
		if _, err := s.Complete(ctx); err != nil {
			return err
		}
		return s.Open(ctx, false)
	}}
}

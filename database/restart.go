package database

import (
	"context"

	"github.com/solevip/solevip/database/internal/control"
)

// restart stops a server that refuses everybody in order, and starts it read-only.
func (k *Keeper) restart(ctx context.Context) error {
	g := k.view().GroupState()
	primary := g.Data.Primary == g.Self
	if primary {
		defer k.enter(control.Restarting)()
		k.endHeartbeat(ctx)
	} else {
		defer k.record(control.Ended{Phase: control.Withdrawal})
		_ = k.withdraw(ctx) // a standby that can't be promoted is restarted even without a primary
		if m := k.view(); m.RestartMustWait() || m.GroupState().Maintenance {
			return context.Canceled
		}
	}
	return k.stopAndStart(ctx, primary && g.Epoch == 0) // its next role isn't known yet
}

// restartForSlots restarts a replica once no commit waits for it.
func (k *Keeper) restartForSlots(ctx context.Context) error {
	defer k.record(control.Ended{Phase: control.Withdrawal})
	if k.withdraw(ctx) != nil || k.view().SlotRestartMustWait() {
		return context.Canceled
	}
	return k.stopAndStart(ctx, false)
}

func (k *Keeper) stopAndStart(ctx context.Context, staysDown bool) error {
	if ctx.Err() != nil || k.stopped().Ordered {
		return context.Canceled
	}
	k.endUpkeep(ctx)
	if err := k.o.Server.Shutdown(ctx); err != nil || staysDown {
		return err
	}
	err := k.withPrograms(ctx, k.start)
	k.check(ctx) // or it would count as down when this step ends, and the group be given up
	return err
}

// HandsOver reports whether [Keeper.Fault] is that the primary refuses new clients. Its sessions still
// commit, so the caller should demote it with [Keeper.Leave].
func (k *Keeper) HandsOver() bool { return k.view().HandsOver() }

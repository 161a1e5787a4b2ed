package database

import (
	"context"
	"slices"

	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/runner"
)

// rebuildAutomatically takes the steps of an operator's rebuild. It always copies from the primary:
// nobody would be there to check a backup whose trial was interrupted.
func (k *Keeper) rebuildAutomatically(ctx context.Context, m *control.Machine) error {
	ctx, end := gauge.Patient(runner.Automatic(ctx, m.RebuildToken()))
	defer end()
	if _, err := k.o.Server.CheckReplace(ctx); err != nil {
		return err
	}
	g := m.GroupState()
	return k.replaceData(ctx, &copyOrigin{GroupState: g}, func(ctx context.Context) error {
		gauge.Wait(ctx, preparing(g))
		// Only the transfer is given up. A copy that has arrived is put in place.
		receiving, stop := cancelWhen(ctx, control.CheckEvery, func() error {
			if !k.view().MayRebuild(g.Data.Primary, m.State().Copy) {
				return context.Canceled
			}
			return nil
		})
		defer stop()
		stream, err := k.o.Copy(receiving, g.Data.Primary)
		if err != nil {
			return err
		}
		defer stream.Close()
		errant := errantIn(m.Errant())
		if fork := k.forkBefore(errant, m); fork != "" {
			return k.o.Server.Renew(ctx, stream, *errant, fork)
		}
		return k.o.Server.Replace(ctx, stream)
	})
}

// forkBefore returns the position after which a previous primary has sent all of the errant
// transactions, or "" if there is none.
func (k *Keeper) forkBefore(errant *Errant, m *control.Machine) string {
	if errant == nil {
		return ""
	}
	forks := m.Forks()
	if i := slices.IndexFunc(forks, func(fork string) bool { return k.o.Server.IsTail(*errant, fork) }); i >= 0 {
		return forks[i]
	}
	return ""
}

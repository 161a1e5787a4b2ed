package database

import (
	"context"
	"time"

	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/internal/host/sleep"
)

// signalsLimit is how long one reading of the signals may take.
const signalsLimit = 5 * time.Second

// watchSignals reads the server's signals every second, until ctx ends.
func (k *Keeper) watchSignals(ctx context.Context) {
	for k.o.Server.Abilities().MayDiffer && sleep.For(ctx, control.CheckEvery) {
		if err := k.readSignals(ctx); err != nil && ctx.Err() == nil { // the next reading includes this one
			k.o.Log.Debug("could not read whether the data may have come to differ", "error", err)
		}
	}
}

// readSignals passes the machine all that has happened on the server before the call.
func (k *Keeper) readSignals(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, signalsLimit)
	defer cancel()
	select {
	case k.signalsTurn <- struct{}{}:
		defer func() { <-k.signalsTurn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	token, due := k.view().ReadsSignals()
	if !due {
		return nil
	}
	signals, err := k.o.Server.Signals(ctx, token)
	if err == nil {
		k.send(control.SignalsRead{Signals: signals})
	}
	return err
}

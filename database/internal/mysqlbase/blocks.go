package mysqlbase

import (
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/database/internal/mysqlblocks"
	"github.com/solevip/solevip/internal/host/sleep"
)

const (
	// liftTime is how long a promotion waits for [Host.LiftBlocks].
	liftTime = 200 * time.Millisecond
	// liftPause is between the attempts to lift a block while a lock, such as a backup's, prevents that.
	liftPause = 5 * time.Second
)

// LiftBlocks is a part of a promotion that can't fail. If it takes long, it goes on in the background.
func (h *Host) LiftBlocks(ctx context.Context, blocks []mysqlblocks.Block) {
	lifting, cancel := context.WithCancel(h.kept.lifetime)
	if earlier := h.stopLifting.Swap(&cancel); earlier != nil {
		(*earlier)()
	}
	tried := make(chan struct{})
	h.kept.start(func() {
		defer cancel()
		blocks = h.tryLifting(lifting, blocks)
		close(tried)
		for len(blocks) > 0 && sleep.For(lifting, liftPause) {
			blocks = h.tryLifting(lifting, blocks)
		}
	})
	select {
	case <-tried:
	case <-ctx.Done():
	case <-time.After(liftTime):
	}
}

// tryLifting returns the blocks that a lock has kept in place.
func (h *Host) tryLifting(ctx context.Context, blocks []mysqlblocks.Block) []mysqlblocks.Block {
	return slices.DeleteFunc(blocks, func(b mysqlblocks.Block) bool {
		brief, cancel := Soon(ctx, backgroundTime)
		defer cancel()
		c, err := h.Session(brief)
		if err == nil {
			defer c.Close()
			err = b.Lift(brief, c)
		}
		if err != nil && !Is(err, ErrLockWait) && ctx.Err() == nil {
			h.o.Log.Warn("could not reset the server's login counters; blocked clients stay blocked",
				"counters", b.Name, "err", err)
		}
		return !Is(err, ErrLockWait)
	})
}

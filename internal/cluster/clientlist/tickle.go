package clientlist

import (
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter/wire"
)

const (
	ticklesPerSecond = 20000
	ticklesAtOnce    = 100
	// announceTime lets routers process the announcements, so that the clients' answers arrive here.
	announceTime = 10 * time.Millisecond
)

// These are the pauses before each round of tickles.
var (
	// Linux answers on one connection only every 0.5 s, and before version 6.0 on about 1,000
	// connections a second. The late rounds follow the second burst of announcements, and the expiry
	// of an ARP entry that ignored both.
	connectionRounds = []time.Duration{
		announceTime, 600 * time.Millisecond, time.Second, 5 * time.Second, 15 * time.Second, 45 * time.Second,
	}
	// Only the first tickle hurries a SYN.
	attemptRounds = []time.Duration{announceTime}
)

// batch is connections that are tickled together.
type batch struct {
	all    []Connection
	rounds []time.Duration
	logged bool
}

// start hands a batch to Run. The caller has the lock.
func (k *Keeper) start(b batch) {
	if len(b.all) > 0 {
		k.batches = append(k.batches, b)
		signal(k.wake)
	}
}

// tickle ends early when this node no longer serves the batch's VIPs.
func (k *Keeper) tickle(ctx context.Context, b batch) {
	if b.logged {
		k.o.Log.Info("releasing the clients of the previous holder", "connections", len(b.all))
	}
	warned := false
	for _, pause := range b.rounds {
		wire.Pause(ctx, nil, pause)
		b.all = slices.DeleteFunc(b.all, func(c Connection) bool { return !k.o.Kernel.Serves(c.Local.Addr()) })
		if len(b.all) == 0 {
			return
		}
		for some := range slices.Chunk(b.all, ticklesAtOnce) {
			if k.limiter.WaitN(ctx, len(some)) != nil {
				return
			}
			if err := k.o.Kernel.Tickle(some); err != nil && !warned {
				warned = true
				k.o.Log.Warn("could not reach a client of the previous holder; it may wait for a timeout", "error", err)
			}
		}
	}
}

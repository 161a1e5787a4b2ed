package clientlist

import (
	"context"
	"net/netip"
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

// attemptRounds has one round, because only the first tickle hurries a SYN.
var attemptRounds = []time.Duration{announceTime}

// Before version 6.0, Linux answers only 500 to 1,500 tickles a second (tcp_challenge_ack_limit).
const answersPerSecond, maxExtraRounds = 500, 40

// connectionRounds returns the pause before each round of tickles. Linux answers on one connection
// only every 0.5 s. The late rounds follow the second burst of announcements, and the expiry of an
// ARP entry that ignored both.
func connectionRounds(all []Connection) []time.Duration {
	most, perHost := 0, map[netip.Addr]int{}
	for _, c := range all {
		perHost[c.Remote.Addr()]++
		most = max(most, perHost[c.Remote.Addr()])
	}
	return slices.Concat(
		[]time.Duration{announceTime, 600 * time.Millisecond},
		slices.Repeat([]time.Duration{time.Second}, 1+min(most/answersPerSecond, maxExtraRounds)),
		[]time.Duration{5 * time.Second, 15 * time.Second, 45 * time.Second},
	)
}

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

// Package conflict probes for other hosts that have a group's addresses, and passes their answers
// on. Package vip builds the packets, and package claim decides what a conflict means.
package conflict

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Network finds other hosts that have the addresses of groups.
type Network interface {
	// Ask sends one probe for each address.
	Ask(groups ...string) error
	// AddressConflicts delivers each other host that claims a probed address, until ctx ends.
	AddressConflicts(ctx context.Context, deliver func(group string, s claim.AddressConflict)) error
}

// Prober finds address conflicts. It sends the probes of many groups together, outside of the event
// loop.
type Prober struct {
	network Network
	log     *slog.Logger
	wake    chan struct{}

	mu     sync.Mutex
	groups []string
}

const (
	batchWindow = 10 * time.Millisecond // how long probes are collected
	retryPause  = 10 * time.Second      // after listening has failed
)

// NewProber returns a prober that sends nothing until [Prober.Run] is called.
func NewProber(n Network, log *slog.Logger) *Prober {
	return &Prober{network: n, log: log, wake: make(chan struct{}, 1)}
}

// Probe queues a probe for each address of a group. It never blocks.
func (p *Prober) Probe(group string) {
	p.mu.Lock()
	p.groups = append(p.groups, group)
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Run sends the queued probes until ctx ends.
func (p *Prober) Run(ctx context.Context) {
	for {
		select {
		case <-p.wake:
		case <-ctx.Done():
			return
		}
		if !sleep.For(ctx, batchWindow) {
			return
		}
		p.mu.Lock()
		groups := p.groups
		p.groups = nil
		p.mu.Unlock()
		if err := p.network.Ask(groups...); err != nil { // a link may be down; its check reports that
			p.log.Debug("could not send some duplicate address probes (ARP, neighbour solicitation)", "error", err)
		}
	}
}

// Listen delivers address conflicts until ctx ends.
func (p *Prober) Listen(ctx context.Context, deliver func(group string, s claim.AddressConflict)) {
	for {
		err := p.network.AddressConflicts(ctx, deliver)
		if ctx.Err() != nil {
			return
		}
		p.log.Warn("can't check whether other hosts have the VIPs; trying again", "error", err)
		sleep.For(ctx, retryPause)
	}
}

// Jitter is a random delay that keeps groups from probing at the same time.
func Jitter() time.Duration { return rand.N(claim.AskPause) }

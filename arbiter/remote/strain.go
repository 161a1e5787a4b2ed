package remote

import (
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// strain is what the arbiter that is asked said last about its load.
func (l *Ledger) strain() wire.Strain {
	to, _ := l.route()
	if to == nil {
		return wire.Calm
	}
	_, strain := to.link.Heard()
	return strain
}

// spare holds a beat back while the arbiters are overloaded, until half a ttl after the last one
// that they agreed. That halves their load, and the lease is still renewed in time. A node whose
// watchdog is armed never waits: a late beat would reset it.
func (l *Ledger) spare(ctx context.Context, seen arbiter.Record) error {
	if l.strain() != wire.Overloaded || seen.Nodes[l.o.Node].Watchdog.Armed() {
		return nil
	}
	l.mu.Lock()
	due := l.renewed.Add(l.o.TTL / 2)
	l.mu.Unlock()
	if !time.Now().Before(due) {
		return nil
	}
	// It is not sent after the pause: its grant would count from before, and it would have no time
	// left for the answer. The daemon proposes another one.
	wire.Pause(ctx, l.life.Done(), time.Until(due))
	return fmt.Errorf("%w: the arbiters are overloaded, so every second beat is left out", arbiter.ErrNotProposed)
}

func (l *Ledger) noteRenewal(sent time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.renewed = sent
}

// strainWarnings say what each level means for this cluster.
var strainWarnings = map[wire.Strain][]string{
	wire.Busy:       {"the arbiters are at their capacity, so a failover can take a quarter of the ttl longer: move some clusters to other arbiters"},
	wire.Overloaded: {"the arbiters are overloaded, so leases are renewed half as often and an election there can end them: move some clusters to other arbiters"},
}

package ledgers

import (
	"context"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon"
)

// mixed is the plan of a seed, with failsafe in half of them.
func (k kind) mixed(seed uint64) plan {
	p := k.plan(seed)
	p.failsafe = rand.New(rand.NewPCG(seed, 7)).IntN(2) == 0
	return p
}

// askSuccessor carries a request and its answer as one packet each, on the ledger's paths and through its
// port's firewall. The real transport is not in it.
func (p *process) askSuccessor(ctx context.Context, node string, r claim.PromiseRequest) (claim.Promise, error) {
	w := p.w
	successor := w.members[slices.IndexFunc(w.members, func(m *machine) bool { return m.name == node })]
	if err := p.awaitPacket(ctx, p.machine, successor); err != nil {
		return claim.Promise{}, err
	}
	var d *daemon.Daemon
	p.do(func() {
		if successor.running != nil && len(successor.closed) == 0 {
			d = successor.running.daemon
		}
	})
	if d == nil {
		return claim.Promise{}, syscall.ECONNREFUSED
	}
	answer, err := d.Promise(ctx, r)
	if err != nil {
		return claim.Promise{}, err
	}
	p.do(func() {
		w.log("%s answers %s: %+v", node, p.name, answer)
		if answer.Refusal == "" && w.now() > p.sent+w.plan.timing.TTL {
			w.audit.count[promises]++
		}
	})
	return answer, p.awaitPacket(ctx, successor, p.machine)
}

// awaitPacket returns when a packet has arrived. For one that is lost it waits until ctx ends.
func (p *process) awaitPacket(ctx context.Context, from, to *machine) error {
	var arrives <-chan time.Time
	p.do(func() {
		if p.w.net.open(from, to) {
			arrives = time.After(p.w.net.delay(from, to))
		}
	})
	select {
	case <-arrives:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

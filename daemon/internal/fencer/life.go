package fencer

import (
	"context"
	"sync"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/host/sleep"
)

// probeTime is how long a node has to answer. It fits into the pause between two readings, so it
// does not delay the failover from a node that is off.
const probeTime = 400 * time.Millisecond

// lifeProbe looks for signs of life in the target of a fence. It runs outside of the loop.
type lifeProbe struct {
	node    string
	devices *Devices
	mailbox *mailbox.Mailbox
	tracker *ledger.Tracker // belongs to the loop
}

func (l lifeProbe) run(ctx context.Context) fence.Life {
	if l.renews(ctx) {
		return fence.Life{Sign: "keeps renewing its lease", Certain: true}
	}
	return l.devices.answers(ctx, l.node)
}

// renews reports whether a node beats twice more; one beat may already be under way. It returns as
// soon as the node has missed two beats, which is at once in a failover.
func (l lifeProbe) renews(ctx context.Context) bool {
	was := l.devices.Client.Newest().Nodes[l.node]
	for {
		recent, _ := mailbox.Ask(ctx, l.mailbox, func(now time.Duration) bool {
			p := l.tracker.Snapshot(now).Pulses[l.node]
			return now < p.At+2*claim.RenewInterval(max(l.devices.TTL, p.Node.TTL()))
		})
		switch is := l.devices.Client.Newest().Nodes[l.node]; {
		case !recent || ctx.Err() != nil || is.Boot != was.Boot:
			return false
		case is.Renewals > was.Renewals+1:
			return true
		}
		sleep.For(ctx, claim.RenewInterval(l.devices.TTL)/8)
	}
}

// answers probes a node's kernel, which outlives its daemon. One kind of answer is not certain: a
// firewall may refuse the connection, and a BMC that shares the address may answer the ping. VRRP
// adverts and ARP replies don't count, because anyone can forge the former, and routers and clouds
// send the latter for machines that are off.
func (d *Devices) answers(ctx context.Context, node string) fence.Life {
	if d.Reachable == nil || d.Pings == nil {
		return fence.Life{}
	}
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	var pings bool
	var pinging sync.WaitGroup
	pinging.Go(func() { pings = d.Pings(ctx, node) })
	port := d.Reachable(ctx, node)
	pinging.Wait()
	switch {
	case port && pings:
		return fence.Life{Sign: "responds to ping and on the cluster port", Certain: true}
	case port:
		return fence.Life{Sign: "responds on the cluster port"}
	case pings:
		return fence.Life{Sign: "responds to ping"}
	}
	return fence.Life{}
}

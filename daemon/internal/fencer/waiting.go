package fencer

import (
	"context"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/sysclock"
	"github.com/solevip/solevip/fence"
)

// rereadPause is the time between two readings of a node that has time to reconnect.
const rereadPause = 3 * time.Second

// AwaitedReader reads the power of the silent nodes that have time to reconnect after an outage, so that
// a machine that is off is not waited for.
type AwaitedReader struct {
	fencer   *Fencer
	rereadAt map[string]time.Duration // by node
}

// Read begins the readings that are due. It skips a boot that this node would not fence.
func (a AwaitedReader) Read(cl *snapshot.Cluster, wouldFence func(arbiter.Boot) bool) {
	f := a.fencer
	shared := f.tracker.Shared()
	for _, n := range cl.Nodes {
		plan, p := f.devices.Plans[n.Name], cl.Pulses[n.Name]
		switch {
		case p.Node.Boot.IsZero(): // it has never registered, so nobody waits for it
		case plan == nil, p.Node.Fenced, cl.Now < a.rereadAt[n.Name]:
		case cl.Now < max(p.ExpiresAt(cl.TTL, cl.Margin)-plan.Lead(), p.At+cl.TTL/2):
		case !shared.WantsPowerRead(cl.Now, n.Name, cl.TTL, cl.Margin):
		case wouldFence(p.Node.Boot) || suspects(cl.Record, f.boot, p.Node.Boot):
			a.begin(plan, p.Node, cl.Record)
		}
	}
}

func (a AwaitedReader) begin(plan *fence.Plan, silent arbiter.Node, r arbiter.Record) {
	f, node := a.fencer, silent.Boot.Node
	req := f.request(fence.Shot{Target: node, Boot: silent.Boot.String(), Node: f.devices.Self}, r)
	a.rereadAt[node] = sysclock.Never
	f.mailbox.Go(func(ctx context.Context) {
		off := fence.SeemsOff(ctx, plan, req)
		f.mailbox.Post(func(now time.Duration) {
			if a.rereadAt[node] = now + rereadPause; off {
				f.deviceLog.Info("the fence device reports off, so the node gets no time to reconnect", "target", node)
				f.tracker.Shared().NoteOff(node, silent.Renewals)
			}
		})
	})
}

// suspects reports whether a holder waits for evidence about a boot, in a group with protection fence.
func suspects(r arbiter.Record, holder, boot arbiter.Boot) bool {
	for _, g := range r.Groups {
		if g.Holder == holder && g.Suspect.Node == boot.Node && g.Protection == arbiter.ProtectFence {
			return true
		}
	}
	return false
}

package daemon

import (
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/fence"
)

// earlyReadings has the power of a silent holder read shortly before it may be fenced, see
// [fence.ReadAhead]. It notes, by node, the beat after which that was last considered.
type earlyReadings map[string]uint64

// dueAt is when a node's power is to be read unless it beats: not before it has missed two beats.
func (e earlyReadings) dueAt(v *view, node string) time.Duration {
	plan := v.o.Fencing[node]
	if plan == nil || node == v.o.Node {
		return never
	}
	p := v.pulses[node]
	if p.Node.Fenced || e[node] == p.Node.Beat {
		return never
	}
	return max(v.silentAt(node)-plan.Lead(), p.At+v.o.TTL/2)
}

// next is when the first reading is due.
func (e earlyReadings) next(v *view) time.Duration {
	next := never
	for _, n := range v.o.Nodes {
		next = min(next, e.dueAt(v, n.Name))
	}
	return next
}

// start begins the readings that are due, each as a task.
func (e earlyReadings) start(v *view, task func(func(context.Context))) {
	for _, n := range v.o.Nodes {
		if v.now < e.dueAt(v, n.Name) {
			continue
		}
		silent, o := v.pulses[n.Name].Node, v.o
		e[n.Name] = silent.Beat
		if !v.wouldFence(silent.Boot) {
			continue
		}
		shot := o.compared(fence.Shot{Target: n.Name, Boot: silent.Boot.String(), Node: o.Node}, v.record).SilentSince(silent.Beat)
		task(func(ctx context.Context) {
			if fence.ReadAhead(ctx, o.Fencing[shot.Target], shot) {
				o.Log.Info("the fence device of a silent holder reads off; a fence will read it again", "component", "fence", "target", shot.Target)
			}
		})
	}
}

// wouldFence reports whether a boot holds a group that this node would take over with a fence.
func (v *view) wouldFence(holder arbiter.Boot) bool {
	return slices.ContainsFunc(v.groups, func(g *group) bool {
		return g.protected() && g.unfit == "" && g.told.Group.Holder == holder && g.told.Group.Protection == arbiter.ProtectFence
	})
}

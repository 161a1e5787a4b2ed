package sim

import (
	"context"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
)

// operator looks at the cluster now and then, and does what people do.
func (w *World) operator() {
	w.confirmDead()
	w.tend()
	n, target := w.nodes[w.rng.IntN(len(w.nodes))], w.nodes[w.rng.IntN(w.plan.Members)]
	p := n.process
	if w.plan.Protection != arbiter.ProtectFence && !w.plan.Unfenced || p == nil || p.paused {
		return
	}
	switch x := w.rng.IntN(100); {
	case x < w.plan.Maintenances:
		req := api.MaintenanceRequest{
			On: !n.replica.Maintenance.On, ForMS: w.between(time.Second, longestMaintenance).Milliseconds(), Operator: "ann", Reason: "patches",
		}
		p.request(func(ctx context.Context) error {
			_, err := p.Maintenance(ctx, req)
			return err
		})
	case x < w.plan.Maintenances+w.plan.Orders && n != target:
		w.log("%s: solevip fence off %s", n.name, target.name)
		req := api.FenceOffRequest{Node: target.name, Force: w.chance(30), Operator: "ann", Reason: "smoke"}
		p.request(func(ctx context.Context) error {
			_, err := p.FenceOff(ctx, req)
			return err
		})
	}
}

const longestMaintenance = 10 * time.Second

// anyone is a daemon that an operator can ask, other than a node's own.
func (w *World) anyone(but *Node) *Process {
	for _, n := range w.nodes {
		if p := n.process; n != but && p != nil && !p.paused && !n.cutOut && !n.cutIn {
			return p
		}
	}
	return nil
}

// confirmDead looks at the machines and confirms those dead that have no power.
func (w *World) confirmDead() {
	for _, n := range w.nodes {
		p := w.anyone(n)
		if n.running || p == nil || !w.chance(20) {
			continue
		}
		w.log("operator confirms that %s is dead", n.name)
		p.request(func(ctx context.Context) error {
			return p.FenceConfirm(ctx, api.ConfirmRequest{Node: n.name, Operator: "ann", Reason: "its power is off"})
		})
	}
}

// tend does what the status asks for: it unfences the nodes that wait for that, restarts the machines
// whose boot was declared dead, and sees to what a former daemon left.
func (w *World) tend() {
	w.confirmFormerBoots()
	for _, d := range w.data {
		d.tend()
	}
	for _, n := range w.nodes {
		in, patient := w.ledger.record.Nodes[n.name], !w.calm && w.chance(60)
		switch p := w.anyone(n); {
		case patient:
		case in.Barred && !in.Fenced && p != nil:
			w.log("operator unfences %s", n.name)
			p.request(func(ctx context.Context) error {
				return p.FenceUnfence(ctx, api.UnfenceRequest{Node: n.name, Operator: "ann"})
			})
		case n.process != nil && n.process.ended != "":
			n.halt("operator restarts the machine")
			w.after(w.between(2*time.Second, 5*time.Second), n.bootAfterFault)
		case n.old && n.process != nil && !n.process.stopping &&
			w.ledger.record.KnownTo(n.name, arbiter.OldestVersion) != nil:
			n.kill("operator upgrades it")
			w.after(time.Second, n.start)
		}
	}
}

package sim

import (
	"context"
	"slices"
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
		case n.old && n.process != nil && !n.process.stopping && w.ledger.record.KnownTo(n.name, w.plan.older()) != nil:
			n.kill("operator upgrades it")
			w.after(time.Second, n.start)
		case p != nil && w.leftBehind(n) != nil && (n.strict || slices.ContainsFunc(w.leftBehind(n), w.wantsProof)): // an operator's word is no evidence there
			n.halt("operator restarts the machine")
			w.after(w.between(2*time.Second, 5*time.Second), n.bootAfterFault)
		case p != nil && w.leftBehind(n) != nil:
			for _, group := range w.leftBehind(n) {
				delete(n.services, group)
			}
			w.log("operator stops what the former daemon of %s left, and says so", n.name)
			p.request(func(ctx context.Context) error {
				return p.FenceConfirm(ctx, api.ConfirmRequest{Node: n.name, Former: true, Operator: "ann", Reason: "nothing of it is left"})
			})
		}
	}
}

// wantsProof reports whether a group was last taken by a node whose file accepts no operator's word.
func (w *World) wantsProof(group string) bool {
	return !w.ledger.reads().Groups[group].Accept.Takes(arbiter.OperatorAttested)
}

// leftBehind are the groups that wait for a former daemon of a node, for which the new one can't
// answer while version 1 of the ledger is in force.
func (w *World) leftBehind(n *Node) (groups []string) {
	r := w.ledger.record
	for name, g := range r.Groups {
		if g.Suspect.Node == n.name && r.Outlived(g.Suspect) && !r.Answers() && n.process != nil && !n.answers(plain(name)) {
			groups = append(groups, plain(name))
		}
	}
	return groups
}

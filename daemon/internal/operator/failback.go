package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/confdiff"
	"github.com/solevip/solevip/daemon/internal/failback"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/database/proof"
)

// Failbacks plans automatic switchovers to this node, from one snapshot.
type Failbacks struct {
	moves    *Moves
	snap     *snapshot.Snapshot
	forecast status.ForecastFunc
}

// NewFailbacks returns a planner whose moves q carries out.
func NewFailbacks(q *Moves, snap *snapshot.Snapshot) *Failbacks {
	return &Failbacks{moves: q, snap: snap, forecast: status.Forecaster(snap)}
}

// Failback is a switchover to this node that may be requested.
type Failback struct {
	moves *Moves
	group string
	move  move
	// failover says that the group leaves failing checks. That is no planned move.
	failover bool
}

// Plan makes the checks of an operator's switchover. Nobody reads a warning here, so whatever would
// be a warning there is an obstacle too.
func (fb *Failbacks) Plan(group string, f failback.Facts) (Failback, failback.Obstacle) {
	snap, self := fb.snap, fb.moves.Self
	g := snap.Group(group)
	p, err := planWith(fb.forecast, snap, g, api.SwitchoverRequest{Group: group, To: self, NoPin: true})
	if err == nil {
		err = refuseForServices(snap, g, p)
	}
	if refusal, is := errors.AsType[*api.Error](err); is {
		return Failback{}, failback.Obstacle{Why: refusal.What, Passing: p.unproved}
	}
	heard, missed := status.HearsHolder(g)
	failover := f.IsFailover(self)
	if failover { // the weights have judged this node's checks
		p.warning = p.warningBesideChecks()
	}
	doubt := cmp.Or(p.warning, ownDoubt(snap, group), snap.Failures[f.Holder][group].Stop.On(group, f.Holder))
	loss, lossMayPass := fitness.Proof(snap.Cluster, g).SlotLoss(self)
	wait := p.whyWait()
	switch nodes := snap.Cluster.Record.Nodes; {
	case err != nil:
		return Failback{}, failback.Obstacle{Why: err.Error()}
	case p.from.Next != "":
		return Failback{}, failback.Obstacle{Why: "a switchover is in progress", Passing: true}
	case !doubt.IsZero(): // its code leads to the warning, which has the remedy
		return Failback{}, failback.Obstacle{Why: doubt.What + doubt.Code.Tag()}
	case !failover && !wait.IsZero():
		return Failback{}, failback.Obstacle{Why: wait.What + wait.Code.Tag(), Passing: wait.Passing}
	case !loss.IsZero() && (!failover || lossMayPass || losesChanges(fitness.Proof(snap.Cluster, g), p)):
		// A failing check outweighs a physical slot, but not the changes that a logical one still owes.
		return Failback{}, failback.Obstacle{Why: loss.What + loss.Code.Tag(), Passing: lossMayPass}
	case !failover && !confdiff.SamePriorities(nodes[self].Shared, nodes[f.Holder].Shared, group):
		// By its own file, the holder might take the group back.
		return Failback{}, failback.Obstacle{Why: fmt.Sprintf("the configurations of %s and %s differ", self, f.Holder)}
	case !heard && !failover: // this node may be the one that clients can't reach
		why := fmt.Sprintf("the VRRP adverts of %s don't reach %s", f.Holder, self)
		return Failback{}, failback.Obstacle{Why: why, Passing: !missed}
	}
	p.failback = f.Request(self)
	return Failback{moves: fb.moves, group: group, move: p, failover: failover}, failback.Obstacle{}
}

// ownDoubt is why this node may fail to start a group. The forecast for a replica that is not the
// standby doesn't get that far, and the replica must not replace a healthy standby in vain.
func ownDoubt(snap *snapshot.Snapshot, group string) api.Problem {
	self := snap.Cluster.Self
	for _, p := range snap.Own {
		if p.BarsTakeoverBy(self) && (p.Group == "" || p.Group == group) {
			return p
		}
	}
	return snap.Failures[self][group].First().On(group, self)
}

// checkWork fails with [WorkRuns] while a failback would cut off work.
func (f Failback) checkWork(ctx context.Context, cutsWorkOff bool) error {
	if f.failover || cutsWorkOff {
		return nil
	}
	return checkWork(ctx, f.moves, func(group, _ string) proof.Step {
		return proof.Step{Moves: group == f.group, To: f.move.to}
	})
}

// Run requests the switchover, and waits for its end.
func (f Failback) Run(ctx context.Context, cutsWorkOff bool) (err error) {
	q, p := f.moves, f.move
	if err := f.checkWork(ctx, cutsWorkOff); err != nil {
		return err
	}
	if !f.failover {
		if err := requireSlots(ctx, q, f.group, p.to, proofTime); err != nil { // one may be newer than the plan
			return err
		}
	}
	if p.replaces {
		if p, err = q.replaceStandby(ctx, api.SwitchoverRequest{Group: f.group, NoPin: true}, p); err != nil {
			return err
		}
		if f.failover {
			p.warning = p.warningBesideChecks()
		}
		if p.from.Epoch != f.move.from.Epoch || !p.warning.IsZero() {
			return errors.New(cmp.Or(p.warning.What, "the group has moved meanwhile"))
		}
		if err := p.refuseUnattended(f.group); err != nil && !f.failover {
			return err
		}
		if err := f.checkWork(ctx, cutsWorkOff); err != nil { // the replacement has taken seconds
			return err
		}
		p.failback = f.move.failback
	}
	_, err = q.carryOut(ctx, f.group, p)
	return err
}

// pinFor is the pin of an operator's switchover of a group. A check for the primary passes only a while
// after the move has promoted its server, and one for a replica never passes on the primary. The pin
// accepts both, or the group would fail over at once.
func pinFor(cl *snapshot.Cluster, g *snapshot.Group, to string, forced bool) arbiter.Pin {
	f := failback.FactsOf(cl, g.Name, g.Config, time.Now())
	failed := cl.Record.Nodes[to].FailedChecks(g.Name)
	return f.PinFor(to, forced || to != f.Holder && slices.ContainsFunc(failed, arbiter.FailedCheck.FindsOtherRole))
}

// resumeFailback ends a group's pin, suspension and back-off. It moves nothing itself.
func resumeFailback(ctx context.Context, q *Moves, req api.SwitchoverRequest) (api.SwitchoverAnswer, error) {
	_, g, err := q.Loop.Group(ctx, req.Group)
	switch {
	case err != nil:
		return api.SwitchoverAnswer{}, err
	case g == nil:
		return api.SwitchoverAnswer{}, noSuchGroup(req.Group)
	case req.To != "" || req.Force:
		return api.SwitchoverAnswer{}, &api.Error{What: "resuming failback takes no target, and can't be forced", Hint: "run the switchover separately"}
	case g.Config.Protection == arbiter.ProtectVRRP:
		return api.SwitchoverAnswer{}, &api.Error{What: fmt.Sprintf("group %s has protection: vrrp, so nothing pins or suspends its failback", g.Name), Hint: "see solevip status"}
	case !g.Config.Preempt:
		return api.SwitchoverAnswer{}, &api.Error{What: fmt.Sprintf("group %s has no failback to resume", g.Name), Hint: "add preempt: true to the group on every node, and reload"}
	}
	r, err := q.Client.Read(ctx)
	if err != nil {
		return api.SwitchoverAnswer{}, ledger.Explain(err)
	}
	in := r.Groups[g.LedgerName]
	if in.Failback != (arbiter.Failback{}) && !req.DryRun {
		resume := arbiter.SetPin{Node: q.Self, Group: g.LedgerName, Epoch: in.Epoch, Seen: in.Failback.Serial, Resume: true}
		if err := q.Client.Agree(ctx, resume); err != nil {
			return api.SwitchoverAnswer{}, ledger.Explain(err)
		}
	}
	return api.SwitchoverAnswer{Group: req.Group, From: in.Holder.Node, To: in.Holder.Node, Epoch: in.Epoch}, nil
}

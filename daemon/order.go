package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/fence"
)

// FenceOff cuts a node's power on an operator's order: agreed first, so that one node shoots, once,
// and everybody can read who ordered it. It goes on when the operator leaves.
func (d *Daemon) FenceOff(ctx context.Context, req api.FenceOffRequest) (api.FenceOffAnswer, error) {
	plan, err := d.o.planFor(req.Node)
	switch {
	case err != nil:
		return api.FenceOffAnswer{}, err
	case d.o.Ledger == nil:
		return api.FenceOffAnswer{}, &api.Error{What: "no group of this cluster has a ledger, so an order can't be agreed", Hint: "use the device's own tool"}
	case req.ThenOn && plan.CanRevive() != nil:
		return api.FenceOffAnswer{}, &api.Error{
			What: fmt.Sprintf("%s could not be switched on again: %v", req.Node, plan.CanRevive()),
			Hint: "cut it with solevip fence off " + req.Node + ", and switch it on yourself",
		}
	case req.DryRun:
		order, err := decide(ctx, d.withView, func(v *view) (arbiter.Order, error) { return v.order(req, d.orders) })
		if err == nil {
			err = d.client.try(ctx, order)
		}
		return api.FenceOffAnswer{Node: req.Node}, err
	}
	done := make(chan carried, 1)
	begun := d.mailbox.Post(func(now time.Duration) { // tasks start in the loop
		order, err := d.view(now).order(req, d.orders)
		if err != nil || ctx.Err() != nil { // the operator may have left
			done <- carried{refused: err}
			return
		}
		d.orders[order.Target] = true
		d.mailbox.Go(func(life context.Context) { done <- d.carryOut(life, ctx, plan, order, req.ThenOn) })
	})
	if !begun {
		return api.FenceOffAnswer{}, mailbox.ErrStopped
	}
	select {
	case c := <-done:
		return c.answer(req.Node)
	case <-ctx.Done():
		return api.FenceOffAnswer{}, context.Cause(ctx)
	case <-d.mailbox.Context().Done():
		return api.FenceOffAnswer{}, mailbox.ErrStopped
	}
}

// orders are those of operators that are under way here, by target.
type orders map[arbiter.Boot]bool

// order is the command for a request, or why not: a node that holds a group and is well is not shot
// by mistake.
func (v *view) order(req api.FenceOffRequest, begun orders) (arbiter.Order, error) {
	n, known := v.record.Nodes[req.Node]
	well := v.now < v.silentAt(req.Node)
	held := v.record.HeldBy(n.Boot)
	switch {
	case !known:
		return arbiter.Order{}, &api.Error{What: fmt.Sprintf("the ledger knows no node %q", req.Node), Hint: "see the names in solevip status"}
	case begun[n.Boot]: // the ledger would take the second for the first, and forget who ordered that
		return arbiter.Order{}, &api.Error{What: req.Node + " is being fenced by this node already, on an operator's order", Hint: "see solevip fence history"}
	case n.Fenced && !req.Force:
		return arbiter.Order{}, &api.Error{
			What: fmt.Sprintf("%s was declared dead before", req.Node),
			Hint: "if it is still running: solevip fence off " + req.Node + " --force",
		}
	case well && !req.Force && len(held) > 0:
		return arbiter.Order{}, &api.Error{
			What: fmt.Sprintf("%s holds %s and is well", req.Node, held[0]),
			Hint: "move its groups away first: solevip switchover " + held[0] + "; or, to fence it anyway: solevip fence off " + req.Node + " --force",
		}
	case !req.Force && len(held) > 0 && v.reconnectsFor(v.now, req.Node) > 0:
		return arbiter.Order{}, v.reconnecting(req.Node)
	}
	c := arbiter.Order{
		Boot: v.o.Boot, Target: n.Boot, Seen: n.Beat, Force: req.Force, Operator: req.Operator, Reason: req.Reason,
	}
	if f, open := v.record.OpenFence(req.Node); open && v.now >= v.silentAt(f.By.Node) {
		c.Rival = arbiter.Rival{Boot: f.By, Beat: v.record.Nodes[f.By.Node].Beat}
	}
	return c, nil
}

// closeForgotten closes the fences of this boot that nothing here pursues, for an operator or a
// group.
func (d *Daemon) closeForgotten(now time.Duration) {
	if d.session == nil {
		return
	}
	pursued := func(open arbiter.Fence) bool {
		if open.Group == "" {
			return d.orders[open.Target] || d.cycler.Pursues(open)
		}
		g := d.byName[open.Group]
		return g != nil && g.machine.Pursues(open)
	}
	for _, report := range d.session.Forgotten(now, pursued) {
		d.propose(report, func(time.Duration, claim.Proposed) {})
	}
}

// carryOut has an order agreed while the operator waits, and then shoots, also when the operator
// has gone. The right to shoot is the open order: it is read from the ledger, afresh, right before
// each irreversible command, so that a node which was cut off, or whose target came back with a new
// boot meanwhile, doesn't shoot.
func (d *Daemon) carryOut(ctx, operator context.Context, plan *fence.Plan, o arbiter.Order, thenOn bool) (c carried) {
	if err := d.client.agree(operator, o); err != nil {
		d.mailbox.Post(func(time.Duration) { delete(d.orders, o.Target) })
		return carried{refused: disagreement(err)}
	}
	d.log.Warn("an operator orders a fence", "target", o.Target.Node, "operator", o.Operator, "reason", o.Reason, "force", o.Force)
	shot := d.o.compared(fence.Shot{Target: o.Target.Node, Boot: o.Target.String(), Node: d.o.Node}, d.client.newest())
	guard := func() error {
		r, err := d.client.readNow(ctx)
		if err != nil {
			return err
		}
		if !o.Stands(r) {
			return errors.New("the order is not open any more")
		}
		return nil
	}
	began, log := time.Now(), d.o.Log.With("component", "fence")
	c.Result = fence.Run(ctx, plan, shot, guard, log)
	c.took = time.Since(began)
	d.fenced(shot.Target, c.Result, c.took)
	d.client.conclude(ctx, c.report(o, d.client.newest()))
	d.mailbox.Post(func(time.Duration) { delete(d.orders, o.Target) })
	if thenOn && c.Outcome == fence.Off {
		c.on = d.client.thenOn(ctx, plan, shot, o, c.Result, log)
		c.took = time.Since(began)
	}
	return c
}

// carried is what came of an order, and of switching on again, where that was asked for.
type carried struct {
	refused error // nobody shot
	fence.Result
	took time.Duration
	on   *fence.Revived
}

// report is what the ledger is to know of a shot.
func (c carried) report(o arbiter.Order, r arbiter.Record) arbiter.Command {
	if c.Outcome == fence.Off {
		return arbiter.Clear{Boot: o.Boot, Suspect: o.Target, Evidence: arbiter.PowerOffVerified, Method: c.Method, Detail: c.Detail}
	}
	return arbiter.Report{Boot: o.Boot, Target: o.Target, Method: c.Method, Outcome: c.Outcome.String(), Detail: c.Detail, Causes: r.CausesToRecord(c.Causes)}
}

func (c carried) answer(node string) (api.FenceOffAnswer, error) {
	if c.refused != nil {
		return api.FenceOffAnswer{}, c.refused
	}
	a := api.FenceOffAnswer{Node: node, Outcome: c.Outcome.String(), Method: c.Method, Detail: c.Detail, TookMS: c.took.Milliseconds()}
	switch {
	case c.Err != nil:
		return a, &api.Error{What: fmt.Sprintf("%s is not proved off (%s): %v", node, a.Outcome, c.Err), Hint: "see solevip fence status; if it is certainly off: solevip fence confirm " + node}
	case c.on == nil:
		return a, nil
	case c.on.Err != nil:
		return a, &api.Error{What: fmt.Sprintf("%s was proved off and is not on again: %v", node, c.on.Err), Hint: "switch it on by the device's own tool"}
	}
	a.Then, a.ThenDetail = "on", c.on.Detail
	return a, nil
}

// thenOn gives the power back to a machine that this order cut and proved off. That must be in the
// ledger first, and nothing may have become of the machine meanwhile.
func (c *client) thenOn(ctx context.Context, plan *fence.Plan, shot fence.Shot, o arbiter.Order, off fence.Result, log *slog.Logger) *fence.Revived {
	if !off.Commanded {
		return &fence.Revived{Err: errors.New("it was off before the fence began, so it stays off")}
	}
	guard := func() error {
		r, err := c.readNow(ctx)
		if err != nil {
			return err
		}
		f, proved := r.ProvedOff(o.Boot, o.Target)
		if n := r.Nodes[o.Target.Node]; !proved || f.Operator != o.Operator || n.Boot != o.Target || !n.Fenced {
			return errors.New("the ledger does not have it on record as proved off by this order")
		}
		return nil
	}
	res := fence.Revive(ctx, plan, shot, off.Method, guard, log)
	c.conclude(ctx, arbiter.Revive{
		Boot: o.Boot, Target: o.Target, On: res.On, Method: res.Method, Detail: res.Detail, Operator: o.Operator, Reason: o.Reason,
	})
	return &res
}

// FenceUnfence lets a node that came back after a fence hold groups again.
func (q *requests) FenceUnfence(ctx context.Context, req api.UnfenceRequest) error {
	if q.o.Ledger == nil {
		return &api.Error{What: "no group of this cluster has a ledger: nobody is fenced"}
	}
	boot := q.client.newest().Nodes[req.Node].Boot
	if boot.IsZero() {
		return &api.Error{What: fmt.Sprintf("the ledger knows no node %q", req.Node), Hint: "see the names in solevip status"}
	}
	if err := q.client.agree(ctx, arbiter.Unfence{Node: q.o.Node, Target: boot, Operator: req.Operator}); err != nil {
		return disagreement(err)
	}
	q.log.Warn("an operator lets a node hold groups again", "target", req.Node, "operator", req.Operator)
	return nil
}

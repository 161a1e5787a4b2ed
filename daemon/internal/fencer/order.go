package fencer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/fence"
)

// Orders returns the targets of the operators' orders that are under way on this node.
func (f *Fencer) Orders() []arbiter.Boot { return slices.Collect(maps.Keys(f.orders)) }

// Planner turns an operator's request into an order, or refuses it. It runs in the loop, so no
// other order can begin meanwhile. The snapshot has no fence paths.
type Planner func(cl *snapshot.Cluster, underWay []arbiter.Boot) (arbiter.Order, error)

// TryOrder returns the error that [Fencer.Order] would get before it touches a device. It must be
// called outside of the loop.
func (f *Fencer) TryOrder(ctx context.Context, planner Planner) error {
	var order arbiter.Order
	refused, err := mailbox.Ask(ctx, f.mailbox, func(now time.Duration) (err error) {
		order, err = planner(f.tracker.Snapshot(now), f.Orders())
		return err
	})
	if err := cmp.Or(err, refused); err != nil {
		return err
	}
	return f.devices.Client.Try(ctx, order)
}

// Order cuts a node's power for an operator, and waits for the result. Once the ledger has agreed,
// the fence goes on even if ctx ends. Order must be called outside of the loop.
func (f *Fencer) Order(ctx context.Context, req api.FenceOffRequest, planner Planner) (api.FenceOffAnswer, error) {
	plan := f.devices.Plans[req.Node]
	done := make(chan orderResult, 1)
	begun := f.mailbox.Post(func(now time.Duration) { // tasks start in the loop
		order, err := planner(f.tracker.Snapshot(now), f.Orders())
		if err != nil || ctx.Err() != nil { // the operator may have left
			done <- orderResult{refused: err}
			return
		}
		f.orders[order.Target] = true
		f.mailbox.Go(func(taskCtx context.Context) { done <- f.carryOut(taskCtx, ctx, plan, order, req.ThenOn) })
	})
	if !begun {
		return api.FenceOffAnswer{}, mailbox.ErrStopped
	}
	select {
	case c := <-done:
		return c.answer(req.Node)
	case <-ctx.Done():
		return api.FenceOffAnswer{}, context.Cause(ctx)
	case <-f.mailbox.Context().Done():
		return api.FenceOffAnswer{}, mailbox.ErrStopped
	}
}

// carryOut proposes an order while the operator waits, and then fences even if the operator has
// gone. Only the open order gives the right to fence, so it is read from the ledger right before
// each irreversible command. That stops a node that was cut off, or whose target has rebooted
// meanwhile.
func (f *Fencer) carryOut(ctx, operator context.Context, plan *fence.Plan, o arbiter.Order, thenOn bool) (c orderResult) {
	if err := f.devices.Client.Agree(operator, o); err != nil {
		f.mailbox.Post(func(time.Duration) { delete(f.orders, o.Target) })
		return orderResult{refused: ledger.Explain(err)}
	}
	f.log.Warn("fencing at an operator's request", "target", o.Target.Node, "operator", o.Operator, "reason", o.Reason, "force", o.Force)
	req := f.devices.Request(fence.Shot{Target: o.Target.Node, Boot: o.Target.String(), Node: f.devices.Self}, f.devices.Client.Newest())
	authorize := func() error {
		r, err := f.devices.Client.Read(ctx)
		if err != nil {
			return err
		}
		if !o.Stands(r) {
			return errors.New("the fence request is no longer pending")
		}
		return nil
	}
	began, log := time.Now(), f.deviceLog
	c.off = fence.Run(ctx, plan, req, authorize, log)
	c.took = time.Since(began)
	f.recordResult(req.Target, c.off, c.took)
	f.devices.Client.Conclude(ctx, c.report(o, f.devices.Client.Newest()))
	f.mailbox.Post(func(time.Duration) { delete(f.orders, o.Target) })
	if thenOn && c.off.Outcome == fence.Off {
		c.on = f.powerOn(ctx, plan, req, o, c.off)
		c.took = time.Since(began)
	}
	return c
}

// powerOn restores the power of a node that this order has cut and proved off. The ledger must have
// that proof, and the node's entry must not have changed since.
func (f *Fencer) powerOn(ctx context.Context, plan *fence.Plan, req fence.Shot, o arbiter.Order, off fence.Result) *fence.Revived {
	if !off.Commanded {
		return &fence.Revived{Err: errors.New("the node was off before fencing began, so it stays off")}
	}
	authorize := func() error {
		r, err := f.devices.Client.Read(ctx)
		if err != nil {
			return err
		}
		entry, proved := r.ProvedOff(o.Boot, o.Target)
		if n := r.Nodes[o.Target.Node]; !proved || entry.Operator != o.Operator || n.Boot != o.Target || !n.Fenced {
			return errors.New("the ledger has no record that this request powered the node off")
		}
		return nil
	}
	res := fence.Revive(ctx, plan, req, off.Method, authorize, f.deviceLog)
	f.devices.Client.Conclude(ctx, arbiter.Revive{
		Boot: o.Boot, Target: o.Target, On: res.On, Method: res.Method, Detail: res.Detail, Operator: o.Operator, Reason: o.Reason,
	})
	return &res
}

// orderResult is the result of an order, and of powering on again if that was requested.
type orderResult struct {
	refused error // no device was touched
	off     fence.Result
	took    time.Duration
	on      *fence.Revived
}

// report is the command that records the result in the ledger.
func (c orderResult) report(o arbiter.Order, r arbiter.Record) arbiter.Command {
	if c.off.Outcome == fence.Off {
		return arbiter.Clear{Boot: o.Boot, Suspect: o.Target, Evidence: arbiter.PowerOffVerified, Method: c.off.Method, Detail: c.off.Detail}
	}
	return arbiter.Report{Boot: o.Boot, Target: o.Target, Method: c.off.Method, Outcome: c.off.Outcome.String(), Detail: c.off.Detail, Causes: r.CausesToRecord(c.off.Causes)}
}

func (c orderResult) answer(node string) (api.FenceOffAnswer, error) {
	if c.refused != nil {
		return api.FenceOffAnswer{}, c.refused
	}
	a := api.FenceOffAnswer{Node: node, Outcome: c.off.Outcome.String(), Method: c.off.Method, Detail: c.off.Detail, TookMS: c.took.Milliseconds()}
	switch {
	case c.off.Err != nil:
		return a, &api.Error{What: fmt.Sprintf("%s is not confirmed powered off (%s): %v", node, a.Outcome, c.off.Err), Hint: "see solevip fence status; if " + node + " is certainly off: solevip fence confirm " + node}
	case c.on == nil:
		return a, nil
	case c.on.Err != nil:
		return a, &api.Error{What: fmt.Sprintf("%s was powered off, but not powered on again: %v", node, c.on.Err), Hint: "power on " + node + " with the fence device's own tool"}
	}
	a.Then, a.ThenDetail = "on", c.on.Detail
	return a, nil
}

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
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/fence"
)

// Orders returns the targets of the operators' orders that are under way on this node.
func (f *Fencer) Orders() []arbiter.Boot { return slices.Collect(maps.Keys(f.orders)) }

// Ordered names the nodes that an order under way needs off.
func (f *Fencer) Ordered() (nodes []string) {
	for target := range f.orders {
		if f.tests[target.Node].restored == nil {
			nodes = append(nodes, target.Node)
		}
	}
	return nodes
}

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
		if req.ThenOn {
			f.tests[req.Node] = fenceTest{}
		}
		running := f.tracker.Snapshot(now).Renews(req.Node)
		f.mailbox.Go(func(taskCtx context.Context) { done <- f.carryOut(taskCtx, ctx, plan, order, req, running) })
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
// meanwhile. running says that the target was renewing its lease.
func (f *Fencer) carryOut(
	ctx, operator context.Context, plan *fence.Plan, o arbiter.Order, asked api.FenceOffRequest, running bool,
) (c orderResult) {
	defer f.mailbox.Post(func(time.Duration) {
		delete(f.orders, o.Target)
		delete(f.tests, o.Target.Node)
	})
	if err := f.devices.Client.Agree(operator, o); err != nil {
		return orderResult{refused: ledger.Explain(err)}
	}
	f.log.Warn(
		"fencing at an operator's request", "target", o.Target.Node, "operator", o.Operator, "reason", o.Reason,
		"force", o.Force,
	)
	req := fence.Shot{Target: o.Target.Node, Boot: o.Target.String(), Node: f.devices.Self}
	req = f.request(req, f.devices.Client.Newest())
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
	// A device that can't switch on has no other test than a plain order.
	isTest := asked.ThenOn || plan.CanPowerOn() != nil
	if isTest && running { // the result is verified, so a device that has failed may try again
		req = req.WithTrials(nil)
	}
	if asked.ThenOn {
		req = f.journal.attach(req, plan, arbiter.PowerCut{Target: o.Target, Operator: o.Operator, Reason: o.Reason})
	}
	plan.RetryLogins()
	began := time.Now()
	trial := orderTrial{fence.Try(ctx, plan, req, asked.Level, authorize, f.deviceLog), o, f.devices, f.log}
	c.off = trial.Result
	cutIn := time.Since(began)
	if running && c.off.Outcome == fence.Off && isTest {
		c.off = trial.verify(ctx)
	}
	f.recordResult(req.Target, c.off, cutIn)
	report := c.report(o, f.devices.Client.Newest())
	// A failed order stays open until it is undone, because the power may still drop.
	recorded := asked.ThenOn && c.off.Outcome == fence.Off && f.devices.Client.Agree(ctx, report) == nil
	if asked.ThenOn {
		restored, cut := make(chan claim.PowerOnResult, 1), trial.MayHaveCut()
		f.mailbox.Post(func(time.Duration) { f.tests[o.Target.Node] = fenceTest{restored: restored, done: !cut} })
		if cut {
			c.on = awaitPower(ctx, restored)
		}
	}
	c.took = time.Since(began)
	if !recorded {
		f.devices.Client.Conclude(ctx, report)
	}
	if asked.ThenOn && c.off.Outcome == fence.Off && c.on == nil {
		c.on = &fence.PowerOnResult{Err: errors.New("the node was off before fencing began, so it stays off")}
	}
	return c
}

// orderResult is the result of an order, and of powering on again if that was requested.
type orderResult struct {
	refused error // no device was touched
	off     fence.Result
	took    time.Duration
	on      *fence.PowerOnResult
}

// report is the command that records the result in the ledger.
func (c orderResult) report(o arbiter.Order, r arbiter.Record) arbiter.Command {
	if c.off.Outcome == fence.Off {
		return arbiter.Clear{
			Boot: o.Boot, Suspect: o.Target, Evidence: arbiter.PowerOffVerified, Method: c.off.Method,
			Detail: c.off.Detail,
		}
	}
	return arbiter.Report{
		Boot: o.Boot, Target: o.Target, Method: c.off.Method, Outcome: c.off.Outcome.String(), Detail: c.off.Detail,
		Causes: string(c.off.Causes),
	}
}

func (c orderResult) answer(node string) (api.FenceOffAnswer, error) {
	if c.refused != nil {
		return api.FenceOffAnswer{}, c.refused
	}
	a := api.FenceOffAnswer{
		Node: node, Outcome: c.off.Outcome.String(), Method: c.off.Method, Detail: c.off.Detail,
		TookMS: c.took.Milliseconds(),
	}
	switch {
	case c.off.Err != nil && c.on != nil:
		e := &api.Error{What: fmt.Sprintf("%s is not confirmed powered off (%s): %v", node, a.Outcome, c.off.Err)}
		remedy := cmp.Or(c.off.Causes.First().Remedy(node), "see solevip status, and repeat the test")
		e.Hint = "the power is on again; " + remedy
		if c.on.Err != nil {
			e.What += "; the power-on failed too: " + c.on.Detail
			e.Hint = "solevip keeps trying; if " + node + " is off, power it on with the fence device's own tool"
		}
		return a, e
	case c.off.Err != nil:
		return a, &api.Error{
			What: fmt.Sprintf("%s is not confirmed powered off (%s): %v", node, a.Outcome, c.off.Err),
			Hint: "see solevip fence status; if " + node + " is certainly off: solevip fence confirm " + node,
		}
	case c.on == nil:
		return a, nil
	case c.on.Err != nil:
		return a, &api.Error{
			What: fmt.Sprintf("%s was powered off, but not powered on again: %v", node, c.on.Err),
			Hint: "solevip keeps trying; you can power on " + node + " with the fence device's own tool",
		}
	}
	a.Then, a.ThenDetail = "on", c.on.Detail
	return a, nil
}

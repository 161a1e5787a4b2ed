package fencer

import (
	"context"
	"log/slog"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// orderTrial is the finished fence of an operator's order. Its methods run outside of the loop.
type orderTrial struct {
	*fence.Trial
	order   arbiter.Order
	devices *Devices
	log     *slog.Logger
}

// verify checks that the devices have cut the power of the target, which was running, and not
// of another machine. It records that in the ledger, and returns the corrected result.
func (t orderTrial) verify(ctx context.Context) fence.Result {
	res, node, verdict := t.Result, t.order.Target.Node, snapshot.TrialPassed
	if p := t.awaitSilence(ctx, t.order.Target); !p.IsZero() {
		res.Outcome, res.Err, res.Detail, verdict = fence.Unknown, p, p.What, fence.TrialFailed
		res.Causes = problem.ListFenceCauses(problem.FenceCause{Device: t.Method, Code: p.Code, What: p.What})
		if p.Code == problem.FenceNoResult {
			return res
		}
	}
	for _, key := range t.Keys() {
		was := t.devices.Client.Newest().Devices[node][key].Identity
		err := t.devices.Client.Agree(ctx, arbiter.Identify{
			Node: t.devices.Self, Target: node, Device: key, Identity: verdict,
			Was: was, Operator: t.order.Operator,
		})
		if err != nil {
			t.log.Warn("could not record the result of the fence test; repeat the test", "target", node, "error", err)
		}
	}
	return res
}

// awaitSilence returns why a boot can't be said to have stopped, or zero. It counts this node's own
// renewals instead of time, because silence means nothing while the ledger stands still.
func (t orderTrial) awaitSilence(ctx context.Context, target arbiter.Boot) problem.Problem {
	self, was := t.devices.Self, t.devices.Client.Newest().Nodes
	ttl, interval := max(t.devices.TTL, was[target.Node].TTL()), claim.RenewInterval(t.devices.TTL)
	for end := time.Now().Add(4 * ttl); ctx.Err() == nil && time.Now().Before(end); sleep.For(ctx, interval/8) {
		switch is := t.devices.Client.Newest().Nodes; {
		case is[target.Node].Boot.Kernel != target.Kernel:
			return problem.Problem{}
		case is[target.Node].Boot != target,
			is[target.Node].Renewals > was[target.Node].Renewals+1: // one renewal may be agreed late
			return problem.Problem{
				Code: problem.FenceFalseOff,
				What: "the device reports off, but " + target.Node + " keeps renewing its lease: the device may " +
					"control another machine",
			}
		case is[self].Renewals >= was[self].Renewals+uint64(ttl/interval):
			return problem.Problem{}
		}
	}
	return problem.Problem{
		Code: problem.FenceNoResult,
		What: "the device reports off, but the ledger was not available to show that " + target.Node + " has stopped",
	}
}

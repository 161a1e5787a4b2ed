package operator

import (
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/internal/workwait"
	"github.com/solevip/solevip/database/proof"
)

// drainWork is a drain's wait for running work.
type drainWork struct {
	wait       workwait.Wait
	isOver     bool // the limit has passed, and the log says so
	isReported bool // this node's beats may name the work
}

// await fails while this node's drain must wait for running work. That is any work on its own
// servers, and on those to which it hands a primary over.
func (w *drainWork) await(ctx context.Context, q *Moves, force bool) error {
	var err error
	if !force {
		err = checkWork(ctx, q, func(_, primary string) proof.Step {
			return proof.Step{Moves: primary == q.Self, Stops: q.Self}
		})
	}
	running, isRunning := errors.AsType[WorkRuns](err)
	if err != nil && !isRunning {
		return err
	}
	if isRunning {
		cl, _, err := q.Loop.Group(ctx, running.Work[0].Group)
		if err != nil {
			return err
		}
		if left := w.wait.Extend(cl.Now); left > 0 {
			awaited := api.NewAwaitedWork(running.Error(), time.Now().Add(left))
			w.isReported = true
			if err := q.Loop.ReportDrainWait(ctx, awaited); err != nil {
				return err
			}
			return errors.New(awaited.Text())
		}
		if !w.isOver {
			q.Log.Warn("the drain has waited for running work up to its limit, and goes on", "work", running.All())
		}
		w.isOver = true
	}
	return w.endReport(ctx, q)
}

// endReport says that the drain waits for no work.
func (w *drainWork) endReport(ctx context.Context, q *Moves) error {
	err := q.Loop.ReportDrainWait(ctx, api.AwaitedWork{})
	w.isReported = w.isReported && err != nil
	return err
}

// whyAwaits says for which work a drain waits before it takes the lock, or "". While another node has
// the lock, no server is asked.
func (w *drainWork) whyAwaits(ctx context.Context, q *Moves, s api.Status, force bool) string {
	if err := w.await(ctx, q, force || s.Drain != nil && s.Drain.Node != q.Self); err != nil {
		return err.Error()
	}
	return ""
}

// isAnyWorkAwaited reports whether a drain of some node waits for work. The others wait behind it.
func isAnyWorkAwaited(s api.Status) bool {
	for _, n := range s.Nodes {
		if n.DrainAwaits != nil {
			return true
		}
	}
	return false
}

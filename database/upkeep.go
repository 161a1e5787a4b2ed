package database

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/internal/runner"
)

// startUpkeep runs an action in the upkeep lane.
func (k *Keeper) startUpkeep(ctx context.Context, action control.Action) {
	var err error
	task := control.MarkGapTask
	if a, is := action.(control.RunTask); is {
		task = a.Task
	}
	k.lanes.Upkeep.StartThen(ctx, string(task), func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, control.TaskLimit)
		defer cancel()
		if gap, is := action.(control.MarkGap); is {
			err = k.o.Server.MarkGap(ctx, fmt.Sprint(k.gapPrefix, gap.Number))
		} else {
			err = k.o.Server.Upkeep(ctx, task)
		}
		if err != nil { // it is repeated, and its cause stays in the status
			k.o.Log.Debug("a background task on the database server failed", "task", task, "error", err)
		}
	}, func() { k.record(control.TaskEnded{Task: task, Succeeded: err == nil}) })
}

// endUpkeep cancels all tasks, and lets none begin during this role change.
func (k *Keeper) endUpkeep(ctx context.Context) {
	k.record(control.UpkeepPaused{})
	stopLane(ctx, &k.lanes.Upkeep)
}

// stopLane waits only briefly, because a server that hangs must be demoted all the same.
func stopLane(ctx context.Context, lane *runner.Lane) {
	ctx, cancel := context.WithTimeout(ctx, control.CheckEvery)
	defer cancel()
	lane.Stop(ctx)
}

package unit

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/host/systemctl"
)

// A start is stuck if stuckChecks checks in a row, stuckEvery apart, find nothing that could end it.
const stuckChecks, stuckEvery = 3, 2 * time.Second

var errStuck = errors.New("the unit stays in the state activating without any process")

// Start starts the unit, or joins a start that is under way. Systemd can wait forever for the PID file
// of a server that has ended, because the packages set no timeout. Such a start is replaced, once.
// Gone reports whether the server certainly doesn't run.
func (u Unit) Start(ctx context.Context, gone func() bool) error {
	run := func(ctx context.Context, verb string) error { return tool.Control(ctx, "systemctl", verb, u.Name) }
	isStuck := func(ctx context.Context) bool {
		const properties = "--property=ActiveState,SubState,ControlPID,MainPID"
		out, err := systemctl.Run(ctx, "show", properties, u.Name)
		return err == nil && awaitsNothing(out) && gone()
	}
	return u.startWith(ctx, run, isStuck)
}

func (u Unit) startWith(
	ctx context.Context, run func(ctx context.Context, verb string) error, isStuck func(context.Context) bool,
) error {
	err := unlessStuck(ctx, isStuck, func(ctx context.Context) error { return run(ctx, "start") })
	if !errors.Is(err, errStuck) {
		return err
	}
	if err := u.MayStart(); err != nil {
		return err
	}
	return unlessStuck(ctx, isStuck, func(ctx context.Context) error { return run(ctx, "restart") })
}

// unlessStuck ends the wait for a job with [errStuck]. The job itself stays.
func unlessStuck(ctx context.Context, isStuck func(context.Context) bool, wait func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		for inRow := 0; sleep.For(ctx, stuckEvery); {
			if inRow++; !isStuck(ctx) {
				inRow = 0
			} else if inRow == stuckChecks {
				cancel(errStuck)
			}
		}
	}()
	err := wait(ctx)
	cancel(nil)
	if <-watched; err != nil && errors.Is(context.Cause(ctx), errStuck) {
		return errStuck
	}
	return err
}

// awaitsNothing takes the output of systemctl show. A unit that pauses before an automatic restart is
// activating too, and goes on by itself.
func awaitsNothing(properties string) bool {
	has := func(prefix string) bool { return strings.Contains("\n"+properties+"\n", "\n"+prefix) }
	return has("ActiveState=activating\n") && has("SubState=start") && has("ControlPID=0\n") && has("MainPID=0\n")
}

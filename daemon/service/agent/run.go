package agent

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/service"
)

// action is a call of an agent.
type action struct {
	name      string
	recurring bool
}

var (
	start   = action{name: "start"}
	stop    = action{name: "stop"}
	monitor = action{name: "monitor", recurring: true}
	// In a probe, agents accept that their files are on a disk which is not mounted.
	probe = action{name: "monitor"}
)

// run calls the agent. Any exit status is an answer. What the agent leaves running stays.
func (it *item) run(ctx context.Context, do action) (answer, error) {
	path, err := locate(it.spec.Agent)
	if err != nil {
		return answer{}, err
	}
	// A hanging monitor does not delay a stop, which may be what frees it.
	for _, earlier := range []action{start, stop, do} {
		if err := it.awaitKilled(ctx, earlier); err != nil {
			return answer{}, err
		}
	}
	if !it.active {
		if err := checkTarget(proc.For(ctx, it.subject(do)), it.spec.Agent); err != nil {
			return answer{}, err
		}
	}
	_ = os.MkdirAll(stateDir(), 0o755) // an agent that needs it reports its lack

	said, err := it.execute(ctx, path, it.spec, do)
	if said.code == badSyntax && do != start {
		if spec, ok := withPidOnly(it.spec); ok {
			return it.execute(ctx, path, spec, do)
		}
	}
	return said, err
}

func (it *item) execute(ctx context.Context, path string, spec service.Spec, do action) (answer, error) {
	output := &tail{limit: outputLimit}
	res, err := proc.Run(proc.For(ctx, it.subject(do)), proc.Command{
		Path: path, Args: []string{do.name}, Env: environment(ctx, spec, do),
		KeepChildren: true, Quiet: true, Tee: output,
	})
	said := answer{exitCode(res.Code), output.String(), secretsIn(it.spec.Agent.Options)}
	if err == nil {
		return said, nil
	}
	if _, hangs := errors.AsType[*proc.Hanging](err); timeIsUp(ctx) && !hangs {
		err = fmt.Errorf("the agent's %s action timed out", do.name)
	}
	if last := reason(said.text()); last != "" {
		err = fmt.Errorf("%w: %s", err, last)
	}
	return said, err
}

// awaitKilled waits for the end of an action that was killed, also by a former daemon.
func (it *item) awaitKilled(ctx context.Context, do action) error {
	for {
		hanging := proc.Stuck(it.subject(do))
		if hanging == nil {
			return nil
		}
		select {
		case <-hanging.Ended:
		case <-ctx.Done():
			return fmt.Errorf("an earlier %s action has not ended: %w", do.name, hanging)
		}
	}
}

func (it *item) subject(do action) string {
	return fmt.Sprintf("agent %q %q %s", it.env.Group, it.spec.Name, do.name)
}

// timeIsUp is false for a context that was merely cancelled.
func timeIsUp(ctx context.Context) bool {
	return errors.Is(ctx.Err(), context.DeadlineExceeded) || errors.Is(context.Cause(ctx), context.DeadlineExceeded)
}

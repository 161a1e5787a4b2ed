package proc

import (
	"context"
	"fmt"
	"runtime"
	"time"
)

// DetachAfter is how long a caller waits for a detached program. Quick programs thus run one after
// the other, and one that never ends delays the next by this much.
const DetachAfter = time.Second

// Detached takes every limit from a program. [Run] waits for [DetachAfter] at most, and a program
// that runs on counts as having succeeded. It outlives this process, unless [EndDetached] ends it.
// Its output is discarded: a pipe would lose its reader with this process.
type Detached struct {
	// Hurry ends the wait when it is closed. It may be nil.
	Hurry <-chan struct{}
	// Failed is called when the program fails after Run has returned. It may be nil.
	Failed func(error)
}

func (d *Detached) run(ctx context.Context, c Command) (Result, error) {
	started, exited := make(chan struct{}), make(chan error, 1)
	go func() {
		runtime.LockOSThread() // see ordinarily
		defer runtime.UnlockOSThread()
		cmd := c.prepare()
		if err := c.start(cmd); err != nil {
			exited <- err
			return
		}
		forget := noteDetached(cmd.Process.Pid)
		close(started)
		err := cmd.Wait()
		forget()
		exited <- err
	}()
	var over <-chan time.Time
	var hurry <-chan struct{}
	for {
		select {
		case <-started:
			started, over, hurry = nil, time.After(DetachAfter), d.Hurry
			continue
		case err := <-exited:
			return (&run{err: err}).result(context.WithoutCancel(ctx), c) // the end of ctx kills nothing
		case <-over:
		case <-hurry:
		case <-ctx.Done():
		}
		go d.report(c.Path, exited)
		return Result{}, nil
	}
}

func (d *Detached) report(path string, exited <-chan error) {
	if err := <-exited; err != nil && d.Failed != nil {
		d.Failed(fmt.Errorf("%s: %w", path, err))
	}
}

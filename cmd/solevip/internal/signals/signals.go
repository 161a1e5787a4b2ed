// Package signals hears the signals to end from the first moments of a process on, and keeps a daemon alive whose log nobody reads.
//
// It owns that the signals to end aren't missed: a daemon that takes the place of another one, which left its addresses up, must live to hand them over, and
// until somebody listens a signal kills. A package is initialised once those that it imports are, so this one imports next to nothing: it
// listens a millisecond after the process began, and main is ten times later. It doesn't say what an end is.
package signals

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

var ends = make(chan os.Signal, 1)

func init() { signal.Notify(ends, os.Interrupt, syscall.SIGTERM) }

// Context ends with the first signal to end that came since the process began, and when it is cancelled.
func Context() (context.Context, context.CancelFunc) {
	ctx, end := context.WithCancelCause(context.Background())
	go func() {
		select {
		case s := <-ends:
			end(fmt.Errorf("%v signal received", s))
		case <-ctx.Done():
		}
	}()
	return ctx, func() { end(nil) }
}

// OutliveReaders has a write to standard output or error fail when its reader has ended, instead of ending this process (SIGPIPE). It is for
// a daemon: a command in a pipeline should end. The signal is heard and not ignored, because programs that a process starts ignore what
// it ignores.
func OutliveReaders() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

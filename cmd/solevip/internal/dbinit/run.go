// Package dbinit plans and runs solevip db init. It owns the order of the steps that concern the
// daemon, their time limits, the progress lines, and what is taken back after a failure. The steps
// that change a server are its adapter's.
package dbinit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/failpoint"
)

const (
	stepWithin = time.Minute     // for a step that names no limit
	lineEvery  = 5 * time.Second // between two progress lines
	// grace is how long a step may go on after an interrupt. Most take less, and so end whole.
	grace = 5 * time.Second
	// endless is the limit of a step that the daemon limits. It writes its own progress lines.
	endless = time.Duration(math.MaxInt64)
)

// Runner runs steps. Results go to Out, progress lines to Talk.
type Runner struct{ Out, Talk io.Writer }

// Run does the steps in order. After a failure or an interrupt it takes back those that would harm
// a server which solevip doesn't manage, last one first.
func (r Runner) Run(ctx context.Context, steps []database.Step) error {
	settled := 0 // steps before this one stay
	for n, s := range steps {
		if ctx.Err() != nil {
			return r.takeBack(ctx, steps[:n], settled, fmt.Errorf("before step %d: %w", n+1, context.Cause(ctx)))
		}
		fmt.Fprintf(r.Talk, "%3d. running: %s\n", n+1, brief(s.Text))
		if err := r.watch(ctx, fmt.Sprintf("%3d. ", n+1), s); err != nil {
			return r.takeBack(ctx, steps[:n+1], settled, fmt.Errorf("step %d: %w", n+1, err))
		}
		failpoint.Reach("command.init.step-done")
		fmt.Fprintf(r.Out, "%3d. done\n", n+1)
		if s.Settles {
			settled = n + 1
		}
	}
	return nil
}

// errKeep is returned by an Undo when neither its step nor any before it may be taken back.
var errKeep = errors.New("nothing was rolled back")

func (r Runner) takeBack(ctx context.Context, begun []database.Step, settled int, cause error) error {
	var failed error
	for n, s := range slices.Backward(begun) {
		if n < settled || s.Undo == nil {
			fmt.Fprintf(r.Talk, "%3d. not rolled back: %s\n", n+1, brief(s.Text))
			continue
		}
		fmt.Fprintf(r.Talk, "%3d. rolling back: %s\n", n+1, brief(s.Text))
		err := r.watch(context.WithoutCancel(ctx), fmt.Sprintf("%3d. ", n+1), database.Step{Do: s.Undo, Within: s.Within})
		if errors.Is(err, errKeep) {
			return hint.With(errors.Join(cause, err), "run the command again before the database server restarts, or the server will start read-only")
		} else if errors.Is(err, database.ErrStays) {
			fmt.Fprintf(r.Talk, "%3d. not rolled back: the change is harmless\n", n+1)
			continue
		} else if err != nil {
			failed = errors.Join(failed, fmt.Errorf("step %d could not be rolled back: %w", n+1, err))
			continue
		} else if s.Whole {
			fmt.Fprintf(r.Talk, "%3d. the files are restored, but the server may use the new settings until its next restart\n", n+1)
			continue
		}
		fmt.Fprintf(r.Talk, "%3d. rolled back\n", n+1)
	}
	if failed != nil {
		return hint.With(errors.Join(cause, failed), "the database server may be down or read-only; check its log, start it, and run the command again")
	}
	if _, has := hint.Of(cause); has {
		return cause
	}
	if ctx.Err() != nil {
		return hint.With(cause, "run the command again to resume")
	}
	return hint.With(cause, "fix the cause, and run the command again to resume")
}

// watch does one step within its limit, and writes a line every few seconds while it lasts.
func (r Runner) watch(interrupt context.Context, label string, s database.Step) error {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(interrupt))
	defer cancel(nil)
	within, began := cmp.Or(s.Within, stepWithin), time.Now()
	limit, lines := time.NewTimer(within), time.NewTicker(lineEvery)
	defer limit.Stop()
	defer lines.Stop()
	if within == endless {
		lines.Stop()
	}
	ended := make(chan error, 1)
	go func() { ended <- s.Do(ctx) }()
	var (
		interrupted = interrupt.Done()
		graceOver   <-chan time.Time
		done        uint64
	)
	for {
		select {
		case err := <-ended:
			if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(err, cause) {
				return fmt.Errorf("%w: %w", cause, err)
			}
			return err
		case <-lines.C:
			line := fmt.Sprintf("%sstill running after %v", label, time.Since(began).Round(time.Second))
			if s.Progress != nil {
				now, text := s.Progress()
				if line += ": " + text; now != done {
					done = now
					limit.Reset(within)
				}
			}
			fmt.Fprintln(r.Talk, line)
		case <-limit.C:
			if done > 0 {
				cancel(fmt.Errorf("no progress for %v", within))
			}
			cancel(fmt.Errorf("not done within %v", within))
		case <-interrupted:
			interrupted = nil
			switch {
			case s.Whole:
				fmt.Fprintf(r.Talk, "%sinterrupted; finishing this step first, so that the server is left running\n", label)
			case s.Progress != nil || within == endless: // it only waits
				cancel(context.Cause(interrupt))
			default:
				graceOver = time.After(grace)
			}
		case <-graceOver:
			cancel(context.Cause(interrupt))
		}
	}
}

// brief is the beginning of a step's text. The plan has all of it.
func brief(text string) string {
	const most = 62 // bytes; with the label and the dots, a line has 80
	if len(text) <= most {
		return text
	}
	if blank := strings.LastIndexByte(text[:most], ' '); blank > 0 {
		return text[:blank] + " ..."
	}
	return text
}

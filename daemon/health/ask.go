package health

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// subject is what a probe asks, which decides what a late answer means.
type subject uint8

const (
	aService     subject = iota // its silence is a bad answer
	aFile                       // a late answer counts, but a disk or a file server that hangs is a bad one
	theProcesses                // the kernel's silence says nothing of them
	aLink                       // likewise
)

// prepare returns the probe that a check runs in place of p, and what that asks.
func prepare(p Probe) (Probe, subject) {
	switch p := p.(type) {
	case Reversed:
		of, asks := prepare(p.Of)
		return Reversed{of}, asks
	case Interface:
		return followed(p.checkLink), aLink
	case AddressLink:
		return followed(p.checkLink), aLink
	case Address:
		return followed(p.checkLink), aLink
	case Process:
		return p, theProcesses
	case File, TrackFile, WeightFile:
		return p, aFile
	}
	return p, aService
}

// answer is what a probe said.
type answer struct {
	n   int
	err error
}

// unanswered says that the kernel gave no answer. The check keeps its last result.
type unanswered struct{ error }

func (u unanswered) Unwrap() error { return u.error }

// hangGrace is how long a probe may take to notice that its time is up. One that hangs in the kernel, on a dead disk or file server,
// doesn't.
const hangGrace = time.Second

// ask is one question. If its time ran out while this process was held up, it is asked once more.
func (c *Check) ask(ctx context.Context) answer {
	if c.asks == aLink || c.asks == theProcesses {
		return c.askKernel(ctx)
	}
	a, heldUp := c.askInTime(ctx)
	if heldUp && ctx.Err() == nil {
		a, _ = c.askInTime(ctx)
	}
	return a
}

// askKernel takes an answer however late it comes. While it is overdue, the check counts as stale.
func (c *Check) askKernel(ctx context.Context) answer {
	const leastPatience = 5 * time.Second
	patience := max(c.o.Timeout, leastPatience)
	said, overdue := c.start(ctx), time.After(patience)
	for ctx.Err() == nil {
		select {
		case a := <-said:
			return a
		case <-overdue:
			c.markStale(fmt.Errorf("the kernel has not responded for %v; check the machine's load, and dmesg", patience))
		case <-ctx.Done():
		}
	}
	select {
	case <-said:
	case <-time.After(hangGrace):
	}
	return answer{err: ctx.Err()}
}

// askInTime asks with the time limit. While an earlier question hangs, nothing is asked anew, and that is a bad answer, too.
// heldUp reports that the time ran out, and that this process didn't run for a part of it.
func (c *Check) askInTime(ctx context.Context) (a answer, heldUp bool) {
	late := fmt.Errorf("no response within %v", c.o.Timeout)
	began := c.now()
	ctx, cancel := context.WithTimeoutCause(ctx, c.o.Timeout, late)
	defer cancel()
	if c.hangs != nil {
		if _, came, heldUp := c.await(ctx, c.hangs, began); !came {
			return answer{err: context.Cause(ctx)}, heldUp
		}
		c.hangs, began = nil, c.now()
	}
	said := c.start(ctx)
	a, came, heldUp := c.await(ctx, said, began)
	if came && a.err == nil {
		return a, false
	}
	if !came {
		select {
		case a, came = <-said:
		case <-time.After(hangGrace):
			c.hangs = said
		}
	}
	// A socket's deadline may pass a moment before the context says so.
	if end, _ := ctx.Deadline(); came && (c.asks == aFile || ctx.Err() == nil && time.Now().Before(end)) {
		return a, false
	}
	return answer{err: late}, heldUp
}

// await waits for an answer until ctx ends. It reads the clock at short steps, and a step that
// takes twice as long as it should shows that this process was held up.
func (c *Check) await(ctx context.Context, said <-chan answer, last time.Time) (a answer, came, heldUp bool) {
	step := c.o.Timeout / 4
	for !came && ctx.Err() == nil {
		select {
		case a, came = <-said:
		case <-ctx.Done():
		case <-time.After(step):
		}
		now := c.now()
		heldUp, last = heldUp || now.Sub(last) > 2*step, now
	}
	return a, came, heldUp || c.now().Sub(last) > 2*step
}

// start runs the probe beside the caller.
func (c *Check) start(ctx context.Context) <-chan answer {
	said := make(chan answer, 1)
	go func() { said <- c.put(ctx) }()
	return said
}

func (c *Check) put(ctx context.Context) answer {
	if counter, counts := c.probe.(Counter); counts && c.o.Weight != 0 {
		n, err := counter.Count(ctx)
		return answer{n, err}
	}
	return answer{1, c.probe.Probe(ctx)}
}

// isUnanswered reports whether the kernel gave no answer.
func isUnanswered(err error) bool { return errors.As(err, &unanswered{}) }

package dbprobe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/internal/host/sleep"
)

const (
	// shortestPause is the least time for which a write that doesn't fail counts as a pause.
	shortestPause = 250 * time.Millisecond
	// sleepTime is how long the waiting connection's statement takes.
	sleepTime = time.Second
	// slowStatement is the least timeout for the statements whose speed isn't measured.
	slowStatement = 10 * time.Second
)

// Options are the settings of a [Probe].
type Options struct {
	Interval time.Duration // between two writes
	Timeout  time.Duration // for a login or a statement
	Progress io.Writer     // gets a line for each pause, and lines while it lasts
}

// Probe is one run, with its own table.
type Probe struct {
	target *Target
	o      Options
	conn   *conn // nil after an error
	last   int64 // the highest number sent; none is sent twice
	acked  []Range
	pooled bool // the URL leads to a pooler
	report Report

	failure atomic.Pointer[error] // the latest one of the current write
}

// Start connects, and creates the table.
func Start(ctx context.Context, t *Target, o Options) (*Probe, error) {
	c, err := t.connectToOnly(ctx, o.Timeout)
	if errors.Is(err, errTwoPrimaries) {
		return nil, hint.With(err, "make the replicas read-only, or name only the primary's address")
	} else if err != nil {
		return nil, described{"connect to a server that takes writes: " + t.describe(err), err}
	}
	c.timeout = max(o.Timeout, slowStatement)
	p := &Probe{target: t, o: o, conn: c, report: Report{Pauses: []Pause{}, MissingRows: []Range{}}}
	if err := p.createTable(ctx); err != nil {
		c.close()
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	p.pooled, c.timeout = c.pooled(ctx), o.Timeout
	fmt.Fprintf(o.Progress, "writing to %s on %s; Ctrl-C ends the probe\n", p.report.Table, c.address)
	return p, nil
}

// described is an error whose text has passed [Target.describe].
type described struct {
	text  string
	cause error
}

func (d described) Error() string { return d.text }
func (d described) Unwrap() error { return d.cause }

// Write inserts rows until writing ends, or the table is gone. A statement that has begun may then
// finish, so that no commit is left unanswered. The end of ctx interrupts that too.
func (p *Probe) Write(ctx, writing context.Context) {
	writing, cancel := context.WithCancel(writing)
	var waiting sync.WaitGroup
	defer waiting.Wait()
	defer cancel()
	if !p.pooled { // its statement would delay a pooler's PAUSE, and so lengthen the pause
		waiting.Go(func() { p.report.Waiting = p.wait(writing) })
	}
	began := time.Now()
	for writing.Err() == nil && p.timeWrite(func() error { return p.writeRow(ctx, writing) }) {
		sleep.For(writing, p.o.Interval)
	}
	p.report.DurationMS = time.Since(began).Milliseconds()
}

// timeWrite records how long a write takes, and reports its success.
func (p *Probe) timeWrite(write func() error) bool {
	began := time.Now()
	p.failure.Store(nil)
	var took time.Duration
	done := make(chan error)
	go func() {
		err := write()
		took = time.Since(began) // here, because a pager or Ctrl-S can block printf
		done <- err
	}()
	for {
		select {
		case <-time.After(max(time.Second, time.Since(began)/5)):
			p.printf("no write for %s: %s", seconds(time.Since(began).Milliseconds()), p.lastFailure())
		case err := <-done:
			p.report.LongestPauseMS = max(p.report.LongestPauseMS, took.Milliseconds())
			if took >= shortestPause || p.failure.Load() != nil && !errors.Is(err, errNoTable) {
				pause := Pause{Began: began, DurationMS: took.Milliseconds(), Open: err != nil}
				p.report.addPause(pause)
				p.printf("%s", pause)
			}
			return err == nil
		}
	}
}

func (p *Probe) printf(format string, args ...any) {
	fmt.Fprintln(p.o.Progress, time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

func (p *Probe) failed(err error) { p.failure.Store(&err) }

func (p *Probe) lastFailure() string {
	if err := p.failure.Load(); err != nil {
		return p.target.describe(*err)
	}
	return "waiting for an answer"
}

func (p *Probe) disconnect() {
	if p.conn != nil {
		p.conn.close()
		p.conn = nil
	}
}

// writeRow tries until a row is acknowledged, the table is gone, or writing ends.
func (p *Probe) writeRow(ctx, writing context.Context) error {
	for began := time.Now(); ; sleep.For(writing, retryDelay(time.Since(began))) {
		if p.conn == nil {
			if p.conn = p.target.reconnect(writing, p.o.Timeout, p.failed); p.conn == nil {
				return context.Cause(writing)
			}
		}
		err := p.insertNext(ctx)
		if err == nil {
			return nil
		}
		p.failed(err)
		if p.disconnect(); errors.Is(err, errNoTable) {
			return err
		}
	}
}

func (p *Probe) insertNext(ctx context.Context) error {
	if err := p.target.checkWritable(ctx, p.conn); err != nil {
		return err
	}
	p.last++
	err := p.insert(ctx, p.last)
	switch {
	case err == nil:
		p.report.Acknowledged++
		p.acked = extend(p.acked, Range{p.last, p.last})
	case !errors.Is(err, errRefused) && !errors.Is(err, errNoTable):
		p.report.Unanswered++
	}
	return err
}

// wait keeps a second connection waiting for replies, with no timeouts but those of the URL. Such
// a connection sends nothing, so it doesn't notice a dead machine by itself.
func (p *Probe) wait(ctx context.Context) (w *Waiting) {
	for ctx.Err() == nil {
		c := p.target.reconnect(ctx, p.o.Timeout, func(error) {})
		if c == nil {
			break
		}
		if w == nil {
			w = new(Waiting)
		}
		for err := error(nil); err == nil && ctx.Err() == nil; {
			due := time.Now().Add(sleepTime)
			_, err = c.query(ctx, p.target.sleep)
			late := time.Since(due)
			w.LongestMS, w.Open = max(w.LongestMS, late.Milliseconds()), ctx.Err() != nil && late >= shortestPause
		}
		c.close()
		sleep.For(ctx, retryDelay(0))
	}
	return w
}

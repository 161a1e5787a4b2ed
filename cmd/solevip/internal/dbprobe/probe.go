package dbprobe

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/hint"
)

const (
	// shortestPause is the least time for which a write that doesn't fail counts as a pause.
	shortestPause = 250 * time.Millisecond
	// sleepTime is how long the waiting connection's statement takes.
	sleepTime = time.Second
	// maxRanges bounds the memory: a probe ends after so many interruptions.
	maxRanges = 1 << 20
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
	report Report

	failure atomic.Pointer[error] // the latest one of the current write
}

// Start connects, and creates the table.
func Start(ctx context.Context, t *Target, o Options) (*Probe, error) {
	c, err := t.connectInOrder(ctx, o.Timeout)
	if err != nil {
		return nil, described{"connect to a server that takes writes: " + t.describe(err), err}
	}
	p := &Probe{target: t, o: o, conn: c, report: Report{Pauses: []Pause{}, MissingRows: []Range{}}}
	if err := p.createTable(ctx); err != nil {
		c.close()
		return nil, err
	}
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

// createTable fails if the name is taken, so the probe never writes to or drops another's table.
func (p *Probe) createTable(ctx context.Context) error {
	rows, err := p.conn.run(ctx, p.target.schema)
	if err != nil {
		return errors.New(p.target.describe(err))
	}
	schema := strings.Join(rows, "")
	if schema == "" || strings.EqualFold(strings.Trim(schema, "`"), "solevip") {
		return hint.With(errors.New("the probe's table needs a schema other than solevip"),
			"use an application's account and database")
	}
	p.report.Table = schema + ".solevip_probe_" + strings.ToLower(rand.Text()[:10])
	_, err = p.conn.run(ctx, "CREATE TABLE "+p.report.Table+" (n bigint PRIMARY KEY)"+p.target.tableOptions)
	if err == nil {
		return nil
	}
	remedy := "drop that table if it exists, and try again"
	if errors.Is(err, errRefused) {
		remedy = "the account must be able to create, write, read and drop a table"
	}
	return hint.With(fmt.Errorf("create %s: %s", p.report.Table, p.target.describe(err)), remedy)
}

// Write inserts rows until ctx ends, or the table is gone.
func (p *Probe) Write(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var waiting sync.WaitGroup
	defer waiting.Wait()
	defer cancel()
	waiting.Go(func() { p.report.Waiting = p.wait(ctx) })
	began := time.Now()
	for ctx.Err() == nil && len(p.acked) < maxRanges && p.timeWrite(ctx) {
		sleep(ctx, p.o.Interval)
	}
	if len(p.acked) == maxRanges {
		p.printf("ending after %d interruptions", maxRanges)
	}
	p.report.DurationMS = time.Since(began).Milliseconds()
}

// timeWrite gets one row acknowledged, and records how long that took. It reports its success.
func (p *Probe) timeWrite(ctx context.Context) bool {
	began := time.Now()
	p.failure.Store(nil)
	done := make(chan error)
	go func() { done <- p.writeRow(ctx) }()
	for {
		select {
		case <-time.After(max(time.Second, time.Since(began)/5)):
			p.printf("no write for %s: %s", seconds(time.Since(began).Milliseconds()), p.lastFailure())
		case err := <-done:
			took := time.Since(began)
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

// retry calls do on a server that takes writes, until it succeeds, the table is gone, or ctx ends.
// A call that has begun may finish, so that Ctrl-C leaves no commit unanswered.
func (p *Probe) retry(ctx context.Context, do func() error) error {
	for began := time.Now(); ; {
		if p.conn == nil {
			if p.conn = p.target.reconnect(ctx, p.o.Timeout, p.failed); p.conn == nil {
				return context.Cause(ctx)
			}
		}
		err := p.target.checkWritable(context.WithoutCancel(ctx), p.conn)
		if err == nil {
			if err = do(); err == nil {
				return nil
			}
		}
		p.failed(err)
		p.conn.close()
		if p.conn = nil; errors.Is(err, errNoTable) {
			return err
		}
		sleep(ctx, retryDelay(time.Since(began)))
	}
}

func (p *Probe) writeRow(ctx context.Context) error {
	return p.retry(ctx, func() error {
		p.last++
		err := p.insert(context.WithoutCancel(ctx), p.last)
		switch {
		case err == nil:
			p.report.Acknowledged++
			p.acked = extend(p.acked, Range{p.last, p.last})
		case !errors.Is(err, errRefused) && !errors.Is(err, errNoTable):
			p.report.Unanswered++
		}
		return err
	})
}

func (p *Probe) insert(ctx context.Context, n int64) error {
	_, err := p.conn.run(ctx, fmt.Sprintf("INSERT INTO %s VALUES (%d)", p.report.Table, n))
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
		sleep(ctx, retryDelay(0))
	}
	return w
}

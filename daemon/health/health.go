// Package health watches whether a node is fit to hold a group: each check asks one question again and again,
// and tells when the answer has changed.
//
// It owns the probes (script, tcp, http, tls, mysql, interface, file, process), the loop that runs one, and the
// rule of rise, fall and weight ([Tracker], [Sum]). What a failed check means for the group, the daemon decides:
// it hands over, or says a lower priority. A probe changes nothing on the machine but what its own program changes.
package health

import (
	"context"
	"fmt"
	"time"
)

// Probe asks once, and returns when nothing of it is left. Nil means good; the error says what is wrong, and never holds a secret.
type Probe interface {
	Probe(ctx context.Context) error
}

// Counter is a [Probe] that finds a number, too: with a weight, the weight counts so many times.
type Counter interface {
	Probe
	Count(ctx context.Context) (int, error)
}

// Options are how often a check asks, and what its answers are worth.
type Options struct {
	Name     string
	Interval time.Duration // from one question to the next
	Retry    time.Duration // replaces Interval after a bad answer of a check that is still good; 0: none
	Timeout  time.Duration // for an answer; none in time is a bad one, except from the kernel about links and processes
	Rise     int           // so many good answers in a row make it good
	Fall     int           // so many bad ones in a row make it bad
	Initial  State         // until the first answers say otherwise; Unknown: the first one decides
	Weight   int           // 0: a bad check is a fault. Else: what it does to the priority, see [Sum]
	// Observe is told of every answer and how long it took. May be nil.
	Observe func(err error, took time.Duration)
	// Stale is called with the reason when the check can't find anything out and begins to keep its
	// last result, and with nil when it has an answer again. May be nil.
	Stale func(why error)
	// Blocked reports whether solevip itself blocks what the probe may ask. A bad answer is ignored
	// if that was so when the question began or ended. May be nil.
	Blocked func() bool
}

// Check is a probe at work.
type Check struct {
	o     Options
	probe Probe
	asks  subject
	now   func() time.Time
	hangs <-chan answer // of a question that didn't end in time; nil: there is none

	log      runLog
	skipping bool // the last answer was ignored, see [Check.skips]
}

// New is a check that [Check.Run] runs.
func New(o Options, p Probe) (*Check, error) {
	if o.Interval <= 0 || o.Timeout <= 0 || o.Rise < 1 || o.Fall < 1 {
		return nil, fmt.Errorf("check %s: interval %v, timeout %v, rise %d and fall %d must all be more than zero", o.Name, o.Interval, o.Timeout, o.Rise, o.Fall)
	}
	p, asks := prepare(p)
	return &Check{o: o, probe: p, asks: asks, now: time.Now}, nil
}

// Options are those that it was made with.
func (c *Check) Options() Options { return c.o }

func (c *Check) isBlocked() bool { return c.o.Blocked != nil && c.o.Blocked() }

// Run asks at once and then at every interval, until ctx ends, and tells the standing after each answer that changed
// something. Questions never overlap: an answer that takes longer than the interval delays the next.
func (c *Check) Run(ctx context.Context, tell func(CheckState)) {
	t := NewTracker(c.o)
	_, t.counts = c.probe.(Counter)
	every := time.NewTicker(c.o.Interval)
	defer every.Stop()
	defer c.markStale(nil)
	for {
		began, blocked := time.Now(), c.isBlocked()
		c.log.begin()
		a := c.ask(ctx)
		if ctx.Err() != nil {
			return
		}
		if c.asks == aLink {
			every.Reset(c.o.Interval) // or a late answer and the next one would count one short flap twice
		}
		if c.o.Observe != nil && !isUnanswered(a.err) {
			c.o.Observe(a.err, time.Since(began))
		}
		excused := a.err != nil && (blocked || c.isBlocked())
		counts := !c.skips(a.err) && !excused
		if c.log.end(a.err, counts); counts {
			if s, changed := t.Answer(a.n, a.err); changed {
				tell(s)
			}
		}
		next := every.C
		if a.err != nil && t.now.State == Good && c.o.Retry > 0 {
			next = time.After(c.o.Retry)
		}
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
	}
}

// Package courier takes events to their targets: each target has goroutines of its own, so that a slow or dead one
// holds up nobody else, and whoever tells never waits.
//
// It owns the goroutines, the time, and what is logged of a target's trouble. In which order and how often a target
// is told is [notify.Lane]'s; what a delivery is, is the target's: daemon/notify/script, fifo, mail and webhook.
package courier

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/daemon/notify"
	"github.com/solevip/solevip/internal/problem"
)

// Target is somebody or something that is told.
type Target interface {
	// Name says in the log who is told; it has no secrets.
	Name() string
	// Deliver tells of events, and how many before them were not told. It returns [notify.ErrRefused] for what must
	// not be tried again, and honours ctx.
	Deliver(ctx context.Context, events []notify.Event, missed int) error
}

// probeError is a failure of [Target.Deliver] whose end can be proved without an event.
type probeError interface {
	error
	// Probe repeats the step that failed, such as opening a connection.
	Probe(context.Context) error
}

// probePause is the time between two probes of a target for which no event waits any more.
const probePause = 20 * time.Second

// Route is a target, and what it is told how.
type Route struct {
	Target Target
	Policy notify.Policy
	Wants  func(notify.Event) bool // nil: everything
	// PerGroup: groups wait for their own events only, and so many deliveries go on at once.
	PerGroup int
}

// Office hands every event to the routes that want it.
type Office struct {
	log      *slog.Logger
	began    time.Time
	routes   []*route
	running  sync.WaitGroup
	lifetime context.Context
	end      context.CancelCauseFunc
}

// Open is an office at work, until [Office.Close].
func Open(log *slog.Logger, routes ...Route) *Office {
	o := &Office{log: log, began: time.Now()}
	o.lifetime, o.end = context.WithCancelCause(context.Background())
	for _, r := range routes {
		o.routes = append(o.routes, &route{
			Route: r, office: o, lanes: map[string]*lane{}, slots: make(chan struct{}, max(r.PerGroup, 1)),
			log: log.With("target", r.Target.Name()),
		})
	}
	return o
}

func (o *Office) now() time.Duration { return time.Since(o.began) }

// Tell takes an event and returns at once.
func (o *Office) Tell(e notify.Event) {
	for _, r := range o.routes {
		if r.Wants == nil || r.Wants(e) {
			r.put(e)
		}
	}
}

// Problems names the targets whose last delivery failed, and says why.
func (o *Office) Problems() []problem.Problem {
	var out []problem.Problem
	for _, r := range o.routes {
		r.mu.Lock()
		if r.trouble != "" {
			p := problem.Problem{
				Code: problem.NotificationFailed, Device: r.Target.Name(),
				What: fmt.Sprintf("notifications don't reach %s: %s", r.Target.Name(), r.trouble), Remedy: "repair the target, or correct it in the configuration",
			}
			if r.probe == nil && r.waiting() == 0 { // nothing is retried
				p.Remedy, p.Command = p.Remedy+"; then wait for the next notification, or run", problem.Solevip("reload")
			}
			out = append(out, p)
		}
		r.mu.Unlock()
	}
	return out
}

// Close has what waits delivered until ctx ends, and then gives it up. Nothing may be told any more.
func (o *Office) Close(ctx context.Context) {
	for _, r := range o.routes {
		r.close()
	}
	stop := context.AfterFunc(ctx, func() { o.end(fmt.Errorf("the daemon is stopping: %w", context.Cause(ctx))) })
	defer stop()
	o.running.Wait()
	o.end(nil)
	for _, r := range o.routes {
		if n := r.left(); n > 0 {
			r.log.Warn("stopped before all notifications were sent", "untold", n)
		}
	}
}

// route is one target at work.
type route struct {
	Route
	office *Office
	log    *slog.Logger
	slots  chan struct{} // taken while a delivery is under way

	mu      sync.Mutex
	lanes   map[string]*lane
	closed  bool
	trouble string
	probe   probeError // the trouble, if it is of that kind
	untold  int        // since it was logged
}

// lane is a [notify.Lane] and what wakes its goroutine.
type lane struct {
	*notify.Lane
	poke chan struct{}
}

func (l *lane) wake() {
	select {
	case l.poke <- struct{}{}:
	default:
	}
}

func (r *route) put(e notify.Event) {
	key := ""
	if r.PerGroup > 0 {
		key = e.Group
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	l := r.lanes[key]
	if l == nil {
		l = &lane{notify.NewLane(r.Policy), make(chan struct{}, 1)}
		r.lanes[key] = l
		r.office.running.Go(func() { r.work(l) })
	}
	r.untold += l.Put(r.office.now(), e)
	l.wake()
}

func (r *route) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	for _, l := range r.lanes {
		l.Close()
		l.wake()
	}
}

// left is how many lanes have something that was never told.
func (r *route) left() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.waiting()
}

// waiting counts the events that are still to be delivered. The lock is held.
func (r *route) waiting() (n int) {
	for _, l := range r.lanes {
		n += l.Len()
	}
	return n
}

// work delivers what comes into a lane until the route is closed and the lane empty.
func (r *route) work(l *lane) {
	for r.await(l) {
		select {
		case r.slots <- struct{}{}:
		case <-r.office.lifetime.Done():
			return
		}
		r.deliver(l)
		<-r.slots
	}
}

// await waits until there is something to take; false when nothing will come.
func (r *route) await(l *lane) bool {
	for {
		r.mu.Lock()
		at, some := l.Wake()
		closed, probe := r.closed, r.probe
		r.mu.Unlock()
		wait := at - r.office.now()
		switch {
		case r.office.lifetime.Err() != nil, closed && !some:
			return false
		case some && wait <= 0:
			return true
		}
		var timer, probeDue <-chan time.Time
		if some {
			timer = time.After(wait)
		} else if probe != nil {
			probeDue = time.After(probePause)
		}
		select {
		case <-timer:
		case <-probeDue:
			r.recheck(probe)
		case <-l.poke:
		case <-r.office.lifetime.Done():
		}
	}
}

// recheck ends the trouble if the probe succeeds. Its time limit is short, because the next event waits.
func (r *route) recheck(failure probeError) {
	ctx, cancel := context.WithTimeout(r.office.lifetime, 3*time.Second)
	defer cancel()
	if failure.Probe(ctx) == nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.trouble, r.probe = "", nil
		r.log.Info("the notification target is reachable again")
	}
}

func (r *route) deliver(l *lane) {
	r.mu.Lock()
	events, missed := l.Take(r.office.now())
	r.mu.Unlock()
	if len(events) == 0 {
		return
	}
	err := r.Target.Deliver(r.office.lifetime, events, missed)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.untold += l.Done(r.office.now(), err)
	r.note(err)
}

// note logs that a target's trouble began, changed or ended, and not each time that it goes on.
func (r *route) note(err error) {
	is := ""
	if err != nil && !errors.Is(err, notify.ErrNobody) {
		is = err.Error()
	}
	switch {
	case is != "" && is != r.trouble:
		r.log.Warn("notification not delivered", "error", err)
	case is == "" && r.trouble != "" && err == nil:
		r.log.Info("notifications are delivered again")
	}
	r.trouble = is
	r.probe, _ = errors.AsType[probeError](err)
	if err == nil && r.untold > 0 {
		r.log.Warn("notifications were lost", "untold", r.untold)
		r.untold = 0
	}
}

// About wants events of some groups; none named: of every group, and those of none.
func About(groups ...string) func(notify.Event) bool {
	return func(e notify.Event) bool { return len(groups) == 0 || slices.Contains(groups, e.Group) }
}

// Only wants events of some kinds; none named: every kind.
func Only(kinds ...notify.Kind) func(notify.Event) bool {
	return func(e notify.Event) bool { return len(kinds) == 0 || slices.Contains(kinds, e.Kind) }
}

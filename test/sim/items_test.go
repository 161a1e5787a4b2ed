package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/service"
)

// Item is a unit, a mount or an agent's resource as it really is, in one boot of a machine.
type Item struct {
	stack *Stack
	spec  service.Spec
	state service.State // Stopped, Running, Changing or Failed
	turn  int           // counts its changes; a job ends only if nothing else has changed the item
	ours  bool          // a daemon started or adopted it, and it has not been stopped since
	call  *itemCall     // that is under way
	own   time.Duration // a unit's own time-out for a start and for a stop, or 0

	failedToStart bool // at the last attempt, in its present mood
	ailed         bool // at some time
	itemNotes
}

func (it *Item) String() string {
	return fmt.Sprintf("%s of %s on %s", label(it.spec), it.stack.group, it.stack.n.name)
}

// become changes the item, unless its machine has ended.
func (it *Item) become(state service.State, why string) {
	if it.stack.gone() {
		return
	}
	it.stack.n.w.log("%v is %s: %s", it, state, why)
	it.state = state
	it.turn++
	if state == service.Stopped {
		it.ours, it.stray = false, nil
	}
}

// job changes the item after a while, whatever becomes of the program that asked for that.
func (it *Item) job(long time.Duration, state service.State, why string) {
	it.become(service.Changing, why)
	turn := it.turn
	it.stack.n.w.after(long, func() {
		if it.turn == turn {
			it.become(state, why)
		}
	})
}

// itemMood is how an item behaves on a node at a time.
type itemMood string

const (
	itemWorks    itemMood = ""
	itemSlow     itemMood = "takes almost all of its time"
	itemDenies   itemMood = "works, and exits with 1"
	itemInvalid  itemMood = "is not installed"
	startFails   itemMood = "fails to start"
	startLies    itemMood = "fails to start, and exits with 0"
	startHangs   itemMood = "starts too slowly"
	startSticks  itemMood = "starts after it was killed"
	stopFails    itemMood = "fails to stop"
	stopLies     itemMood = "fails to stop, and exits with 0"
	stopHangs    itemMood = "stops too slowly"
	stopSticks   itemMood = "stops after it was killed"
	inspectFails itemMood = "can't be looked at"
	inspectHangs itemMood = "answers no look"
)

var itemMoods = []itemMood{
	itemSlow, itemDenies, itemInvalid, startFails, startLies, startHangs, startSticks,
	stopFails, stopLies, stopHangs, stopSticks, inspectFails, inspectHangs,
}

// shows returns the item's mood if it is one of these, and counts that.
func (it *Item) shows(some ...itemMood) itemMood {
	n := it.stack.n
	mood := n.moods[it.spec.Name]
	if !slices.Contains(some, mood) || mood == itemInvalid && it.state != service.Stopped {
		return itemWorks
	}
	n.w.audit.met[situation(mood)]++
	return mood
}

// itemCall is a program that starts, stops or looks at an item.
type itemCall struct {
	takes  time.Duration
	err    error
	ends   func() // what it does if it runs to its end; may be nil
	killed func() // what it does otherwise; may be nil
}

var errItem = errors.New("exit status 1")

// itemTime is how long a start or a stop takes that works, at most.
const itemTime = 200 * time.Millisecond

func (it *Item) start(limit time.Duration) itemCall {
	w := it.stack.n.w
	if it.state == service.Running {
		it.ours, it.stray = true, nil
		return itemCall{takes: time.Millisecond}
	}
	c, to := itemCall{takes: w.upTo(itemTime)}, service.Running
	switch it.shows(itemSlow, itemDenies, itemInvalid, startFails, startLies, startHangs, startSticks) {
	case itemSlow:
		c.takes = max(limit, it.own) * 9 / 10
	case itemDenies:
		c.err = errItem
	case itemInvalid:
		return itemCall{err: errItem}
	case startFails:
		c.err, to = errItem, w.deadState()
	case startLies:
		to = w.deadState()
	case startHangs:
		c.takes = w.between(limit, 3*limit)
	case startSticks:
		return it.stick(service.Running)
	}
	it.ours, it.stray, it.failedToStart = true, nil, to != service.Running
	return it.change(c, to, "a start")
}

func (it *Item) stop(limit time.Duration) itemCall {
	w := it.stack.n.w
	c := itemCall{takes: w.upTo(itemTime)}
	if it.shows(itemDenies, itemInvalid) != itemWorks {
		c.err = errItem
	}
	if it.state == service.Stopped {
		return c
	}
	switch it.shows(itemSlow, stopFails, stopLies, stopHangs, stopSticks) {
	case itemSlow:
		c.takes = max(limit, it.own) * 9 / 10
	case stopFails:
		return itemCall{takes: c.takes, err: errItem}
	case stopLies:
		return c
	case stopHangs:
		c.takes = w.between(limit, 3*limit)
	case stopSticks:
		return it.stick(service.Stopped)
	}
	return it.change(c, service.Stopped, "a stop")
}

// change is a call that changes the item. If it is killed, systemd finishes a unit's job, and any
// other item is left half done.
func (it *Item) change(c itemCall, to service.State, why string) itemCall {
	it.job(c.takes, to, why)
	c.takes += time.Microsecond
	c.killed = func() {
		if it.spec.Kind != service.KindUnit && it.state == service.Changing {
			it.become(service.Failed, why+" was killed")
		}
	}
	return c
}

// stick is a call that hangs in the kernel. No look sees it, and it takes effect after it was killed.
func (it *Item) stick(to service.State) itemCall {
	s, n, w := it.stack, it.stack.n, it.stack.n.w
	return itemCall{takes: time.Hour, killed: func() {
		ended, long := make(chan struct{}), w.between(100*time.Millisecond, 12*time.Second)
		if _, another := n.stuck.LoadOrStore(s.group, &proc.Hanging{Ended: ended, Processes: "process 8 (" + it.spec.Name + ")"}); another {
			return
		}
		w.log("%v: its killed program hangs in the kernel for %v", it, long)
		s.stuck, s.fenceable, w.settles = true, true, max(w.settles, w.now+long)
		w.after(long, func() {
			if s.gone() {
				return
			}
			w.audit.met[lateEffect]++
			s.stuck, it.ours, it.ailing = false, true, true
			it.become(to, "the call of its killed program returns")
			n.stuck.Delete(s.group)
			close(ended)
		})
	}}
}

func (it *Item) check(answer func(service.State)) itemCall {
	c := itemCall{takes: it.stack.n.w.upTo(10 * time.Millisecond), killed: func() { answer(service.Unknown) }}
	switch it.shows(inspectFails, inspectHangs) {
	case inspectFails:
		c.ends = c.killed
	case inspectHangs:
		c.takes = time.Hour
	default:
		c.ends = func() {
			if it.shows(itemInvalid) == itemInvalid {
				answer(service.Invalid)
			} else {
				answer(it.state)
			}
		}
	}
	return c
}

// deadState is how an item is found that has died: with or without remains.
func (w *World) deadState() service.State { return oneOf(w, service.Stopped, service.Failed) }

func oneOf[T any](w *World, some ...T) T { return some[w.rng.IntN(len(some))] }

// kill ends the program that is under way, if there is one.
func (it *Item) kill() {
	c := it.call
	it.call = nil
	if c != nil && c.killed != nil {
		c.killed()
	}
}

// handle is an item as one daemon reaches it: [service.Item].
type handle struct {
	p     *Process
	group string
	spec  service.Spec
}

func (p *Process) item(env service.Env, spec service.Spec) service.Item {
	return handle{p, plain(env.Group), spec}
}

func (h handle) Start(ctx context.Context) error {
	return h.run(ctx, "start", func(it *Item) itemCall {
		h.p.n.w.audit.starts(h.p, it)
		it.stack.interrupt()
		return it.start(h.spec.Timing.Start)
	})
}

func (h handle) Stop(ctx context.Context) error {
	return h.run(ctx, "stop", func(it *Item) itemCall {
		h.p.n.w.audit.stops(h.p, it)
		it.stack.interrupt()
		return it.stop(h.spec.Timing.Stop)
	})
}

func (h handle) Inspect(ctx context.Context, _ service.State) service.Result {
	found := service.Result{State: service.Unknown}
	_ = h.run(ctx, "look", func(it *Item) itemCall {
		it.pushed = h.p.pushed
		return it.check(func(state service.State) {
			found.State, found.Own = state, service.Limits{Start: it.own, Stop: it.own}
			if it.own > 0 && state != service.Unknown && ctx.Err() == nil {
				it.ownReadBy = h.p
			}
			h.p.n.w.audit.sees(h.p, it, state)
		})
	})
	return found
}

// run runs a program until it ends, or until ctx does.
func (h handle) run(ctx context.Context, verb string, begin func(*Item) itemCall) (err error) {
	p, w := h.p, h.p.n.w
	defer p.clock() // a daemon that was killed meanwhile ends here
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	var it *Item
	var c itemCall
	deadline, limited := ctx.Deadline()
	left := time.Until(deadline)
	cause := p.wait(ctx, "item", h.spec.Name, func(done func()) {
		it = p.n.stack(h.group).item(h.spec)
		if !limited || it.call != nil {
			w.fail("contract", "a %s of %v has no deadline, or overlaps another call", verb, it)
		}
		w.audit.allowsOwnTime(p, it, verb, left)
		c = begin(it)
		it.call = &c
		if c.takes > itemTime {
			it.busyUntil = w.now + min(c.takes, max(itemTiming.Start, left))
			w.settles = max(w.settles, it.busyUntil)
		}
		w.after(c.takes, func() {
			if it.call != &c {
				return
			}
			it.call, err = nil, c.err
			if c.ends != nil {
				c.ends()
			}
			done()
		})
	})
	if cause != nil {
		_ = p.wait(context.Background(), "item killed", h.spec.Name, func(done func()) {
			w.after(time.Microsecond, func() {
				if it != nil && it.call == &c {
					it.kill()
					err = cause
				}
				done()
			})
		})
	}
	return err
}

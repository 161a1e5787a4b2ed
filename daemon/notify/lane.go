package notify

import (
	"errors"
	"slices"
	"time"
)

// Policy is how a target is told.
type Policy struct {
	Limit int // events that wait at most; beyond, the oldest is dropped
	// Newest: of the events that wait about the same thing, only the newest is told.
	Newest bool
	// Join: groups that got the same verdict at once take the room of one event. Only a [Letter] shows them all.
	Join   bool
	Batch  int           // events in one delivery at most; 0 means 1
	Gather time.Duration // how long the first waits for company
	Pause  time.Duration // between two deliveries
	First  time.Duration // before the first repetition of a delivery that failed; doubled each time up to Most
	Most   time.Duration
	// For is how old an event may be when its delivery is tried again; 0: any age.
	For time.Duration
}

// What became of a delivery, for [Lane.Done]. Any other error is a failure that may pass.
var (
	// ErrRefused: the target had it and doesn't want it. It is not tried again.
	ErrRefused = errors.New("refused")
	// ErrNobody: nobody takes it at present, which is no failure.
	ErrNobody = errors.New("no reader is connected")
)

// Later is a failure after which the target itself said when to come again.
type Later struct {
	After time.Duration
	Err   error
}

func (l Later) Error() string { return l.Err.Error() }
func (l Later) Unwrap() error { return l.Err }

// Lane is the events that wait for one target, in order. One delivery is under way at a time. Its instants are
// readings of one clock; it has no goroutine and waits for nothing.
type Lane struct {
	p        Policy
	waiting  []item
	busy     []item // under way
	earliest time.Duration
	tries    int // of what waits first, in vain
	missed   int // since the last delivery: dropped or given up
	closed   bool
}

type item struct {
	event Event
	at    time.Duration // when it came
}

// NewLane is a lane in which nothing waits.
func NewLane(p Policy) *Lane { return &Lane{p: p} }

// Put adds an event, and reports how many others were dropped for it.
func (l *Lane) Put(now time.Duration, e Event) (dropped int) {
	if l.p.Join && l.join(e) {
		return 0
	}
	if i := slices.IndexFunc(l.waiting, func(i item) bool { return i.event.about() == e.about() }); i >= 0 && l.p.Newest {
		e.Was = l.waiting[i].event.Was // as the target knows it
		l.waiting = slices.Delete(l.waiting, i, i+1)
	}
	l.waiting = append(l.waiting, item{e, now})
	return l.shed()
}

// join adds an event's group to an event that waits, if there is one with the same verdict.
func (l *Lane) join(e Event) bool {
	for i := range l.waiting {
		if earlier := &l.waiting[i].event; e.joins(*earlier) {
			earlier.also = append(earlier.also, e.Group)
			return true
		}
	}
	return false
}

// shed drops the oldest beyond the limit.
func (l *Lane) shed() (dropped int) {
	if over := len(l.waiting) - max(l.p.Limit, 1); over > 0 {
		l.waiting = slices.Delete(l.waiting, 0, over)
		l.missed += over
		l.tries = 0
		return over
	}
	return 0
}

// Wake is when there is something to take; false while nothing is, or while a delivery is under way.
func (l *Lane) Wake() (time.Duration, bool) {
	switch {
	case len(l.waiting) == 0 || l.busy != nil:
		return 0, false
	case l.closed:
		return 0, true
	}
	return max(l.earliest, l.waiting[0].at+l.p.Gather), true
}

// Take begins a delivery: its events, and how many were not told since the last. None before [Lane.Wake].
func (l *Lane) Take(now time.Duration) (events []Event, missed int) {
	if at, ok := l.Wake(); !ok || now < at {
		return nil, 0
	}
	n := min(max(l.p.Batch, 1), len(l.waiting))
	l.busy = slices.Clone(l.waiting[:n])
	l.waiting = slices.Delete(l.waiting, 0, n)
	for _, i := range l.busy {
		events = append(events, i.event)
	}
	return events, l.missed
}

// Done ends a delivery. What failed comes first again, unless it is too old, refused, overtaken, or the lane is
// closed; it reports how many events will not be told.
func (l *Lane) Done(now time.Duration, err error) (lost int) {
	busy := l.busy
	l.busy = nil
	refused := errors.Is(err, ErrRefused)
	switch {
	case err == nil:
		l.tries, l.missed, l.earliest = 0, 0, now+l.p.Pause
		return 0
	case refused || l.closed:
		l.tries, l.earliest = 0, now+l.p.Pause // the next may be welcome
		l.missed += len(busy)
		return len(busy)
	}
	l.earliest = now + max(l.backoff(), later(err))
	l.tries++
	kept := slices.DeleteFunc(slices.Clone(busy), func(i item) bool { return l.p.For > 0 && l.earliest-i.at > l.p.For })
	if lost = len(busy) - len(kept); len(kept) == 0 {
		l.tries, l.earliest = 0, now+l.p.Pause
	}
	l.missed += lost
	l.waiting = append(l.overtaken(kept), l.waiting...)
	return lost + l.shed()
}

// overtaken leaves out what waits in a newer form.
func (l *Lane) overtaken(items []item) []item {
	if !l.p.Newest {
		return items
	}
	return slices.DeleteFunc(items, func(i item) bool {
		return slices.ContainsFunc(l.waiting, func(w item) bool { return w.event.about() == i.event.about() })
	})
}

// backoff is how long to wait after another failure.
func (l *Lane) backoff() time.Duration {
	wait := l.p.First
	for range l.tries {
		if wait = 2 * wait; wait >= l.p.Most {
			return l.p.Most
		}
	}
	return wait
}

// later is how long the target itself asked to wait, within reason.
func later(err error) time.Duration {
	const longest = 5 * time.Minute
	if l, ok := errors.AsType[Later](err); ok {
		return min(max(l.After, 0), longest)
	}
	return 0
}

// Close has everything tried once more, at once, and nothing again.
func (l *Lane) Close() { l.closed = true }

// Len is how many events wait or are under way.
func (l *Lane) Len() int { return len(l.waiting) + len(l.busy) }

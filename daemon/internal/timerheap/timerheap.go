// Package timerheap orders timers by their due time. The event loop wakes for every advert, so it
// must find the due groups without looking at all of them. The package reads no clock and starts no
// goroutine.
package timerheap

import (
	"cmp"
	"container/heap"
	"time"

	"github.com/solevip/solevip/daemon/internal/sysclock"
)

// Timer is the place of one value in a [Heap]. It must not be copied once it is set.
type Timer[T any] struct {
	value  T
	order  int
	at     time.Duration
	index  int
	queued bool
}

// NewTimer returns a timer that is not set. Of two timers that are due together, the lower order
// comes first.
func NewTimer[T any](value T, order int) Timer[T] { return Timer[T]{value: value, order: order} }

// Heap is a set of timers. The zero value is empty.
type Heap[T any] struct{ timers timers[T] }

// Set adds a timer, or changes its due time.
func (h *Heap[T]) Set(t *Timer[T], at time.Duration) {
	was := t.at
	t.at = at
	switch {
	case !t.queued:
		heap.Push(&h.timers, t)
	case at != was:
		heap.Fix(&h.timers, t.index)
	}
}

// Remove takes a timer out, if it is set.
func (h *Heap[T]) Remove(t *Timer[T]) {
	if t.queued {
		heap.Remove(&h.timers, t.index)
	}
}

// Next is when the first timer is due, or [sysclock.Never].
func (h *Heap[T]) Next() time.Duration {
	if len(h.timers) == 0 {
		return sysclock.Never
	}
	return h.timers[0].at
}

// TakeDue removes the timers that are due, and returns their values in order.
func (h *Heap[T]) TakeDue(now time.Duration) (due []T) {
	for h.Next() <= now {
		due = append(due, heap.Pop(&h.timers).(*Timer[T]).value)
	}
	return due
}

// timers implements [heap.Interface].
type timers[T any] []*Timer[T]

func (s timers[T]) Len() int { return len(s) }

func (s timers[T]) Less(i, j int) bool {
	x, y := s[i], s[j]
	return cmp.Or(cmp.Compare(x.at, y.at), x.order-y.order) < 0
}

func (s timers[T]) Swap(i, j int) {
	s[i], s[j] = s[j], s[i]
	s[i].index, s[j].index = i, j
}

func (s *timers[T]) Push(x any) {
	t := x.(*Timer[T])
	t.index, t.queued = len(*s), true
	*s = append(*s, t)
}

func (s *timers[T]) Pop() any {
	last := len(*s) - 1
	t := (*s)[last]
	*s, t.queued = (*s)[:last], false
	return t
}

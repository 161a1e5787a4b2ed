package daemon

import (
	"cmp"
	"container/heap"
	"time"
)

// agenda is the groups by the time of their next timer, as a heap. The loop wakes for every advert,
// so it must find what is due without looking at every group.
type agenda []*group

// slot is a group's place in the agenda.
type slot struct {
	at     time.Duration
	order  int // in the file: it decides between equal times
	index  int
	listed bool
}

// nextTimer is when the first of the group's timers is due.
func (g *group) nextTimer() time.Duration {
	at := min(g.wake, g.bursts.at, g.begins)
	for _, r := range g.routers {
		at = min(at, r.wake)
	}
	return at
}

// update must be called after any timer of a group was set.
func (a *agenda) update(g *group) {
	was := g.slot.at
	g.slot.at = g.nextTimer()
	switch {
	case !g.slot.listed:
		heap.Push(a, g)
	case g.slot.at != was:
		heap.Fix(a, g.slot.index)
	}
}

func (a *agenda) remove(g *group) {
	if g.slot.listed {
		heap.Remove(a, g.slot.index)
	}
}

// next is when the first timer of any group is due.
func (a agenda) next() time.Duration {
	if len(a) == 0 {
		return never
	}
	return a[0].slot.at
}

// takeDue removes and returns the groups with a timer that is due; update puts them back.
func (a *agenda) takeDue(now time.Duration) (due []*group) {
	for a.next() <= now {
		due = append(due, heap.Pop(a).(*group))
	}
	return due
}

func (a agenda) Len() int { return len(a) }

func (a agenda) Less(i, j int) bool {
	x, y := &a[i].slot, &a[j].slot
	return cmp.Or(cmp.Compare(x.at, y.at), x.order-y.order) < 0
}

func (a agenda) Swap(i, j int) {
	a[i], a[j] = a[j], a[i]
	a[i].slot.index, a[j].slot.index = i, j
}

func (a *agenda) Push(x any) {
	g := x.(*group)
	g.slot.index, g.slot.listed = len(*a), true
	*a = append(*a, g)
}

func (a *agenda) Pop() any {
	last := len(*a) - 1
	g := (*a)[last]
	*a, g.slot.listed = (*a)[:last], false
	return g
}

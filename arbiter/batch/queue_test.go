package batch

import (
	"slices"
	"testing"
)

func TestAQueueHasOneWorkerUntilNothingIsLeft(t *testing.T) {
	started := 0
	q := NewQueue[int](func(func()) { started++ }, nil)
	q.Add(1)
	q.Add(2)
	first := q.Take(nil)
	leftover := q.Take(first[1:])
	q.Add(3)
	if got := slices.Concat(first, q.Take(leftover)); !slices.Equal(got, []int{1, 2, 2, 3}) || started != 1 {
		t.Errorf("%d workers took %v", started, got)
	}
	q.Take(nil)
	if q.Add(4); started != 2 {
		t.Errorf("%d workers were started, want a second one after the first had ended", started)
	}
}

package timerheap

import (
	"slices"
	"testing"
	"time"
)

func TestDueTimersComeInOrder(t *testing.T) {
	var h Heap[int]
	timers := make([]Timer[int], 6)
	for i, at := range []time.Duration{5, 3, 9, 3, 1, 2} {
		timers[i] = NewTimer(i, i)
		h.Set(&timers[i], at)
	}
	h.Set(&timers[2], 2)
	h.Set(&timers[4], 7)
	h.Remove(&timers[5])
	if got, want := h.TakeDue(5), []int{2, 1, 3, 0}; !slices.Equal(got, want) || h.Next() != 7 {
		t.Errorf("due are %v, want %v; the next at %v", got, want, h.Next())
	}
}

package synqueue

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/network/screen"
)

const second = time.Second

func id(n uint32) ID { return ID{To: netip.MustParseAddrPort("192.0.2.10:3306"), Sequence: n} }

func add(q *Queue, now time.Duration, all ...uint32) {
	for _, n := range all {
		q.Add(now, screen.Request{To: id(n).To, Sequence: n})
	}
}

func takes(t *testing.T, q *Queue, now time.Duration, free int, want ...uint32) {
	t.Helper()
	var got []uint32
	for _, syn := range q.Take(now, free) {
		got = append(got, syn.Sequence)
	}
	if !slices.Equal(got, want) {
		t.Errorf("at %v, %d places get %v, want %v", now, free, got, want)
	}
}

func endsAt(t *testing.T, q *Queue, end time.Duration) {
	t.Helper()
	if before, then := q.IsOver(end-1), q.IsOver(end); before || !then {
		t.Errorf("the release is over just before %v: %v, and then: %v", end, before, then)
	}
}

func TestTheOldestAttemptsGetTheFreePlaces(t *testing.T) {
	var q Queue
	add(&q, 0, 1, 2, 3, 4)
	add(&q, second, 2, 1) // repetitions
	takes(t, &q, time.Minute, 9)
	q.Release(time.Minute)
	takes(t, &q, time.Minute, 2, 1, 2)
	takes(t, &q, time.Minute, -1)
	q.Hold()
	takes(t, &q, time.Minute, 9)
	q.Release(time.Minute)
	takes(t, &q, time.Minute, 1, 3)
	takes(t, &q, time.Minute, 1, 4)
	endsAt(t, &q, time.Minute+settleTime)
}

func TestAnAttemptThatWaitedElsewhereGoesFirst(t *testing.T) {
	var q Queue
	q.Expect(id(1))
	q.Expect(id(2)) // its client has given up
	q.Release(0)
	add(&q, second, 3, 4)
	takes(t, &q, second, 1, 3)
	add(&q, 2*second, 1)
	takes(t, &q, 2*second, 2, 1, 4)
	endsAt(t, &q, repeatTime)
}

func TestAServerThatStaysFullDecidesItself(t *testing.T) {
	var q Queue
	add(&q, 0, 1)
	q.Release(second)
	add(&q, 2*second, 2)
	takes(t, &q, patience, 0)
	takes(t, &q, second+patience, 0, 1)
	endsAt(t, &q, second+longest)
}

func TestAttemptsWaitOnWhileTheQueueAdvances(t *testing.T) {
	var q Queue
	add(&q, 0, 1, 2)
	q.Release(0)
	takes(t, &q, patience-second, 1, 1)
	takes(t, &q, patience+second, 0)
}

func TestAReleaseEndsIfItsCopiesDoNotArrive(t *testing.T) {
	var q Queue
	q.Expect(id(2))
	q.Release(0)
	add(&q, 0, 1)
	takes(t, &q, 0, 1, 1)
	if add(&q, time.Millisecond, 1); q.IsOver(time.Millisecond) {
		t.Error("a repetition that was on its way ends the release")
	}
	if add(&q, second, 1); !q.IsOver(second) {
		t.Error("the client's own SYN is stopped again")
	}
}

func TestAFloodEndsTheRelease(t *testing.T) {
	var q Queue
	for n := range uint32(2 * capacity) {
		add(&q, 0, n)
	}
	q.Release(0)
	if len(q.waiting) != capacity || !q.IsOver(0) {
		t.Errorf("%d attempts wait; the release is over: %v", len(q.waiting), q.IsOver(0))
	}
}

package remote_test

import (
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
)

func TestSeatsOutlastAnElectionAndShowALostArbiter(t *testing.T) {
	virtual(t, shortTTL, func(t *testing.T, q *quorum) {
		lost, o := q.leader(), q.options("orders", "a")
		o.NodeAt = func(names ...string) string { return map[bool]string{true: "b"}[slices.Contains(names, "arb2")] }
		l := open(t, o)
		want := []arbiter.Seat{{Name: "arb1", Reached: true}, {Name: "arb2", Node: "b", Reached: true}, {Name: "arb3", Reached: true}}
		until(t, "all seats", func() bool { return slices.Equal(l.Status().Seats, want) })
		for _, other := range q.names { // it still answers its guests
			if other != lost {
				q.cut(lost, other)
			}
		}
		for range 60 {
			time.Sleep(100 * time.Millisecond)
			if seats := l.Status().Seats; slices.ContainsFunc(seats, func(s arbiter.Seat) bool { return !s.Reached && s.Name != lost }) {
				t.Fatalf("the election cost a seat: %v", seats)
			}
		}
		want[slices.Index(q.names, lost)].Reached = false
		if got := l.Status().Seats; !slices.Equal(got, want) {
			t.Errorf("seats %v, want %v", got, want)
		}
	})
}

package announce

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// announced is one announcement, or several at once.
type announced struct {
	At    time.Duration
	Times int
}

func TestBursts(t *testing.T) {
	const ms, sec = time.Millisecond, time.Second
	for _, tt := range []struct {
		name string
		o    Timing
		want []announced // in the first 25 seconds
	}{
		{"everything", Timing{Repeat: 3, Interval: 20 * ms, Delay: 5 * sec, Refresh: 10 * sec, RefreshRepeat: 2}, []announced{
			{0, 1}, {20 * ms, 1}, {40 * ms, 1},
			{5 * sec, 1}, {5*sec + 20*ms, 1}, {5*sec + 40*ms, 1},
			{15 * sec, 1}, {15*sec + 20*ms, 1},
		}},
		{"all at once", Timing{Repeat: 3, Delay: 5 * sec, Refresh: 10 * sec}, []announced{{0, 3}, {5 * sec, 3}, {15 * sec, 1}}},
		{"refreshes without a second burst", Timing{Repeat: 1, Refresh: 10 * sec}, []announced{{0, 1}, {10 * sec, 1}, {20 * sec, 1}}},
		{"one burst", Timing{Repeat: 2, Interval: sec}, []announced{{0, 1}, {sec, 1}}},
		{"a burst that is longer than the delay", Timing{Repeat: 3, Interval: 2 * sec, Delay: sec}, []announced{
			{0, 1}, {2 * sec, 1}, {4 * sec, 1}, {6 * sec, 1}, {8 * sec, 1}, {10 * sec, 1},
		}},
		{"nothing said", Timing{}, []announced{{0, 1}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b := NewSchedule(tt.o)
			b.Start(0)
			var got []announced
			for b.at < 25*sec {
				at := b.at
				got = append(got, announced{at, b.Take(at)})
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// A daemon that was restarted under addresses that stayed up has no news for the neighbours.
func TestBurstsResumeWithARefresh(t *testing.T) {
	b := NewSchedule(Timing{Repeat: 5, Delay: time.Second, Refresh: time.Minute})
	b.Resume(0)
	if b.at != time.Minute || b.Take(b.at) != 1 {
		t.Errorf("%+v", b)
	}
	b.Start(90 * time.Second)
	b.Resume(91 * time.Second) // is at work
	if b.at != 90*time.Second {
		t.Errorf("resumed in the middle of a burst: %+v", b)
	}
}

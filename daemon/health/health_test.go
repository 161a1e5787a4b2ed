package health

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// answers gives one answer after another, and notes when it was asked.
type answers struct {
	began time.Time
	takes time.Duration
	list  []error
	asked []string
}

func (a *answers) Probe(ctx context.Context) error {
	a.asked = append(a.asked, time.Since(a.began).String())
	n := min(len(a.asked), len(a.list)) - 1
	select {
	case <-time.After(a.takes):
		return a.list[n]
	case <-ctx.Done():
		return ctx.Err()
	}
}

// play runs a check for a while, and lists what it told.
func play(t *testing.T, a *answers, o Options, while time.Duration) (told []string) {
	synctest.Test(t, func(t *testing.T) {
		a.began = time.Now()
		c, err := New(o, a)
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithTimeout(t.Context(), while)
		defer stop()
		c.Run(ctx, func(s CheckState) {
			told = append(told, fmt.Sprintf("%v %v %s", time.Since(a.began), s.State, s.Why))
		})
	})
	return told
}

func TestACheckAsksAtOnceAndThenAtEveryInterval(t *testing.T) {
	a := &answers{list: []error{nil, errors.New("no"), errors.New("no"), errors.New("still no"), nil}}
	told := play(t, a, Options{Name: "x", Interval: 3 * time.Second, Timeout: time.Second, Rise: 2, Fall: 2}, 20*time.Second)
	if diff := cmp.Diff([]string{"0s good ", "6s bad no", "9s bad still no", "15s good "}, told); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]string{"0s", "3s", "6s", "9s", "12s", "15s", "18s"}, a.asked); diff != "" {
		t.Error(diff)
	}
}

func TestAnAnswerThatIsLateIsBad(t *testing.T) {
	a := &answers{list: []error{nil}, takes: time.Hour}
	told := play(t, a, Options{Name: "x", Interval: time.Second, Timeout: 1500 * time.Millisecond, Rise: 1, Fall: 1}, 3*time.Second)
	if diff := cmp.Diff([]string{"1.5s bad no response within 1.5s"}, told); diff != "" {
		t.Error(diff)
	}
}

// stuck is a probe that a dead file server holds in the kernel: it doesn't notice that its time is up.
type stuck struct {
	free  chan struct{}
	asked atomic.Int32
}

func (s *stuck) Probe(context.Context) error {
	s.asked.Add(1)
	<-s.free
	return nil
}

func TestAProbeThatHangsIsBadAndIsNotAskedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &stuck{free: make(chan struct{})}
		c, err := New(Options{Name: "x", Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 2, Initial: Good}, p)
		if err != nil {
			t.Fatal(err)
		}
		began, told := time.Now(), []string(nil)
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		time.AfterFunc(30500*time.Millisecond, func() {
			if n := p.asked.Load(); n != 1 {
				t.Errorf("asked %d times while it hung", n)
			}
			close(p.free)
		})
		c.Run(ctx, func(s CheckState) { told = append(told, fmt.Sprintf("%v %v", time.Since(began), s.State)) })
		if diff := cmp.Diff([]string{"3s bad", "30.5s good"}, told); diff != "" {
			t.Error(diff)
		}
	})
}

func TestTheEndIsNoAnswer(t *testing.T) {
	a := &answers{list: []error{nil}, takes: time.Hour}
	if told := play(t, a, Options{Name: "x", Interval: time.Second, Timeout: time.Minute, Rise: 1, Fall: 1}, time.Second); told != nil {
		t.Errorf("told %v", told)
	}
}

func TestACheckThatNeverAsksIsRefused(t *testing.T) {
	if _, err := New(Options{Name: "x", Interval: time.Second, Timeout: time.Second, Rise: 1}, &answers{}); err == nil {
		t.Error("fall 0 was taken")
	}
}

func TestAFailureDoesNotCountWhileSolevipBlocksTheProbe(t *testing.T) {
	a := &answers{takes: 800 * time.Millisecond, list: []error{nil, errors.New("no reply")}}
	o := Options{Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 1, Blocked: func() bool {
		since := time.Since(a.began) // from within the second question until within the fifth
		return since > 1500*time.Millisecond && since < 4500*time.Millisecond
	}}
	if diff := cmp.Diff([]string{"800ms good ", "5.8s bad no reply"}, play(t, a, o, time.Minute)); diff != "" {
		t.Error(diff)
	}
}

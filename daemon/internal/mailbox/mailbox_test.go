package mailbox

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestWhatIsAskedIsAnsweredByTheLoop(t *testing.T) {
	m := New(0, func() {})
	m.Go(func(ctx context.Context) { // which stands for the loop
		for ctx.Err() == nil {
			m.Drain(func() time.Duration { return time.Minute })
		}
	})
	now, err := Ask(t.Context(), m, func(now time.Duration) time.Duration { return now })
	if now != time.Minute || err != nil {
		t.Errorf("answered %v, %v", now, err)
	}
	m.cancel()
	m.tasks.Wait()
	for range cap(m.inbox) + 1 { // one that was taken and not answered, and one that was not taken
		if _, err := Ask(t.Context(), m, func(time.Duration) bool { return true }); !errors.Is(err, ErrStopped) {
			t.Fatalf("after the end: %v", err)
		}
	}
}

func TestAPanicIsNotTheLastWord(t *testing.T) {
	last := false
	m := New(0, func() { last = true })
	func() {
		defer func() { _ = recover() }()
		m.Protect(func() { panic("an invariant is broken") })
	}()
	if !last {
		t.Error("nothing was done before the process died")
	}
}

package daemon

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestWhatIsAskedIsAnsweredByTheLoop(t *testing.T) {
	b := newBackground(0, func() {})
	b.task(func(ctx context.Context) { // which stands for the loop
		for ctx.Err() == nil {
			b.drain(func() time.Duration { return time.Minute })
		}
	})
	now, err := ask(t.Context(), b, func(now time.Duration) time.Duration { return now })
	if now != time.Minute || err != nil {
		t.Errorf("answered %v, %v", now, err)
	}
	b.end()
	b.tasks.Wait()
	for range cap(b.inbox) + 1 { // one that was taken and not answered, and one that was not taken
		if _, err := ask(t.Context(), b, func(time.Duration) bool { return true }); !errors.Is(err, errStopped) {
			t.Fatalf("after the end: %v", err)
		}
	}
}

func TestAPanicIsNotTheLastWord(t *testing.T) {
	last := false
	b := newBackground(0, func() { last = true })
	func() {
		defer func() { _ = recover() }()
		b.guard(func() { panic("an invariant is broken") })
	}()
	if !last {
		t.Error("nothing was done before the process died")
	}
}

package poll

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAWaitEndsSoonAfterItsEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, after := range []time.Duration{0, 2 * time.Millisecond, 41 * time.Millisecond, time.Minute} {
			began, asked := time.Now(), 0
			err := Until(t.Context(), func() (bool, error) { asked++; return time.Since(began) >= after, nil })
			if late := time.Since(began) - after; err != nil || late > min(after/8, Longest) || asked > 40+int(after/Longest) {
				t.Errorf("an event after %v is seen %v late, with %d questions: %v", after, late, asked, err)
			}
		}
		if Briefly(t.Context(), time.Second, func() (bool, error) { return false, nil }) {
			t.Error("a wait succeeds without its event")
		}
	})
}

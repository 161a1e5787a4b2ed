package health

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type probeFunc func(context.Context) error

func (f probeFunc) Probe(ctx context.Context) error { return f(ctx) }

// Each probe is replaced by one that takes its time and doesn't notice the limit, as in a system call.
func TestWhatALateAnswerIsWorth(t *testing.T) {
	const late = "no response within 200ms"
	for _, row := range []struct {
		name  string
		probe Probe
		takes time.Duration
		says  error
		want  string
	}{
		{"a service must be in time", TCP{}, 600 * ms, nil, late},
		{"a file may be slow", File{}, 600 * ms, nil, "<nil>"},
		{"so may keepalived's", Reversed{TrackFile{}}, 600 * ms, nil, "<nil>"},
		{"a slow file says what is wrong", WeightFile{}, 600 * ms, no("says 1"), "says 1"},
		{"a file must not hang", File{}, time.Minute, nil, late},
		{"many processes take long", Process{}, time.Minute, nil, "<nil>"},
		{"and then one may be missing", Process{}, time.Minute, no("0 processes"), "0 processes"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, err := New(Options{Interval: time.Second, Timeout: 200 * ms, Rise: 1, Fall: 1}, row.probe)
			if err != nil {
				t.Fatal(err)
			}
			c.probe = probeFunc(func(context.Context) error { time.Sleep(row.takes); return row.says })
			if got := fmt.Sprint(c.ask(t.Context()).err); got != row.want {
				t.Errorf("%s: %s, want %s", row.name, got, row.want)
			}
			time.Sleep(row.takes)
		})
	}
}

// A letter is a question: the probe answers (a), it is silent (s), or it is silent while the
// process is paused (p). Virtual timers are never late, so the check's clock jumps for a pause.
func TestAQuestionThatAPauseSpoiltIsAskedOnceMore(t *testing.T) {
	for questions, good := range map[string]bool{"a": true, "s": false, "pa": true, "ps": false, "pp": false} {
		synctest.Test(t, func(t *testing.T) {
			asked, paused := "", make(chan struct{}, 9)
			c, err := New(Options{Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 1}, probeFunc(func(ctx context.Context) error {
				asked += strings.TrimPrefix(questions+"a", asked)[:1]
				switch asked[len(asked)-1] {
				case 'a':
					return nil
				case 'p':
					paused <- struct{}{}
				}
				<-ctx.Done()
				return ctx.Err()
			}))
			if err != nil {
				t.Fatal(err)
			}
			c.now = func() time.Time { return time.Now().Add(time.Duration(len(paused)) * 600 * ms) }
			if a := c.ask(t.Context()); asked != questions || (a.err == nil) != good {
				t.Errorf("%s: asked %s, and found %v", questions, asked, a.err)
			}
		})
	}
}

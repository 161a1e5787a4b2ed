package courier

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/solevip/solevip/daemon/notify"
	"github.com/solevip/solevip/internal/problem"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// target is told, and takes its time; what it says comes from answer.
type target struct {
	takes  time.Duration
	answer func(try int) error

	mu      sync.Mutex
	began   time.Time
	told    []string
	busy    map[string]int // by group
	most    int            // deliveries at once
	overlap bool           // two at once for a group
}

func newTarget(takes time.Duration) *target {
	return &target{takes: takes, began: time.Now(), busy: map[string]int{}}
}

func (t *target) Name() string { return "test" }

func (t *target) Deliver(ctx context.Context, events []notify.Event, missed int) error {
	group := events[0].Group
	t.mu.Lock()
	t.busy[group]++
	all := 0
	for _, n := range t.busy {
		all += n
	}
	t.most, t.overlap = max(t.most, all), t.overlap || t.busy[group] > 1
	line := time.Since(t.began).String()
	for _, e := range events {
		line += " " + e.Text
	}
	if missed > 0 {
		line += fmt.Sprintf(" (missed %d)", missed)
	}
	t.told = append(t.told, line)
	try := len(t.told)
	t.mu.Unlock()
	defer func() {
		t.mu.Lock()
		t.busy[group]--
		t.mu.Unlock()
	}()
	select {
	case <-time.After(t.takes):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if t.answer != nil {
		return t.answer(try)
	}
	return nil
}

func (t *target) lines() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.Join(t.told, "; ")
}

func role(group string, epoch uint64) notify.Event {
	return notify.Event{Key: fmt.Sprint(group, epoch), Kind: notify.RoleChanged, Group: group, Epoch: epoch, Text: fmt.Sprint(group, epoch)}
}

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

func closeWithin(o *Office, d time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	o.Close(ctx)
}

func TestScriptsOfAGroupComeOneByOneAndOnlyTheNewest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		script := newTarget(10 * time.Second)
		o := Open(quiet(), Route{Target: script, Policy: notify.ToScripts, PerGroup: 2})
		for epoch := range uint64(5) {
			o.Tell(role("a", epoch))
			o.Tell(role("b", epoch))
			o.Tell(role("c", epoch))
			time.Sleep(time.Second)
		}
		closeWithin(o, time.Hour)
		got := map[string]int{}
		for _, line := range strings.Split(script.lines(), "; ") {
			_, what, _ := strings.Cut(line, " ")
			got[what]++
		}
		// Two begin at once, with what there is; the third waits for its turn, and the newest is the newest by then.
		if len(got) != 5 || got["a4"] != 1 || got["b4"] != 1 || got["c4"] != 1 {
			t.Errorf("told %s", script.lines())
		}
		if script.overlap || script.most != 2 {
			t.Errorf("%d at once, two of one group: %v", script.most, script.overlap)
		}
	})
}

func TestSlowAndDeadTargetsHoldUpNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hangs, down, fine := newTarget(time.Hour), newTarget(0), newTarget(0)
		down.answer = func(int) error { return errors.New("connection refused") }
		o := Open(quiet(),
			Route{Target: hangs, Policy: notify.ToServers(time.Hour)},
			Route{Target: down, Policy: notify.ToServers(time.Hour)},
			Route{Target: fine, Policy: notify.ToServers(time.Hour)},
		)
		began := time.Now()
		for i := range 5000 {
			o.Tell(role("a", uint64(i)))
		}
		if took := time.Since(began); took != 0 {
			t.Errorf("telling took %v", took)
		}
		synctest.Wait()
		if !strings.Contains(fine.lines(), " a4999") {
			t.Error("the target that works didn't hear of the last event")
		}
		for _, r := range o.routes {
			r.mu.Lock()
			if n := r.lanes[""].Len(); n > 1001 {
				t.Errorf("%d events are kept", n)
			}
			r.mu.Unlock()
		}
		began = time.Now()
		closeWithin(o, 3*time.Second)
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("the end took %v", took)
		}
	})
}

func TestFailuresAreRepeatedInOrderAndLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		hook := newTarget(0)
		hook.answer = func(try int) error {
			if try < 4 {
				return errors.New("connection refused")
			}
			return nil
		}
		o := Open(slog.New(slog.NewTextHandler(&log, nil)), Route{Target: hook, Policy: notify.ToServers(time.Hour)})
		o.Tell(role("a", 1))
		o.Tell(role("a", 2))
		time.Sleep(time.Second)
		want := "notifications don't reach test: connection refused; " +
			"repair the target, or correct it in the configuration"
		if got := strings.Join(problem.Texts(o.Problems()), "; "); got != want {
			t.Errorf("troubles: %q", got)
		}
		time.Sleep(time.Minute)
		if got := o.Problems(); got != nil {
			t.Errorf("troubles that are over: %q", got)
		}
		closeWithin(o, time.Second)
		if got, want := hook.lines(), "0s a1; 500ms a1; 1.5s a1; 3.5s a1; 3.5s a2"; got != want {
			t.Errorf("told %s\nwant %s", got, want)
		}
		if n := strings.Count(log.String(), "not delivered"); n != 1 || !strings.Contains(log.String(), "delivered again") {
			t.Errorf("log:\n%s", &log)
		}
	})
}

func TestEndDeliversWhatWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		mail, dead := newTarget(time.Second), newTarget(time.Hour)
		o := Open(slog.New(slog.NewTextHandler(&log, nil)),
			Route{Target: mail, Policy: notify.ToPeople(time.Hour, time.Hour, time.Hour)}, Route{Target: dead, Policy: notify.ToPeople(0, 0, time.Hour)})
		o.Tell(role("a", 1))
		o.Tell(role("a", 2))
		time.Sleep(time.Second)
		began := time.Now()
		closeWithin(o, 5*time.Second)
		if took := time.Since(began); mail.lines() != "1s a1 a2" || took != 5*time.Second {
			t.Errorf("told %q after %v", mail.lines(), took)
		}
		o.Tell(role("a", 3)) // too late, and harmless
		if !strings.Contains(log.String(), "the daemon is stopping") {
			t.Errorf("the log doesn't tell that the dead target was left:\n%s", &log)
		}
	})
}

func TestEachTargetGetsWhatItWants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		some, all := newTarget(0), newTarget(0)
		o := Open(quiet(), Route{Target: some, Policy: notify.ToReaders, Wants: Only(notify.Alarm, notify.Blocked)}, Route{Target: all, Policy: notify.ToReaders, Wants: Only()})
		o.Tell(role("a", 1))
		o.Tell(notify.Event{Key: "2", Kind: notify.Alarm, Text: "alarm"})
		closeWithin(o, time.Second)
		if some.lines() != "0s alarm" || all.lines() != "0s a1; 0s alarm" {
			t.Errorf("some %q, all %q", some.lines(), all.lines())
		}
	})
}

func TestNobodyListeningIsNoTrouble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		pipe := newTarget(0)
		pipe.answer = func(try int) error {
			if try < 10 {
				return fmt.Errorf("fifo: %w", notify.ErrNobody)
			}
			return nil
		}
		policy := notify.ToReaders
		policy.Limit = 2
		o := Open(slog.New(slog.NewTextHandler(&log, nil)), Route{Target: pipe, Policy: policy})
		for i := range uint64(4) {
			o.Tell(role("a", i))
			synctest.Wait()
		}
		time.Sleep(time.Minute)
		if got := o.Problems(); got != nil {
			t.Errorf("troubles: %q", got)
		}
		closeWithin(o, time.Second)
		if got := pipe.lines(); !strings.Contains(got, " a2 (missed 2); ") || !strings.HasSuffix(got, " a3") {
			t.Errorf("told %s", got)
		}
		if !strings.Contains(log.String(), "untold=2") || strings.Contains(log.String(), "not delivered") {
			t.Errorf("log:\n%s", &log)
		}
	})
}

// unreachable is a failure whose probe succeeds from an instant on.
type unreachable struct{ until time.Time }

func (unreachable) Error() string { return "connection refused" }

func (u unreachable) Probe(context.Context) error {
	if time.Now().Before(u.until) {
		return u
	}
	return nil
}

func TestAFailureEndsWithoutAnotherEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hook, pipe, script := newTarget(0), newTarget(0), newTarget(0)
		repaired := time.Now().Add(time.Hour)
		hook.answer = func(int) error { return fmt.Errorf("webhook: %w", unreachable{repaired}) }
		script.answer = func(int) error { return notify.ErrRefused }
		pipe.answer = func(int) error {
			if time.Now().Before(repaired) {
				return errors.New("permission denied")
			}
			return notify.ErrNobody
		}
		o := Open(quiet(), Route{Target: hook, Policy: notify.ToServers(time.Minute)}, Route{Target: pipe, Policy: notify.ToReaders},
			Route{Target: script, Policy: notify.ToScripts})
		defer closeWithin(o, time.Second)
		o.Tell(role("a", 1))
		time.Sleep(time.Hour - time.Second)
		if got := o.Problems(); len(got) != 3 || got[0].Command != "" || got[1].Command != "" {
			t.Errorf("before the repair: %v", got)
		}
		time.Sleep(probePause + time.Second)
		if got := o.Problems(); len(got) != 1 || got[0].Command != "solevip reload" {
			t.Errorf("after the repair, only the script should be left: %v", got)
		}
	})
}

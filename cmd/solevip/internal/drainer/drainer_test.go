package drainer

import (
	"context"
	"errors"
	"io"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
)

// daemon answers by the time since its start.
type daemon struct {
	began   time.Time
	acquire func(since time.Duration, r api.DrainRequest) (api.DrainAnswer, error)
	lock    func(since time.Duration) *api.Drain
	steps   []api.DrainStep
}

func (d *daemon) Drain(_ context.Context, r api.DrainRequest) (api.DrainAnswer, error) {
	if d.steps = slices.Compact(append(d.steps, r.Step)); r.Step != api.DrainAcquire {
		return api.DrainAnswer{}, nil
	}
	return d.acquire(time.Since(d.began), r)
}

func (d *daemon) Status(context.Context) (api.Status, error) {
	s := api.Status{Node: "db1", Quorum: true, Nodes: []api.Machine{{Name: "db1"}}}
	if d.lock != nil {
		s.Drain = d.lock(time.Since(d.began))
	}
	return s, nil
}

func TestRun(t *testing.T) {
	type answer = func(time.Duration, api.DrainRequest) (api.DrainAnswer, error)
	always := func(a api.DrainAnswer) answer {
		return func(time.Duration, api.DrainRequest) (api.DrainAnswer, error) { return a, nil }
	}
	ready, gaveUp := always(api.DrainAnswer{Ready: true}), []api.DrainStep{api.DrainAcquire, api.DrainWithdraw}
	ran := []api.DrainStep{api.DrainAcquire, api.DrainFinish}
	stuckAfterAMinute := func(since time.Duration) *api.Drain {
		return &api.Drain{Node: "db1", State: api.DrainUnhealthy, Failure: "it is down", Stuck: since >= time.Minute}
	}
	for name, tt := range map[string]struct {
		daemon    daemon
		outcome   Outcome
		second    bool          // another run is under way on the node
		interrupt time.Duration // when a signal comes
		steps     []api.DrainStep
		takes     time.Duration
		err       string
	}{
		"a holder yields for a while": {
			daemon: daemon{acquire: func(_ time.Duration, r api.DrainRequest) (api.DrainAnswer, error) {
				return api.DrainAnswer{Ready: !r.Yield}, nil
			}}, steps: ran, takes: 20 * time.Second,
		},
		"the daemon restarts during the wait": {
			daemon: daemon{acquire: func(since time.Duration, _ api.DrainRequest) (api.DrainAnswer, error) {
				if since < 5*time.Second {
					return api.DrainAnswer{}, api.ErrNoDaemon
				}
				return api.DrainAnswer{Ready: true}, nil
			}}, steps: ran, takes: 5 * time.Second,
		},
		"waiting times out": {
			daemon: daemon{acquire: always(api.DrainAnswer{Why: "db2 is down"})},
			steps:  gaveUp, takes: time.Hour, err: "db2 is down",
		},
		"a signal ends the wait": {
			daemon:    daemon{acquire: always(api.DrainAnswer{Why: "db2 is down"})},
			interrupt: time.Minute, steps: gaveUp, takes: time.Minute, err: "was not run",
		},
		"a refusal ends it at once": {
			daemon: daemon{acquire: always(api.DrainAnswer{Refusal: &api.Error{What: "never"}})},
			steps:  gaveUp, err: "never",
		},
		"a hand-over is tried three times": {
			daemon: daemon{acquire: always(api.DrainAnswer{Why: "the hook fails", Attempted: true})},
			steps:  gaveUp, takes: 2 * attemptPause, err: "failed 3 times: the hook fails",
		},
		"a second run on the node leaves the first one's request alone": {
			second: true, takes: time.Hour, err: "another solevip node drain",
		},
		"a failed command is reported": {
			daemon: daemon{acquire: ready}, outcome: Outcome{Failure: "exit status 1"}, steps: ran, err: "exit status 1",
		},
		"a reboot is not waited for": {
			daemon: daemon{acquire: ready, lock: stuckAfterAMinute}, outcome: Outcome{Reboots: true}, steps: ran,
		},
		"a node that stays unhealthy is an error": {
			daemon: daemon{acquire: ready, lock: stuckAfterAMinute}, steps: ran, takes: time.Minute, err: "it is down",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if tt.interrupt > 0 {
					time.AfterFunc(tt.interrupt, cancel)
				}
				tt.daemon.began = time.Now()
				commands := 0
				d := Drain{
					Daemon: &tt.daemon, Timeout: time.Hour, Yield: 20 * time.Second, Log: io.Discard,
					Exclusive: func() (bool, error) { return !tt.second, nil },
					Command:   func() Outcome { commands++; return tt.outcome },
				}
				err := d.Run(ctx)
				if (err == nil) != (tt.err == "") || err != nil && !strings.Contains(err.Error(), tt.err) {
					t.Errorf("the error is %v, want %q", err, tt.err)
				}
				took, steps := time.Since(tt.daemon.began), tt.daemon.steps
				if took != tt.takes || !slices.Equal(steps, tt.steps) || commands == 1 != slices.Equal(steps, ran) {
					t.Errorf("%v in %v with %d commands, want %v in %v", steps, took, commands, tt.steps, tt.takes)
				}
			})
		})
	}
}

func TestAShutdownIsNoFailure(t *testing.T) {
	killed := errors.New("signal: terminated")
	for _, tt := range []struct {
		err                     error
		shuttingDown, scheduled bool
		want                    Outcome
	}{
		{nil, false, false, Outcome{}},
		{nil, false, true, Outcome{Reboots: true}},
		{killed, true, false, Outcome{Reboots: true}},
		{killed, false, true, Outcome{Failure: killed.Error()}},
	} {
		if got := outcomeOf(tt.err, tt.shuttingDown, tt.scheduled); got != tt.want {
			t.Errorf("%+v: %+v", tt, got)
		}
	}
}

func TestACommandThatCannotStartFails(t *testing.T) {
	if got := RunCommand(exec.Command(t.TempDir())); got.Failure == "" {
		t.Errorf("%+v", got)
	}
}

func TestACommandUnderNohupSurvivesAHangup(t *testing.T) {
	signal.Ignore(syscall.SIGHUP)
	defer signal.Reset(syscall.SIGHUP)
	cmd := exec.Command("sh", "-c", "kill -HUP $$")
	if RunCommand(cmd); !cmd.ProcessState.Success() {
		t.Error(cmd.ProcessState)
	}
}

func TestOneRunOnANode(t *testing.T) {
	dir := t.TempDir()
	first, second := LocalLock(dir), LocalLock(dir)
	for i, tt := range []struct {
		try  func() (bool, error)
		want bool
	}{{first, true}, {second, false}, {first, true}} {
		if got, err := tt.try(); got != tt.want || err != nil {
			t.Errorf("attempt %d: %v, %v", i, got, err)
		}
	}
}

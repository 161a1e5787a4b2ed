package runner_test

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/daemon/internal/runner"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/service"
)

// node is what outlives a runner: the items, the run directory, and the calls that were made.
type node struct {
	t     *testing.T
	began time.Time
	file  runner.Options
	cond  runner.Conditions
	move  runner.Move
	*runner.Runner
	end func()

	mu      sync.Mutex
	items   map[string]service.State
	faults  map[string]error // by call, such as "start a": it returns this, and has no effect
	calls   []string
	stuck   *proc.Hanging
	started *rundir.Started
	last    runner.State
}

var (
	errExit   = errors.New("exit status 1")
	errHangs  = errors.New("the call waits for the end of its context")
	errUnseen = errors.New("the call succeeds, and the item's checks fail from then on")
)

// listOf reads "/disk a | b": a mount, a unit, the addresses, and another unit. "/disk=sdb" names a device.
func listOf(text string) (l service.List) {
	for word := range strings.FieldsSeq(text) {
		name, device, _ := strings.Cut(word, "=")
		s := service.Spec{Kind: service.KindUnit, Name: name, Timing: service.Timing{
			Start: 20 * time.Second, Stop: 20 * time.Second, Inspect: 5 * time.Second, Interval: 2 * time.Second, Restarts: 2,
		}}
		switch name[0] {
		case '|':
			s = service.Spec{Kind: service.KindAddresses}
		case '/':
			s.Kind, s.Mount.Device, s.Timing.Restarts = service.KindMount, device, 0
		}
		l = append(l, s)
	}
	return l
}

// play runs a test in virtual time, on a backup with that list.
func play(t *testing.T, list string, test func(n *node)) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{t: t, began: time.Now(), items: map[string]service.State{}, faults: map[string]error{}, end: func() {}}
		n.cond, n.move.Facts.Epoch = runner.Conditions{Until: 24 * time.Hour, Successor: true}, 1
		n.reload(list)
		defer func() { n.end() }()
		test(n)
	})
}

// reload replaces the runner, as a new process does. It inherits the group if the addresses are up.
func (n *node) reload(list string) {
	n.end()
	o := n.file
	o.Group, o.List, o.Former, o.Log = "g", listOf(list), n.started, slog.New(slog.DiscardHandler)
	o.Clock = func() time.Duration { return time.Since(n.began) }
	o.Item = func(_ service.Env, s service.Spec) service.Item { return item{n, s.Name + s.Mount.Device} }
	o.Stuck = func() (h *proc.Hanging) { n.with(func() { h = n.stuck }); return h }
	o.Save = func(s *rundir.Started) error { n.with(func() { n.started = s }); return nil }
	o.Changed = func(s runner.State) { n.with(func() { n.last = s }) }
	o.Hook = func(ctx context.Context, h hook.Hook, stage string, _ hook.Facts) error {
		if h.Path == "" {
			return nil
		}
		return item{n, h.Path}.call(ctx, stage, "")
	}
	if n.cond.Serves {
		o.Inherited = 1
	}
	n.Runner, n.last = runner.New(o)
	ctx, cancel := context.WithCancel(n.t.Context())
	var watcher sync.WaitGroup
	watcher.Go(func() { n.Watch(ctx) })
	n.end = func() { cancel(); watcher.Wait() }
	n.wait(0)
}

func (n *node) with(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

func (n *node) set(name string, s service.State) { n.with(func() { n.items[name] = s }) }
func (n *node) fail(call string, err error)      { n.with(func() { n.faults[call] = err }) }
func (n *node) fix()                             { n.with(func() { clear(n.faults) }) }
func (n *node) state() (s runner.State)          { n.with(func() { s = n.last }); return s }

func (n *node) hooks(promote, demote string) {
	n.file.Promote, n.file.Demote = hook.Hook{Path: promote}, hook.Hook{Path: demote}
}

// wait passes the conditions on, and lets time pass.
func (n *node) wait(d time.Duration) {
	n.Inform(n.cond)
	synctest.Sleep(d)
}

func (n *node) log(call string) { n.with(func() { n.calls = append(n.calls, call) }) }

// take and give act as package claim would.
func (n *node) take() runner.Outcome {
	o := n.Promote(n.t.Context(), n.move)
	if o.Err == nil {
		n.log("bind")
		n.cond.Serves = true
		n.wait(0)
	}
	return o
}

func (n *node) give() runner.Outcome {
	o := n.Demote(n.t.Context(), n.move)
	if n.cond.Serves && !o.Kept {
		n.log("unbind")
		n.cond.Serves = false
		n.wait(0) // the watcher gets a turn while the addresses go down
	}
	if o.Remains {
		return n.Stop(n.t.Context())
	}
	return o
}

// hold takes the group, and forgets the calls.
func (n *node) hold() {
	n.t.Helper()
	n.want("error", n.take().Err, nil)
	n.drain()
}

func (n *node) drain() (text string) {
	n.with(func() { text, n.calls = strings.Join(n.calls, ", "), nil })
	return text
}

// did compares the calls since the last comparison.
func (n *node) did(want string) {
	n.t.Helper()
	n.want("calls", n.drain(), want)
}

func (n *node) want(what string, got, want any) {
	n.t.Helper()
	if err, is := got.(error); is {
		got = err.Error()
	}
	if got != want {
		n.t.Errorf("%s after %v: %#v, want %#v", what, time.Since(n.began), got, want)
	}
}

type item struct {
	*node
	name string
}

func (i item) Start(ctx context.Context) error { return i.call(ctx, "start", service.Running) }
func (i item) Stop(ctx context.Context) error  { return i.call(ctx, "stop", service.Stopped) }

func (i item) Inspect(context.Context, service.State) (r service.Result) {
	i.with(func() { r.State = cmp.Or(i.items[i.name], service.Stopped) })
	r.NoDevice = i.name == "/absent" && r.State == service.Stopped
	return r
}

func (i item) call(ctx context.Context, verb string, then service.State) (err error) {
	call, fails := verb+" "+i.name, false
	i.log(call)
	if i.with(func() { err, fails = i.faults[call] }); !fails {
		i.set(i.name, then)
	}
	switch {
	case errors.Is(err, errHangs):
		<-ctx.Done()
		return context.Cause(ctx)
	case errors.Is(err, errUnseen):
		i.set(i.name, service.Unknown)
		return nil
	}
	return err
}

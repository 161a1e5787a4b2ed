package mount

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/internal/text/printable"
)

// deviceWait is how long a start waits for udev to make the device, and to let go of it.
const deviceWait = 10 * time.Second

type item struct {
	note  func(string) // is called only on the goroutine of a caller
	notes chan string
	// turn is full while a call runs, also after its caller has given up. It guards the observer.
	turn chan struct{}
	observer
}

// New returns the item of a spec.
func New(env service.Env, spec service.Spec) service.Item { return newItem(env, spec) }

func newItem(env service.Env, spec service.Spec) *item {
	return &item{note: env.Note, notes: make(chan string, 1), turn: make(chan struct{}, 1), observer: observer{spec: spec}}
}

var errHangs = errors.New("the disk is not responding")

// inTurn calls f, and abandons it soon after ctx ends. No other call begins until f has returned,
// so a dead disk costs one goroutine.
func (it *item) inTurn(ctx context.Context, f func(context.Context) error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	select {
	case it.turn <- struct{}{}:
	case <-ctx.Done():
		return errHangs
	}
	done := make(chan error, 1)
	go func() {
		defer func() { <-it.turn }()
		done <- f(ctx)
	}()
	var abandon <-chan time.Time
	for ended := ctx.Done(); ; {
		select {
		case text := <-it.notes:
			it.note(text)
		case err := <-done:
			if len(it.notes) > 0 {
				it.note(<-it.notes)
			}
			return err
		case <-ended:
			ended, abandon = nil, time.After(time.Second)
		case <-abandon:
			return errHangs
		}
	}
}

// post replaces the note that waits for a caller.
func (it *item) post(text string) {
	select {
	case <-it.notes:
	default:
	}
	it.notes <- text
}

func (it *item) Start(ctx context.Context) error { return it.inTurn(ctx, it.start) }
func (it *item) Stop(ctx context.Context) error  { return it.inTurn(ctx, it.stop) }

func (it *item) Inspect(ctx context.Context, expected service.State) service.Result {
	var r service.Result
	err := it.inTurn(ctx, func(ctx context.Context) (err error) {
		r, err = it.inspect(ctx, expected)
		it.last = r.State
		return err
	})
	if err != nil {
		return service.Result{State: service.Unknown, Why: printable.Line(err.Error())}
	}
	r.Why = printable.Line(r.Why)
	return r
}

func (it *item) start(ctx context.Context) error {
	it.owesStop = it.owesStop || it.last == service.Stopped
	giveUp := time.Now().Add(share(ctx, deviceWait))
	for failures := 0; ; {
		v, err := it.observe(ctx, true)
		switch {
		case err != nil:
			return err
		case v.mounted != nil:
			it.started = true
			return nil
		case v.refusal != nil:
			return errors.New(v.refusal.What)
		case len(v.mounts) > 0:
			return errors.New(v.use())
		case v.claimed:
			err = errors.New(v.use())
		case !v.device.exists():
			err = fmt.Errorf("the device %s doesn't exist", it.spec.Mount.Device)
		default:
			// A probe's claim on the device can fail one attempt, and mount's status doesn't say so.
			err = it.mount(ctx, v)
			if failures++; err == nil || failures == 2 {
				return err
			}
		}
		if time.Now().After(giveUp) || !sleep.For(ctx, 200*time.Millisecond) {
			return err
		}
	}
}

func (it *item) mount(ctx context.Context, v view) error {
	if err := os.MkdirAll(v.path, 0o755); err != nil {
		return err
	}
	if err := v.device.dropCache(); err != nil {
		return err
	}
	var args []string
	if kind := it.spec.Mount.Type; kind != "" {
		args = append(args, "-t", kind)
	}
	if options := it.spec.Mount.Options; options != "" {
		args = append(args, "-o", options)
	}
	it.started, it.owned = true, v.device
	_, err := run(ctx, "mount", append(args, v.device.node, v.path))
	return err
}

func (it *item) stop(ctx context.Context) error {
	e := newEviction(it.post, share(ctx, termGrace))
	defer e.report()
	for wait := time.Duration(0); ; wait = min(2*wait+10*time.Millisecond, 500*time.Millisecond) {
		v, err := it.observe(ctx, false)
		switch {
		case err != nil:
			return err
		case !v.inUse():
			return nil
		case !it.owned.exists():
			return fmt.Errorf("%s; solevip didn't mount it, and leaves it alone", v.use())
		case ctx.Err() != nil:
			return e.failure(v)
		}
		if err := e.round(ctx, v); err != nil {
			return err
		}
		sleep.For(ctx, wait)
	}
}

package services

import (
	"context"
	"errors"
	"time"
)

const (
	// usualBudget is spent once on time-outs and once on checks. A reload gives check a minute.
	usualBudget = 20 * time.Second
	// hurriedBudget applies while inherited leases run out.
	hurriedBudget = 200 * time.Millisecond
	// longestCall keeps one program that hangs from using up the time of all.
	longestCall = 10 * time.Second
)

var errSlow = errors.New("timed out")

// budget is the time that a series of calls may still take.
type budget struct{ left time.Duration }

// within calls f at the budget's cost. It does not wait for a late call, because a killed program
// on a dead disk is given another second.
func within[T any](ctx context.Context, b *budget, f func(context.Context) (T, error)) (none T, _ error) {
	if b.left <= 0 {
		return none, errSlow
	}
	began := time.Now()
	ctx, cancel := context.WithTimeoutCause(ctx, min(b.left, longestCall), errSlow)
	defer cancel()
	defer func() { b.left -= time.Since(began) }()
	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = f(ctx)
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}

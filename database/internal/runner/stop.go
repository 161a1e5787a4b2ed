package runner

import "context"

type beforeStopKey struct{}

// BeforeStop returns a context in which [AnnounceStop] calls f.
func BeforeStop(ctx context.Context, f func() error) context.Context {
	return context.WithValue(ctx, beforeStopKey{}, f)
}

// AnnounceStop is called by a driver before it stops its server in the middle of a step. After an
// error the server must keep running.
func AnnounceStop(ctx context.Context) error {
	if f, ok := ctx.Value(beforeStopKey{}).(func() error); ok {
		return f()
	}
	return nil
}

package runner

import "context"

type afterRewindKey struct{}

// AfterRewind returns a context in which [AnnounceRewind] calls f.
func AfterRewind(ctx context.Context, f func(context.Context)) context.Context {
	return context.WithValue(ctx, afterRewindKey{}, f)
}

// AnnounceRewind is called by a driver when its server runs again after a rewind.
func AnnounceRewind(ctx context.Context) {
	if f, ok := ctx.Value(afterRewindKey{}).(func(context.Context)); ok {
		f(ctx)
	}
}

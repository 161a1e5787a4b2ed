// Package resend tells this module's tests when a repeatable ledger request lost its answer, and may
// therefore be applied twice. The observer travels in the request's context. The program sets none.
package resend

import "context"

type key struct{}

// Observe returns a context whose request calls f after each attempt with an unknown outcome.
func Observe(ctx context.Context, f func()) context.Context { return context.WithValue(ctx, key{}, f) }

// Report calls the context's observer, if it has one.
func Report(ctx context.Context) {
	if f, ok := ctx.Value(key{}).(func()); ok {
		f()
	}
}

package daemon

import (
	"context"
	"log/slog"
)

// requests answers the operator's commands that change nothing in the loop. They run on the caller's
// goroutine, and see the loop's state only as a view.
type requests struct {
	o        Options
	log      *slog.Logger
	client   *client // the ledger, for all that runs beside the loop
	withView viewer
}

// viewer has the loop call a function with its view. After an error it may still do so.
type viewer func(context.Context, func(*view)) error

// decide has an operator's request judged by what the loop knows now.
func decide[T any](ctx context.Context, withView viewer, f func(*view) (T, error)) (T, error) {
	var out, none T
	var refused error
	if err := withView(ctx, func(v *view) { out, refused = f(v) }); err != nil {
		return none, err
	}
	return out, refused
}

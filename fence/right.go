package fence

import (
	"context"
	"errors"
	"fmt"

	"github.com/solevip/solevip/internal/problem"
)

// errInterrupted is a command that was under way when the right to send it ended. It may have arrived.
var errInterrupted = problem.Mark(problem.FenceCalledOff, errors.New("the command was interrupted"))

// WithRight returns the shot of a fence whose commands end with a context, while its readings go on. The
// guard must refuse from then on.
func (s Shot) WithRight(right context.Context) Shot {
	s.limitRight = func(ctx context.Context) (context.Context, context.CancelFunc) {
		ctx, cancel := context.WithCancelCause(ctx)
		detach := context.AfterFunc(right, func() { cancel(errInterrupted) })
		return ctx, func() { detach(); cancel(nil) }
	}
	return s
}

// order sends a command for as long as the shot has the right to.
func (r *runner) order(ctx context.Context, d *lane, do func(context.Context, Shot) error) error {
	if r.shot.limitRight == nil {
		return d.order(ctx, r.shot, do)
	}
	ctx, cancel := r.shot.limitRight(ctx)
	defer cancel()
	err := d.order(ctx, r.shot, do)
	if err != nil && !errors.Is(err, ErrRevoked) && errors.Is(context.Cause(ctx), errInterrupted) {
		return fmt.Errorf("%w: the right to fence has ended", errInterrupted)
	}
	return err
}

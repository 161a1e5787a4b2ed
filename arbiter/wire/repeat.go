package wire

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/resend"
)

// Try is one attempt at whoever leads.
type Try struct {
	Ask       func(context.Context) (Agreed, error) // nil while nobody is known to lead
	Reign     context.Context                       // done when another is to be asked
	Heartbeat time.Duration                         // Raft's heartbeat on the arbiters
}

// Repeat tries until there's an answer: again when nothing was proposed, and, where twice is as
// good as once (harmless), when the outcome is unknown. Its error wraps [arbiter.ErrNotProposed] when the request
// certainly had no effect, with an [*Error] of code [Denied] when asking again is useless; after any other
// the outcome is unknown. next fails when there is nobody to ask any more.
func Repeat(ctx context.Context, harmless bool, next func() (Try, error)) (Agreed, error) {
	var unknown error // the last outcome that isn't known
	last := errors.New("no Raft leader is known")
	for tries := 0; ctx.Err() == nil; tries++ {
		try, err := next()
		if err != nil {
			last = err
			break
		}
		if try.Ask == nil {
			Pause(ctx, try.Reign.Done(), try.Heartbeat)
			continue
		}
		a, err := try.Ask(ctx)
		if err == nil {
			return a, nil
		}
		if last = err; TurnedAway(err) {
			break
		}
		switch w, answered := errors.AsType[*Error](err); {
		case answered && w.Code == Denied:
			return Agreed{}, fmt.Errorf("%w: %w", arbiter.ErrNotProposed, err)
		case answered && w.Code == Nothing || errors.Is(err, ErrUnsent):
		case harmless:
			unknown = err
			resend.Report(ctx)
		default:
			return Agreed{}, fmt.Errorf("outcome unknown: %w", err)
		}
		Pause(ctx, try.Reign.Done(), try.Heartbeat/20<<min(tries, 3))
	}
	if unknown != nil {
		return Agreed{}, fmt.Errorf("outcome unknown: %w", unknown)
	}
	return Agreed{}, fmt.Errorf("%w: %w", arbiter.ErrNotProposed, last)
}

// Refused says that err is an answer that asking again won't change.
func Refused(err error) bool {
	w, answered := errors.AsType[*Error](err)
	return answered && w.Code == Denied
}

// Unanswered reports whether an error of [Repeat] casts doubt on the quorum. A leader with a quorum
// may postpone a take, but no request that is harmless to repeat.
func Unanswered(err error, harmless bool) bool {
	w, answered := errors.AsType[*Error](err)
	postponed := answered && w.Code == Nothing && !harmless
	return !postponed && !Refused(err)
}

// TurnedAway says that err is an overloaded arbiter's request to come back later.
func TurnedAway(err error) bool {
	w, answered := errors.AsType[*Error](err)
	return answered && w.Code == Later
}

// Repeatable says that a command twice in the ledger is as good as once.
func Repeatable(cmd arbiter.Command) bool {
	switch cmd.(type) {
	case arbiter.Renew, arbiter.Register:
		return true
	}
	return false
}

// Pause waits for d, but not beyond ctx or a wake-up.
func Pause(ctx context.Context, wake <-chan struct{}, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-wake:
	case <-ctx.Done():
	}
}
